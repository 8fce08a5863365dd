//! A subscription's place in its conversation. It takes what is new from apply or from this node's applied state,
//! and turns it into events once the control barrier has passed.

use std::sync::Arc;

use eunoe_core::StateView;
use eunoe_core::data::{self, ConversationState, MessageRow, ParticipantRow, RevisionState};
use eunoe_raft::Moment;
use eunoe_types::{ConversationId, Fault, Seq, TimeMs};

use super::guard::Watched;
use super::hub::{Listener, TypingNotice};
use super::live::LiveMessage;
use super::subscription::{Subscriber, Subscription, TailEvent};
use crate::api_error::ApiResult;
use crate::chat::Position;
use crate::chat::decrypt::EncryptedPage;
use crate::chat::read::ReadLimit;
use crate::chat::sight::Sight;
use crate::groups::Following;

/// Limits of what one subscription reads in a round.
const BATCH: ReadLimit = ReadLimit {
    rows: 128,
    bytes: 128 * 1024,
};
/// In-memory overhead of an event in bytes, in addition to its content.
pub(super) const FRAME_BYTES: usize = 256;

pub(super) struct Cursor {
    pub(super) subscription: Arc<Subscription>,
    /// The last message that was sent, as the reader numbers it.
    pub(super) last: Seq,
    /// The last message revision that was sent or skipped. A revision is skipped if its message is sent
    /// later, in its state at that time.
    pub(super) revision: u64,
    /// The conversation's newest message, if nothing else is left to read.
    pub(super) caught_up: Option<Newest>,
    /// Whether rows were read in this round, so that `last` and `revision` have yet to advance.
    pub(super) has_unsent: bool,
    pub(super) _listener: Listener,
    pub(super) _following: Option<Following>,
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
    Messages(EncryptedPage, bool),
    /// A message from apply, and a moment after it was submitted.
    Live(EncryptedPage, Moment),
    /// Changed messages with their revision numbers, and the last revision that was scanned.
    Revisions(EncryptedPage, Vec<u64>, u64),
    Typing(ParticipantRow, bool),
    Closed(TimeMs),
}

