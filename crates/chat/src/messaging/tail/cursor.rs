//! A subscription's place in its conversation. It takes what is new from apply or from a query,
//! and turns it into events once the control barrier has passed.

use std::sync::Arc;

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Following;
use eunoe_core::data::{
    ConversationKeys, ConversationState, KeysAfter, News, NewsAfter, Page, ReadLimit, RevisionState,
};
use eunoe_raft::Moment;
use eunoe_types::{Kid, NodeId, Seq, TimeMs};

use super::guard::Watched;
use super::hub::Listener;
use super::live::LiveMessage;
use super::notified::UnsentNotice;
use super::sizes::{FRAME_BYTES, page_bytes};
use super::subscription::{Subscriber, Subscription, TailEvent};
use crate::messaging::{Position, sight};
use crate::storage::cache::conversation_not_found;

/// Limits of what one subscription reads in a round.
const BATCH: ReadLimit = ReadLimit {
    rows: 128,
    bytes: 128 * 1024,
};

pub(super) struct Cursor {
    pub(super) subscription: Arc<Subscription>,
    /// The last message that was sent, as the reader numbers it.
    pub(super) last: Seq,
    /// The last message revision that was sent or skipped. A revision is skipped if its message is sent
    /// later, in its state at that time.
    pub(super) revision: u64,
    /// The conversation's newest message, if nothing else is left to read.
    pub(super) caught_up: Option<Newest>,
    /// Whether it reads in this round, so that `last` and `revision` have yet to advance.
    pub(super) has_unsent: bool,
    /// The conversation's keys that were fenced at the start, and that a cancellation may reinstate.
    pub(super) fenced: Vec<Kid>,
    /// The leader of the conversation's group at the last event, if that was another node.
    pub(super) other_leader: Option<NodeId>,
    pub(super) listener: Listener,
    pub(super) _following: Following,
}

/// The stored number of a conversation's newest message, and the reader's.
#[derive(Clone, Copy)]
pub(super) struct Newest {
    stored: Seq,
    shown: Seq,
}

/// Rows that are read and not yet decrypted.
pub(super) enum Unsent {
    /// New messages, and whether the conversation has more to report after them.
    Messages(Page, bool),
    /// A message from apply, and its page.
    Live(Page, Arc<LiveMessage>),
    /// Changed messages with their revision numbers, and the last revision that was scanned.
    Revisions(Page, Vec<u64>, u64),
    Notice(Box<UnsentNotice>),
    Closed(TimeMs),
    /// An erasure was cancelled.
    Reinstated,
}

impl Unsent {
    /// Returns an upper bound on the size of its events. Plaintext is never longer than its envelopes.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Messages(page, _) | Self::Live(page, _) | Self::Revisions(page, ..) => page_bytes(page),
            Self::Notice(notice) => notice.bytes(),
            Self::Closed(_) | Self::Reinstated => FRAME_BYTES,
        }
    }

    pub(super) fn live(&self) -> Option<&Arc<LiveMessage>> {
        let Self::Live(_, live) = self else { return None };
        Some(live)
    }

    /// Returns the control barrier that must pass before it is decrypted (docs/design/erasure.md, rule R2).
    pub(super) fn barrier(&self) -> NeededBarrier {
        match self {
            Self::Messages(page, _) | Self::Revisions(page, ..) if page.messages.is_empty() => {
                NeededBarrier::None
            }
            Self::Messages(..) | Self::Revisions(..) | Self::Notice(_) => NeededBarrier::New,
            Self::Live(_, live) => NeededBarrier::After(live.logged),
            Self::Closed(_) | Self::Reinstated => NeededBarrier::None,
        }
    }
}

/// What a subscription does in a round.
pub(super) enum Step {
    Nothing,
    Send(Unsent),
    /// It needs the answer to this query.
    Ask((NewsAfter, KeysAfter)),
}

/// A greater one also serves for a lesser.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NeededBarrier {
    None,
    /// One that started after this moment.
    After(Moment),
    New,
}

impl Cursor {
    pub(super) fn watched(&self) -> &Watched {
        &self.subscription.watched
    }

    /// Takes a new message without a read, if it directly follows what has been read.
    pub(super) fn follow(&mut self, live: Arc<LiveMessage>) -> Step {
        if let Some(Newest { stored, shown }) = self.caught_up {
            if live.seq <= stored {
                return Step::Nothing;
            }
            let shown = Seq(shown.0 + 1);
            let page = self.watched().conversation().recent_rows().page(shown, &live.row);
            if let Some(page) = page.filter(|_| live.seq.0 == stored.0 + 1) {
                let stored = live.seq;
                self.caught_up = Some(Newest { stored, shown });
                self.has_unsent = true;
                return Step::Send(Unsent::Live(page, live));
            }
        }
        self.read()
    }

