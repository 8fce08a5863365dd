//! Takes conversations from creation to erasure, and checks what every node shows on the way. Only one client
//! changes a conversation, and a call with an unknown outcome may take effect at any later time.

use std::sync::atomic::Ordering;
use std::time::Duration;

use eunoe_cluster::api_error::ApiResult;
use eunoe_raft::TransportError;
use eunoe_types::{ConversationId, Outcome, TimeMs};
use rand::RngExt as _;

use super::calls::{Change, Look, Seen, Ticket, Who};
use crate::history::rights::Scope;
use crate::history::{Node, Text};
use crate::world::calls::boxed;
use crate::world::coverage::Event;
use crate::world::workload::clients::{ATTEMPTS_MAX, Workload};

/// Maximum conversations per client, which limits the cost of a seed.
const ROUNDS_MAX: u32 = 2;
/// Attempts at a change that the scenario can do without. Wrong clocks may prevent one permanently.
const ATTEMPTS: usize = 12;
/// How long a check waits for the slowest node.
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// How long before the simulation a message with an original time was written.
const AGE_MS: u64 = 2 * 86_400_000;

/// What a read must show.
#[derive(Clone, Copy, Debug)]
enum Expected {
    /// One entry or hit.
    Once,
    /// Nothing of the conversation.
    Nothing,
    /// The visitor's messages, numbered and counted as if there were no note.
    NoNote,
    /// This count of replies, and this vote.
    Root(u64, Option<Text>),
}

/// The calls that were made for one conversation.
#[derive(Default)]
struct Calls {
    /// The visitor's messages, each with whether it was acknowledged.
    public: Vec<(Text, bool)>,
    /// The changes of which an attempt had an unknown outcome.
    in_doubt: Vec<Change>,
}

impl Calls {
    fn admit(&self, look: Look, expected: Expected, seen: &Seen) -> bool {
        match expected {
            Expected::Once => seen.count == 1,
            Expected::Nothing => seen.count == 0 && seen.messages.is_empty(),
            Expected::Root(replies, vote) => {
                seen.count == replies && seen.messages.iter().map(|it| it.1).eq(vote.map(Some))
            }
            Expected::NoNote => {
                let acknowledged = self.public.iter().filter(|it| it.1).count();
                let shown: Vec<Option<Text>> = seen.messages.iter().map(|it| it.1).collect();
                let is_exact = seen.messages.iter().map(|it| it.0).eq(1..=seen.count)
                    && self.public.iter().all(|it| !it.1 || shown.contains(&Some(it.0)))
                    && shown
                        .iter()
                        .all(|text| self.public.iter().any(|it| Some(it.0) == *text));
                (acknowledged as u64..=self.public.len() as u64).contains(&seen.count)
                    && (is_exact || matches!(look, Look::Conversation))
            }
        }
    }
}

/// One client of the workload.
pub(super) struct Client {
    workload: Workload,
    nodes: Vec<Node>,
    original_time: TimeMs,
    ticket: Ticket,
    calls: Calls,
    texts: u32,
}

impl Client {
    /// Creates a client for a simulation that starts at this time.
    pub(super) fn new(workload: Workload, nodes: Vec<Node>, start: TimeMs) -> Self {
        Self {
            workload,
            nodes,
            original_time: TimeMs(start.0 - AGE_MS),
            ticket: Ticket {
                number: 0,
                id: ConversationId([0; 16]),
            },
            calls: Calls::default(),
            texts: 0,
        }
    }

    /// Handles one conversation, and more while faults are injected.
    pub(super) async fn run(mut self, client: u32) {
        for round in 0..ROUNDS_MAX {
            self.ticket.number = client * ROUNDS_MAX + round;
            self.calls = Calls::default();
            if self.attempt(Change::Create, ATTEMPTS_MAX).await
                && let Some(text) = self.write(Who::Visitor).await
            {
                self.check_listed(Who::Platform, text).await;
                self.hand_over().await;
                self.invite().await;
                let has_thread = self.discuss().await;
                self.resolve(has_thread).await;
                self.erase(text).await;
            }
            if self.workload.stop.load(Ordering::Relaxed) {
                return;
            }
        }
    }