impl Unsent {
    /// Returns an upper bound on the size of its events. Plaintext is never longer than its envelopes.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Messages(page, _) | Self::Live(page, _) | Self::Revisions(page, ..) => {
                page.messages.iter().map(|(_, row)| size(row)).sum()
            }
            Self::Typing(..) | Self::Closed(_) => FRAME_BYTES,
        }
    }

    /// Returns the control barrier that must pass before it is decrypted (docs/design/erasure.md, rule R2).
    pub(super) fn barrier(&self) -> NeededBarrier {
        match self {
            Self::Messages(page, _) | Self::Revisions(page, ..) if page.messages.is_empty() => {
                NeededBarrier::None
            }
            Self::Messages(..) | Self::Revisions(..) | Self::Typing(..) => NeededBarrier::New,
            Self::Live(_, logged) => NeededBarrier::After(*logged),
            Self::Closed(_) => NeededBarrier::None,
        }
    }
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
    fn watched(&self) -> &Watched {
        &self.subscription.watched
    }

    /// Takes a new message without a read, if it directly follows what has been read.
    pub(super) fn follow(
        &mut self,
        subscriber: &Subscriber,
        live: &LiveMessage,
    ) -> ApiResult<Option<Unsent>> {
        if let Some(Newest { stored, shown }) = self.caught_up {
            if live.seq <= stored {
                return Ok(None);
            }
            let shown = Seq(shown.0 + 1);
            let page = self.watched().conversation().recent_rows().page(shown, &live.row);
            if let Some(page) = page.filter(|_| live.seq.0 == stored.0 + 1) {
                (self.caught_up, self.has_unsent) = (
                    Some(Newest {
                        stored: live.seq,
                        shown,
                    }),
                    true,
                );
                return Ok(Some(Unsent::Live(page, live.logged)));
            }
        }
        self.read(subscriber)
    }

    /// Reads one batch of what is new, at most once in a round.
    pub(super) fn read(&mut self, subscriber: &Subscriber) -> ApiResult<Option<Unsent>> {
        self.caught_up = None;
        if self.has_unsent {
            self.subscription.signal.wake();
            return Ok(None);
        }
        let (unsent, caught_up) = self.read_state(subscriber)?;
        if let Some(Unsent::Messages(page, false)) = &unsent {
            self.watched().conversation().recent_rows().remember(page);
        }
        (self.caught_up, self.has_unsent) = (caught_up, unsent.is_some());
        Ok(unsent)
    }

    /// Revisions precede new messages and the close event.
    fn read_state(&self, subscriber: &Subscriber) -> ApiResult<(Option<Unsent>, Option<Newest>)> {
        let id = &self.watched().conversation().id;
        subscriber.chat.context.groups.of(id).with_view(|view| {
            let Some(head) = data::head(view, id)? else {
                return Ok((None, None));
            };
            let sight = Sight::read(view, id, self.watched().read.viewer())?;
            sight.admit()?;
            if head.revisions > self.revision {
                return Ok((Some(revised(view, (id, &sight), self.revision, self.last)?), None));
            }
            let newest = sight.shown(head.last_seq);
            let page = sight.page(view, id, (Seq(self.last.0 + 1), newest), false, BATCH)?;
            let reached = page.messages.last().map(|(seq, _)| *seq);
            let caught_up = Newest {
                stored: head.last_seq,
                shown: newest,
            };
            Ok(match (reached, head.state) {
                (None, ConversationState::Open) => (None, Some(caught_up).filter(|_| self.last == newest)),
                (None, ConversationState::Closed(time)) => (Some(Unsent::Closed(time)), None),
                (Some(reached), state) => {
                    let has_more = reached < newest || state != ConversationState::Open;
                    (
                        Some(Unsent::Messages(page, has_more)),
                        Some(caught_up).filter(|_| !has_more),
                    )
                }
            })
        })?
    }

    /// Reads the participant of a typing notice. If this node does not know them yet, the notice is dropped.
    pub(super) fn read_typing(
        &self,
        subscriber: &Subscriber,
        notice: TypingNotice,
    ) -> ApiResult<Option<Unsent>> {
        let id = &self.watched().conversation().id;
        let group = subscriber.chat.context.groups.of(id);
        let row = group.with_view(|view| {
            Sight::read(view, id, self.watched().read.viewer())?.admit()?;
            ApiResult::Ok(data::participant(view, id, notice.participant)?)
        })??;
        Ok(row.map(|row| Unsent::Typing(row, notice.active)))
    }

    /// Decrypts rows, advances over them and passes their events to `emit`.
    pub(super) async fn decrypt(
        &mut self,
        subscriber: &Subscriber,
        unsent: Unsent,
        mut emit: impl FnMut(TailEvent, Position),
    ) -> ApiResult<()> {
        let (tenant, caller) = (&subscriber.tenant, &subscriber.caller);
        self.has_unsent = false;
        let has_more = matches!(unsent, Unsent::Messages(_, true));
        match unsent {
            Unsent::Messages(page, _) | Unsent::Live(page, _) => {
                for message in self.watched().decrypt(page, tenant, caller).await? {
                    self.last = message.seq;
                    emit(TailEvent::Message(Box::new(message)), self.position(subscriber)?);
                }
                if has_more {
                    self.subscription.signal.wake();
                }
            }
            Unsent::Revisions(page, revisions, last) => {
                let messages = self.watched().decrypt(page, tenant, caller).await?;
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
            Unsent::Typing(row, active) => {
                let (chat, read) = (&subscriber.chat, &self.watched().read);
                if let Some(row) = chat.gate.permit_reference(read, row)? {
                    let participant = chat.cipher.decrypt_participant(&read.conversation().id, &row)?;
                    emit(TailEvent::Typing(participant, active), self.position(subscriber)?);
                }
            }
            Unsent::Closed(time) => emit(TailEvent::Closed(time), self.position(subscriber)?),
        }
        Ok(())
    }

    pub(super) fn position(&self, Subscriber { chat, .. }: &Subscriber) -> ApiResult<Position> {
        chat.position(
            chat.position_seq(self.watched().read.viewer(), self.last)?,
            self.revision,
        )
    }
}

/// Reads one batch of messages up to `last_sent` whose last revision is after `after`.
fn revised(
    view: &dyn StateView,
    (id, sight): (&ConversationId, &Sight),
    after: u64,
    last_sent: Seq,
) -> Result<Unsent, Fault> {
    let (mut revisions, mut messages, mut bytes, mut last) = (Vec::new(), Vec::new(), 0, None);
    for (revision, seq) in data::revised(view, id, after, BATCH.rows)? {
        if bytes > BATCH.bytes {
            break;
        }
        last = Some(revision);
        if sight.hides(seq) || sight.shown(seq) > last_sent {
            continue;
        }
        let row = data::message(view, id, seq)?;
        let row = row.ok_or_else(|| Fault::broken("a changed message is missing"))?;
        bytes += size(&row);
        revisions.push(revision);
        messages.push((seq, row));
    }
    let last = last.ok_or_else(|| Fault::broken("a message revision is missing from the index"))?;
    Ok(Unsent::Revisions(
        sight.page_of(view, id, messages)?,
        revisions,
        last,
    ))
}

fn size(row: &MessageRow) -> usize {
    let sections = row.sections.iter().map(|section| section.envelope.len());
    FRAME_BYTES + sections.sum::<usize>()
}
