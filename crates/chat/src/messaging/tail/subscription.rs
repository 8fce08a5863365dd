//! A subscription streams the messages after a position, exactly once and in order. One that ends can be resumed
//! from its last position on any node.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{DeskOf, HeadOf, Sight};
use eunoe_types::{Seq, TenantId, TimeMs};

use super::checked::Checked;
use super::cursor::Cursor;
use super::guard::Watched;
use super::inbox::{Inbox, Signal};
use super::notice::WantedNotices;
use crate::call::caller::{Caller, Reader};
use crate::call::permits::CallPermit;
use crate::cipher::decrypt::{MessageView, ParticipantView};
use crate::messaging::sight::resumed;
use crate::messaging::{ChatService, Position};
use crate::storage::naming::ConversationName;

/// Where a tail starts.
pub enum TailStart {
    /// After the current last message.
    Now,
    /// After this message.
    After(Seq),
    /// After this position.
    Position(String),
}

/// What to follow.
pub struct TailRequest {
    /// The conversation.
    pub name: ConversationName,
    /// The purpose of the read.
    pub purpose: String,
    /// Where to start.
    pub start: TailStart,
    /// The optional events to send.
    pub wanted: WantedNotices,
}

/// An event that a tail sends.
pub enum TailEvent {
    /// The next message.
    Message(Box<MessageView>),
    /// A message that was already sent, or that precedes the tail's start, was edited. Carries the new
    /// content.
    Edited(Box<MessageView>),
    /// Such a message was redacted.
    Redacted(Box<MessageView>),
    /// The conversation is closed, so no more messages follow.
    Closed(TimeMs),
    /// Part of the conversation was erased after the tail's start position.
    Erased,
    /// Part of the conversation was withheld after the tail's start position.
    Withheld,
    /// Part of the conversation may be readable again.
    Reinstated,
    /// A participant is typing or has stopped.
    Typing(ParticipantView, bool),
    /// A bot's unfinished message, and the draft's number. It is readable, and has no sequence number.
    Draft(Box<MessageView>, u64),
    /// A participant has read up to this message.
    ReadMarker(ParticipantView, Seq),
    /// Nothing has happened yet, or for a while.
    Heartbeat,
}

/// A new subscription and its first events.
pub(super) type Opened = (Cursor, Vec<TailEvent>);

/// The caller of a feed.
pub(super) struct Subscriber {
    pub(super) chat: Arc<ChatService>,
    pub(super) tenant: TenantId,
    pub(super) caller: Caller,
    pub(super) reader: Reader,
    pub(super) inbox: Arc<Inbox>,
    /// The permit for the feed's buffer, which its subscriptions hold together.
    pub(super) tail_permit: Mutex<Weak<CallPermit>>,
}

/// What a cursor shares with its events in transit, which may outlive it.
pub(super) struct Subscription {
    pub(super) watched: Watched,
    pub(super) signal: Arc<Signal>,
    state: Mutex<State>,
    _permits: (CallPermit, Arc<CallPermit>),
}

enum State {
    Open(Checked),
    /// No more events may be delivered. It has the reason, until that is reported.
    Ended(Option<Box<ApiError>>),
}

/// Whether an event may be handed to the transport.
pub(super) enum Verdict {
    Deliver,
    /// The caller gets this error instead.
    End(ApiError),
    /// The caller already has the error.
    Discard,
}

impl Subscription {
    /// Returns whether events may still be delivered, and passes the state to `then`.
    fn check<T>(&self, then: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if let State::Open(checked) = &mut *state
            && let Err(error) = self.watched.check_screened(checked, &self.signal)
        {
            *state = State::Ended(Some(Box::new(error)));
            // The feed must remove the cursor.
            self.signal.wake();
        }
        then(&mut state)
    }

    /// Returns whether a fence or a change of rules has ended the subscription.
    pub(super) fn has_ended(&self) -> bool {
        self.check(|state| matches!(state, State::Ended(_)))
    }

    /// Decides about an event at the moment of its delivery (docs/design/erasure.md, rule R5).
    pub(super) fn verdict(&self) -> Verdict {
        self.check(|state| match state {
            State::Open(_) => Verdict::Deliver,
            State::Ended(reason) => reason.take().map_or(Verdict::Discard, |it| Verdict::End(*it)),
        })
    }
}