    /// An agent is assigned, writes a note between the visitor's messages, and hands over to another.
    async fn hand_over(&mut self) {
        let first = Who::Agent(1);
        let second = Who::Agent(2);
        if !self.attempt(Change::Assign(first), ATTEMPTS).await {
            return;
        }
        let note = self.write(first).await;
        self.write(Who::Visitor).await;
        if let Some(note) = note {
            self.check_listed(first, note).await;
            for (look, expected) in [
                (Look::Messages, Expected::NoNote),
                (Look::Conversation, Expected::NoNote),
                (Look::Search(note), Expected::Nothing),
            ] {
                self.check(Who::Visitor, look, expected, Event::NoteHidden).await;
            }
        }
        if self.attempt(Change::Assign(second), ATTEMPTS).await {
            self.check_removed(first, Change::Assign(first), Event::HandedOver)
                .await;
        }
    }

    /// An agent is added and removed.
    async fn invite(&mut self) {
        let guest = Who::Agent(3);
        if self.attempt(Change::Add(guest), ATTEMPTS).await {
            self.check(guest, Look::Inbox, Expected::Once, Event::InInbox)
                .await;
            if self.attempt(Change::Remove(guest), ATTEMPTS).await {
                self.check_removed(guest, Change::Add(guest), Event::RemovedRefused)
                    .await;
            }
        }
    }

    /// The first message gets a reply, a private reply and two votes. Returns whether all were acknowledged.
    async fn discuss(&mut self) -> bool {
        let [reply, aside, first, second] = [(); 4].map(|()| self.next_text());
        for change in [
            Change::Reply(Who::Visitor, reply),
            Change::Reply(Who::Agent(2), aside),
            Change::Vote(first, false),
            Change::Vote(second, false),
        ] {
            if !self.attempt(change, ATTEMPTS).await {
                return false;
            }
        }
        for (who, replies) in [(Who::Visitor, 1), (Who::Platform, 2)] {
            self.check(
                who,
                Look::Root,
                Expected::Root(replies, Some(second)),
                Event::ThreadRead,
            )
            .await;
        }
        true
    }

    /// The conversation is labelled and closed, loses its vote, is reopened, and gets another message.
    async fn resolve(&mut self, has_thread: bool) {
        if self.attempt(Change::Label, ATTEMPTS).await {
            self.check(
                Who::Platform,
                Look::LabelledInbox,
                Expected::Once,
                Event::Labelled,
            )
            .await;
        }
        if !self.attempt(Change::Close, ATTEMPTS).await {
            return;
        }
        let taking_back = Change::Vote(self.next_text(), true);
        if has_thread && self.attempt(taking_back, ATTEMPTS).await {
            self.check(
                Who::Visitor,
                Look::Root,
                Expected::Root(1, None),
                Event::TakenBack,
            )
            .await;
        }
        if self.attempt(Change::Reopen, ATTEMPTS).await
            && let Some(text) = self.write(Who::Visitor).await
        {
            self.check(Who::Platform, Look::Search(text), Expected::Once, Event::Reopened)
                .await;
        }
    }

    /// The run fails if the erasure is never acknowledged.
    async fn erase(&mut self, text: Text) {
        let scope = [Scope::Person, Scope::Chat][self.workload.random.random_range(0..2usize)];
        self.attempt(Change::Erase(scope), usize::MAX).await;
        for look in [Look::Search(text), Look::Inbox] {
            self.check(Who::Platform, look, Expected::Nothing, Event::ErasedFromDesk)
                .await;
        }
    }

    fn next_text(&mut self) -> Text {
        self.texts += 1;
        Text(self.texts)
    }