    /// Starts to read one batch of what is new, at most once in a round.
    pub(super) fn read(&mut self) -> Step {
        self.caught_up = None;
        if std::mem::replace(&mut self.has_unsent, true) {
            self.subscription.signal.wake();
            return Step::Nothing;
        }
        if self.subscription.watched.take_reinstated(&mut self.fenced) {
            self.subscription.signal.wake();
            return Step::Send(Unsent::Reinstated);
        }
        let news = NewsAfter {
            id: self.watched().conversation().id,
            viewer: self.watched().read.viewer(),
            last: self.last,
            revision: self.revision,
            limit: BATCH,
        };
        Step::Ask((news, self.watched().keys_query()))
    }

    /// Leaves the read that was started to a later round.
    pub(super) fn postpone(&mut self) {
        self.has_unsent = false;
        self.subscription.signal.wake();
    }

    /// Takes the answer of the read that was started.
    pub(super) fn take(&mut self, news: News, keys: ConversationKeys) -> ApiResult<Option<Unsent>> {
        self.listener.learn(&keys);
        self.watched().note_visitor();
        if keys.has_more {
            // The page may need a key that is not known yet.
            self.postpone();
            return Ok(None);
        }
        let unsent = match news {
            News::Missing => None,
            News::Removed => return Err(conversation_not_found("conversation")),
            News::Revisions {
                page,
                revisions,
                last,
            } => Some(Unsent::Revisions(page, revisions, last)),
            News::Messages {
                page,
                stored,
                shown,
                state,
            } => {
                let reached = page.messages.last().map_or(self.last, |(seq, _)| *seq);
                let has_more = reached != shown || state != ConversationState::Open;
                if !has_more {
                    self.caught_up = Some(Newest { stored, shown });
                    self.watched().conversation().recent_rows().remember(&page);
                }
                match state {
                    _ if !page.messages.is_empty() => Some(Unsent::Messages(page, has_more)),
                    ConversationState::Closed(time) => Some(Unsent::Closed(time)),
                    ConversationState::Open => None,
                }
            }
        };
        self.has_unsent = unsent.is_some();
        Ok(unsent)
    }

    /// Decrypts rows, advances over them and passes their events to `emit`.
    pub(super) async fn decrypt(
        &mut self,
        subscriber: &Subscriber,
        unsent: Unsent,
        mut emit: impl FnMut(TailEvent, Position),
    ) -> ApiResult<()> {
        let tenant = &subscriber.tenant;
        let caller = &subscriber.caller;
        self.has_unsent = false;
        let has_more = matches!(unsent, Unsent::Messages(_, true));
        let live = unsent.live().cloned();
        match unsent {
            Unsent::Messages(page, _) | Unsent::Live(page, _) => {
                for message in self
                    .watched()
                    .decrypt(page, live.as_deref(), tenant, caller)
                    .await?
                {
                    self.last = message.seq;
                    emit(TailEvent::Message(Box::new(message)), self.position(subscriber)?);
                }
                if has_more {
                    self.subscription.signal.wake();
                }
            }
            Unsent::Revisions(page, revisions, last) => {
                let messages = self.watched().decrypt(page, None, tenant, caller).await?;
                for (message, revision) in messages.into_iter().zip(revisions) {
                    self.revision = revision;
                    let event = match message.revision_state {
                        RevisionState::Redacted { .. } => TailEvent::Redacted,
                        RevisionState::Original | RevisionState::Edited { .. } => TailEvent::Edited,
                    };
                    emit(event(Box::new(message)), self.position(subscriber)?);
                }
                self.revision = last;
                self.subscription.signal.wake();
            }
            Unsent::Notice(notice) => {
                if let Some(event) = Box::pin(self.decrypt_notice(subscriber, *notice)).await? {
                    emit(event, self.position(subscriber)?);
                }
            }
            Unsent::Reinstated => emit(TailEvent::Reinstated, self.position(subscriber)?),
            Unsent::Closed(time) => emit(TailEvent::Closed(time), self.position(subscriber)?),
        }
        Ok(())
    }

    pub(super) fn position(&self, Subscriber { chat, .. }: &Subscriber) -> ApiResult<Position> {
        let seq = sight::position_seq(self.watched().read.viewer(), self.last);
        Ok(Position {
            has_placeholders: self.watched().has_placeholders,
            ..chat.position(self.watched().conversation(), seq, self.revision)?
        })
    }
}