impl Subscriber {
    /// Starts a subscription, and returns its first events. They give a caller that loses the connection a
    /// position to resume from.
    pub(super) async fn open(&self, id: u64, request: TailRequest) -> ApiResult<Opened> {
        let Self {
            chat, tenant, reader, ..
        } = self;
        let permits = (chat.subscriptions.acquire(tenant, reader)?, self.tail_permit()?);
        let read = chat
            .readable(tenant, reader, &request.name, &request.purpose)
            .await?;
        // A tail would outlast the legal hold that admits an unlisted purpose.
        read.conversation().purpose(&request.purpose)?;
        let conversation = read.conversation().id;
        let viewer = read.viewer();
        let signal = self.inbox.signal_for(id, request.wanted);
        let listener = chat
            .hub
            .listen(conversation, read.conversation().tenant(), Arc::clone(&signal));
        let following = chat
            .context
            .groups
            .of(&conversation)
            .remote()
            .follow(conversation);
        let (head, desk) = chat
            .context
            .groups
            .of(&conversation)
            .ask((HeadOf(conversation), DeskOf(conversation)))
            .await?;
        let public_sets = head.as_ref().map(|head| head.key_sets);
        let public_sets = public_sets.filter(|_| desk.notes.is_empty());
        let sight = Sight { desk, viewer };
        let revisions = head.as_ref().map_or(0, |head| head.revisions);
        let head = sight.shown(head.map_or(Seq(0), |head| head.last_seq));
        let (last, position) = self.start(
            request.start,
            &sight,
            read.conversation().recovery,
            head,
            revisions,
        )?;
        let (mut watched, checked) = Watched::start(Arc::clone(chat), read, Arc::clone(&listener.keys))?;
        watched.learn_all(|answer| listener.learn(answer)).await?;
        if viewer.is_visitor {
            watched.ignore_notes(public_sets).await?;
        }
        // The screen may have passed a fence before the hub knew its key.
        signal.recheck();
        watched.has_placeholders = watched.hides_any()?;
        let mut first = vec![TailEvent::Heartbeat];
        if let Some(at) = position {
            if watched.erased_after(at.control_index)? {
                first[0] = TailEvent::Erased;
            }
            if watched.withheld_after(at.control_index)? {
                first.push(TailEvent::Withheld);
            } else if watched.restored_after(at)? {
                first.push(TailEvent::Reinstated);
            }
        }
        let cursor = Cursor {
            fenced: watched.fenced_keys(),
            subscription: Arc::new(Subscription {
                watched,
                signal,
                state: Mutex::new(State::Open(checked)),
                _permits: permits,
            }),
            last,
            revision: position.map_or(revisions, |at| at.revision),
            caught_up: None,
            has_unsent: false,
            other_leader: None,
            listener,
            _following: following,
        };
        Ok((cursor, first))
    }

    fn tail_permit(&self) -> ApiResult<Arc<CallPermit>> {
        let mut shared = self.tail_permit.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(permit) = shared.upgrade() {
            return Ok(permit);
        }
        let permit = Arc::new(self.chat.tails.acquire(&self.tenant, &self.reader)?);
        *shared = Arc::downgrade(&permit);
        Ok(permit)
    }

    /// Returns the last message that the caller has, and the position that it gave.
    fn start(
        &self,
        start: TailStart,
        sight: &Sight,
        recovery: u32,
        head: Seq,
        revisions: u64,
    ) -> ApiResult<(Seq, Option<Position>)> {
        match start {
            TailStart::Now => Ok((head, None)),
            TailStart::After(seq) if seq > head => Err(ApiError::invalid(
                "after_seq",
                "must not be beyond the last message",
            )),
            TailStart::After(seq) => Ok((seq, None)),
            TailStart::Position(token) => self
                .resume(&token, sight, recovery, head, revisions)
                .map(|at| (at.seq, Some(at))),
        }
    }

    fn resume(
        &self,
        token: &str,
        sight: &Sight,
        recovery: u32,
        head: Seq,
        revisions: u64,
    ) -> ApiResult<Position> {
        let mut position = Position::decode(token, "position")?;
        position.seq = resumed(sight, position.seq);
        self.chat.context.check_cluster(position.cluster)?;
        self.chat
            .context
            .check_incarnation(position.incarnation, recovery)?;
        if position.seq > head || position.revision > revisions {
            return Err(ApiError::invalid("position", "must belong to this conversation"));
        }
        Ok(position)
    }
}
