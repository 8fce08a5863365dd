//! Chooses the steps of the search workload, and checks the nodes after each.

use std::sync::atomic::Ordering;

use eunoe_core::control::ErasureState;
use eunoe_types::{ConversationId, ErasureId, ErrorCode, Outcome, Seq};
use rand::RngExt as _;

use super::calls::{self, COMMON, Call, Done, secret, word};
use crate::history::{Chat, Node, Person, Profile, Request};
use crate::world::calls::{boxed, call, ready};
use crate::world::coverage::Event;
use crate::world::net::Process;
use crate::world::workload::clients::{ATTEMPTS_MAX, Workload};
use crate::world::workload::request::{Caller, TIMEOUT};

/// The people who write at any time.
const PEOPLE: u32 = 3;
/// Maximum conversations.
const CHATS_MAX: usize = 8;
/// More messages than one block of the index has.
const MANY: u32 = 70;
/// The hold of an erasure that is to be cancelled.
const HOLD_S: u32 = 30;
/// How often an erasure is read until it is DESTROYED.
const POLLS_MAX: usize = 30;

struct Conversation {
    id: ConversationId,
    profile: Profile,
    /// The author of each message, unless a call failed in part.
    authors: Vec<Person>,
}

/// The client of the workload.
pub(super) struct Client {
    workload: Workload,
    nodes: Vec<Node>,
    chats: Vec<Conversation>,
    /// An erased person is replaced by a new one.
    people: Vec<Person>,
    /// An erasure that waits, and its person.
    waiting: Option<(ErasureId, Person)>,
    /// The last number that was given to a text, a request, a conversation or a person.
    last: u32,
    pub(super) violations: Vec<String>,
}

impl Client {
    pub(super) fn new(workload: Workload, nodes: Vec<Node>) -> Self {
        Self {
            workload,
            nodes,
            chats: Vec::new(),
            people: (0..PEOPLE).map(Person).collect(),
            waiting: None,
            last: PEOPLE,
            violations: Vec::new(),
        }
    }

    /// Takes this many steps, and more while faults are injected.
    pub(super) async fn run(mut self, steps: u32) -> Self {
        self.attempt(Call::PutRule).await;
        self.create(Profile::Peer).await;
        self.append(0, MANY).await;
        for step in 0.. {
            if step >= steps && self.workload.stop.load(Ordering::Relaxed) {
                break;
            }
            self.step().await;
            let node = self.workload.node();
            let older = self.pick(self.last as usize) as u32;
            let other = match self.pick(8) {
                0 => COMMON.to_owned(),
                1 | 2 => secret(self.person()),
                3..=5 => format!("77{older:04}"),
                _ => word("text", older),
            };
            for query in [word("text", self.last), other] {
                self.compare(node, query).await;
            }
        }
        if let Some((id, _)) = self.waiting.take() {
            self.attempt(Call::Cancel(id)).await;
        }
        self
    }

    /// Compares a search for all messages, and for those of each person, on every node.
    pub(super) async fn compare_everywhere(mut self) -> Self {
        for node in self.nodes.clone() {
            for query in [COMMON.to_owned(), secret(self.person())] {
                self.compare(node, query).await;
            }
        }
        self
    }

    fn pick(&mut self, count: usize) -> usize {
        self.workload.random.random_range(0..count.max(1))
    }

    fn person(&mut self) -> Person {
        let at = self.pick(self.people.len());
        self.people[at]
    }

    fn number(&mut self) -> u32 {
        self.last += 1;
        self.last
    }

    async fn step(&mut self) {
        // The first conversation is the long one.
        let chat = self.pick(2 * self.chats.len()).saturating_sub(self.chats.len());
        match self.pick(12) {
            0 if self.chats.len() < CHATS_MAX => self.create(Profile::Peer).await,
            1 | 2 if self.chats.len() < CHATS_MAX => {
                let principal = self.person();
                self.create(Profile::Support(principal)).await;
                self.append(self.chats.len().saturating_sub(1), 2).await;
            }
            3..=5 => self.revise(chat, false).await,
            6 => self.revise(chat, true).await,
            7 | 8 => self.wait_or_cancel().await,
            9 => self.erase().await,
            _ => self.append(chat, 1).await,
        }
    }

    async fn create(&mut self, profile: Profile) {
        let call = Call::Create(Chat(self.number()), profile, self.pick(2) == 0);
        if let Some(Done::Created(id)) = self.attempt(call).await {
            let authors = Vec::new();
            self.chats.push(Conversation { id, profile, authors });
        }
    }

    async fn append(&mut self, at: usize, count: u32) {
        let peer = self.person();
        let Some(chat) = self.chats.get(at) else { return };
        let author = match chat.profile {
            Profile::Support(principal) => principal,
            Profile::Peer => peer,
        };
        // An erased or fenced name would get a new key.
        if !self.people.contains(&author) || self.waiting.is_some_and(|it| it.1 == author) {
            return;
        }
        let call = Call::Append(chat.id, author, self.last + 1, count);
        self.last += count;
        if self.attempt(call).await.is_some() {
            self.chats[at].authors.extend((0..count).map(|_| author));
        }
    }