    /// Appends a message or a note, and returns its text if it was acknowledged.
    async fn write(&mut self, who: Who) -> Option<Text> {
        let text = self.next_text();
        let time = self
            .workload
            .random
            .random_ratio(1, 3)
            .then_some(self.original_time);
        let is_stored = self.attempt(Change::Write(who, text, time), ATTEMPTS).await;
        if who == Who::Visitor {
            self.calls.public.push((text, is_stored));
        }
        if is_stored && time.is_some() {
            self.workload.caller.net.count(Event::Backdated);
        }
        is_stored.then_some(text)
    }

    /// Tries a change on random nodes, and returns whether it was acknowledged.
    async fn attempt(&mut self, change: Change, attempts: usize) -> bool {
        for _ in 0..attempts {
            self.workload.sleep(20..300).await;
            let node = self.workload.node();
            let ticket = self.ticket;
            let call = self.workload.caller.call_services(node, move |services| {
                boxed(async move { ticket.change(&services, change).await })
            });
            let answer = answer(call.await);
            self.record(format!("{node:?} {change:?}: {:?}", answer.map(drop)));
            match answer {
                Ok(id) => {
                    self.ticket.id = id;
                    return true;
                }
                Err(None) => self.calls.in_doubt.push(change),
                Err(Some(_)) => {}
            }
        }
        false
    }

    async fn check_listed(&self, who: Who, text: Text) {
        self.check(who, Look::Inbox, Expected::Once, Event::InInbox).await;
        self.check(who, Look::Search(text), Expected::Once, Event::Found)
            .await;
    }

    /// Checks a removal, unless an attempt at `joining` may still undo it.
    async fn check_removed(&self, who: Who, joining: Change, event: Event) {
        if !self.calls.in_doubt.contains(&joining) {
            for look in [Look::Messages, Look::Inbox] {
                self.check(who, look, Expected::Nothing, event).await;
            }
        }
    }

    /// Reads on all nodes concurrently and without a pause, so that the reads race the spread of the last
    /// change. Counts the event for each node that shows what is expected.
    async fn check(&self, who: Who, look: Look, expected: Expected, event: Event) {
        let read = |node: Node| self.check_node(node, who, look, expected, event);
        let reads: Vec<_> = self.nodes.iter().copied().map(read).collect();
        let _checked = tokio::time::timeout(READ_TIMEOUT, futures::future::join_all(reads)).await;
    }

    async fn check_node(&self, node: Node, who: Who, look: Look, expected: Expected, event: Event) {
        let caller = &self.workload.caller;
        let ticket = self.ticket;
        let call = caller.call_services(node, move |services| {
            boxed(async move { ticket.look(&services, who, look).await })
        });
        let answer = answer(call.await);
        let line = format!("{node:?} {who:?} {look:?}: {answer:?}");
        self.record(line.clone());
        let seen = match answer {
            Ok(seen) => seen,
            Err(Some("NOT_FOUND" | "ERASED")) => Seen::default(),
            Err(_) => return,
        };
        if self.calls.admit(look, expected, &seen) {
            caller.net.count(event);
        } else {
            let violation = format!(
                "desk {}: expected {expected:?} for {event}: {line}",
                ticket.number
            );
            caller.ledger.state().desk_violations.push(violation);
        }
    }

    fn record(&self, call: String) {
        let line = format!("desk {}: {call}", self.ticket.number);
        self.workload.caller.ledger.state().desk_calls.push(line);
    }
}

/// Returns a call's result, or the reason why it had no effect, or no reason if its outcome is unknown.
fn answer<T>(result: Result<Option<ApiResult<T>>, TransportError>) -> Result<T, Option<&'static str>> {
    match result {
        Ok(Some(Ok(value))) => Ok(value),
        Ok(Some(Err(error))) => Err((error.outcome == Outcome::NoEffect).then_some(error.reason)),
        Ok(None) | Err(TransportError::Unreachable | TransportError::Refused | TransportError::Removed) => {
            Err(Some("UNREACHABLE"))
        }
        Err(TransportError::Broken | TransportError::Timeout) => Err(None),
    }
}