    async fn revise(&mut self, at: usize, is_redaction: bool) {
        let Some(count) = self.chats.get(at).map(|it| it.authors.len()).filter(|it| *it > 0) else {
            return;
        };
        let message = self.pick(count);
        let text = self.number();
        let id = self.chats[at].id;
        let seq = Seq(message as u64 + 1);
        let author = self.chats[at].authors[message];
        if is_redaction {
            self.attempt(Call::Redact(id, seq)).await;
        } else if self.people.contains(&author) && self.waiting.is_none_or(|it| it.1 != author) {
            self.attempt(Call::Edit(id, seq, author, text)).await;
        }
    }

    /// Fences a person, or cancels that. Blocks that are built in between lack the person's words.
    async fn wait_or_cancel(&mut self) {
        let Some((id, person)) = self.waiting.take() else {
            let person = self.person();
            let request = Request(self.number());
            if let Some(Done::Erasure(id, _)) = self.attempt(Call::Erase(person, request, HOLD_S)).await {
                self.waiting = Some((id, person));
            }
            return;
        };
        if let Some(Done::Erasure(_, ErasureState::Cancelled { .. })) = self.attempt(Call::Cancel(id)).await {
            self.workload.caller.net.count(Event::SearchReinstated);
        }
        for node in self.nodes.clone() {
            self.compare(node, secret(person)).await;
        }
    }

    /// Erases a person, and checks every node's index as soon as that is DESTROYED.
    async fn erase(&mut self) {
        let at = self.pick(self.people.len());
        let new = Person(self.number());
        if self.waiting.is_some() {
            return;
        }
        let person = std::mem::replace(&mut self.people[at], new);
        if self.confirming(person).await.is_empty() {
            self.people[at] = person;
            return;
        }
        self.workload.caller.net.count(Event::SearchIndexed);
        let mut call = Call::Erase(person, Request(new.0), 0);
        for _ in 0..POLLS_MAX {
            let Some(Done::Erasure(id, state)) = self.attempt(call).await else {
                return;
            };
            if let ErasureState::Destroyed { full: Some(_), .. } = state {
                match &self.confirming(person).await[..] {
                    [] => self.workload.caller.net.count(Event::SearchForgot),
                    nodes => self.violations.push(format!(
                        "DESTROYED, but the search index of {nodes:?} has {person:?}"
                    )),
                }
                return;
            }
            call = Call::GetErasure(id);
        }
    }

    /// Returns the nodes whose index confirms a person's words.
    async fn confirming(&self, person: Person) -> Vec<Node> {
        let ask = |node: &Node| {
            let confirms = move |process: &Process| {
                ready(
                    process
                        .core
                        .as_ref()
                        .is_some_and(|it| calls::confirms(it, person)),
                )
            };
            call(
                &self.workload.caller.net,
                Caller::route(*node),
                TIMEOUT / 8,
                confirms,
            )
        };
        let answers = futures::future::join_all(Vec::from_iter(self.nodes.iter().map(ask))).await;
        let nodes = self.nodes.iter().zip(answers);
        nodes
            .filter_map(|(node, answer)| (answer == Ok(true)).then_some(*node))
            .collect()
    }

    /// Repeats a call until it succeeds or is refused.
    async fn attempt(&mut self, call: Call) -> Option<Done> {
        for _ in 0..ATTEMPTS_MAX {
            self.workload.sleep(20..200).await;
            let node = self.workload.node();
            let perform = move |services| boxed(async move { call.perform(&services).await });
            match self.workload.caller.call_services(node, perform).await {
                Ok(Some(Ok(done))) => return Some(done),
                Ok(Some(Err(error)))
                    if error.outcome == Outcome::NoEffect && error.code != ErrorCode::Unavailable =>
                {
                    return None;
                }
                _ => {}
            }
        }
        None
    }

    async fn compare(&mut self, node: Node, query: String) {
        let ids = Vec::from_iter(self.chats.iter().map(|it| it.id));
        let size = 1 + self.pick(40) as i32;
        let own = query.clone();
        let compare = move |services| boxed(async move { calls::compare(&services, &own, &ids, size).await });
        match self.workload.caller.call_services(node, compare).await {
            Ok(Some(Ok(None))) => self.workload.caller.net.count(Event::SearchCompared),
            Ok(Some(Ok(Some(difference)))) => {
                self.violations.push(format!(
                    "a search differs from a scan on {node:?}, for `{query}`: {difference}"
                ));
            }
            Ok(Some(Err(_)) | None) | Err(_) => {}
        }
    }
}
