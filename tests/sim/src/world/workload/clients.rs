//! The client workload: appends, edits, redactions, reads, tails, closes and erasures, in an order determined
//! by the seed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use eunoe_chat::messaging::PageStart;
use eunoe_types::Seq;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::erasures::Timing;
use super::ledger::{File, KnownChat};
use super::request::Caller;
use crate::history::{
    Append, Create, Edit, Erase, ErasureNo, Node, Outcome, Person, Profile, Refusal, Reply, Step, TailStart,
    Target, Tenant,
};
use crate::world::coverage::Event;

/// Number of people per tenant.
const PEOPLE: u32 = 5;
/// Number of tenants.
const TENANTS: u32 = 2;
/// Number of initial conversations.
const CHATS: u32 = 6;
/// Maximum number of attempts at one call before a client gives up.
pub(super) const ATTEMPTS_MAX: usize = 60;

/// The longest hold before destruction, in seconds.
const HOLD_MAX_S: u32 = 6;

/// One client's workload, with its own RNG.
pub(crate) struct Workload {
    /// Makes its calls.
    pub(crate) caller: Caller,
    /// Its RNG.
    pub(crate) random: SmallRng,
    nodes: Vec<Node>,
    /// Set when it should stop.
    pub(crate) stop: Arc<AtomicBool>,
}

impl Workload {
    /// Creates a client's workload.
    pub(crate) fn new(caller: Caller, seed: u64, nodes: Vec<Node>, stop: Arc<AtomicBool>) -> Self {
        Self {
            caller,
            random: SmallRng::seed_from_u64(seed),
            nodes,
            stop,
        }
    }

    /// Picks a node to call.
    pub(crate) fn node(&mut self) -> Node {
        self.nodes[self.random.random_range(0..self.nodes.len())]
    }

    /// Sleeps for a random duration in this range.
    pub(crate) async fn sleep(&mut self, ms: std::ops::Range<u64>) {
        let delay = self.random.random_range(ms);
        tokio::time::sleep(Duration::from_millis(delay)).await;
    }

    /// Creates the initial conversations.
    pub(crate) async fn create_initial_chats(mut self) {
        self.create_chats().await;
    }

    async fn create_chats(&mut self) {
        for number in 0..CHATS {
            let tenant = Tenant(number % TENANTS);
            let profile = match number / TENANTS {
                0 => Profile::Peer,
                person => Profile::Support(Person(person)),
            };
            self.create(tenant, profile).await;
        }
    }

    /// Creates the initial conversations, and appends to each.
    pub(crate) async fn fill_chats(mut self) {
        self.create_chats().await;
        let chats = Vec::from_iter(self.caller.ledger.state().chats.values().cloned());
        for chat in chats.iter().chain(&chats) {
            self.append_until_acked(chat).await;
        }
    }

    /// Creates a conversation.
    pub(crate) async fn create(&mut self, tenant: Tenant, profile: Profile) {
        let create = {
            let mut book = self.caller.ledger.state();
            let chat = book.new_chat();
            let create = Create {
                chat,
                tenant,
                profile,
            };
            book.creating.insert(chat, create.clone());
            create
        };
        for _ in 0..ATTEMPTS_MAX {
            let node = self.node();
            match self.caller.create(node, create.clone()).await {
                Outcome::Unknown | Outcome::Refused(Refusal::Unavailable) => self.sleep(50..400).await,
                Outcome::Pending | Outcome::Ok(_) | Outcome::Refused(_) => break,
            }
        }
        self.caller.ledger.state().creating.remove(&create.chat);
    }

    /// Runs random operations until it is stopped.
    pub(crate) async fn run(mut self) {
        while !self.stop.load(Ordering::Relaxed) {
            self.sleep(0..120).await;
            let Some(chat) = self.chat() else {
                self.sleep(100..200).await;
                continue;
            };
            match self.random.random_range(0..100) {
                0..44 => self.append(&chat).await,
                44..50 => self.change(&chat).await,
                50..74 => self.read(&chat).await,
                74..86 => self.tail(&chat).await,
                86..87 => drop(self.close(&chat).await),
                87..91 => self.open_another().await,
                91..95 => self.erase(&chat).await,
                _ => self.get_erasure().await,
            }
        }
    }

    /// Picks a conversation.
    pub(crate) fn chat(&mut self) -> Option<KnownChat> {
        let book = self.caller.ledger.state();
        // Prefer newer conversations, because the older ones end up erased or closed.
        let count = book.chats.len();
        let at = self.random.random_range(0..count.max(1));
        let at = at.max(self.random.random_range(0..count.max(1)));
        book.chats.values().nth(at).cloned()
    }

    /// Picks a person.
    pub(crate) fn person(&mut self) -> Person {
        Person(self.random.random_range(0..PEOPLE))
    }

    /// Appends a message, retrying with the same request id while the outcome is unknown.
    async fn append(&mut self, chat: &KnownChat) {
        let (request, text) = self.caller.ledger.state().new_request();
        let about = match self.random.random_range(0..8) {
            0 => vec![self.person()],
            _ => Vec::new(),
        };
        let mut append = Append {
            chat: chat.create.chat,
            author: self.person(),
            about,
            request,
            text,
        };
        append.about.retain(|person| *person != append.author);
        let mut unknown = false;
        for attempt in 0..ATTEMPTS_MAX {
            let node = self.node();
            match self.caller.append(node, chat, append.clone(), None).await {
                Outcome::Unknown => unknown = true,
                Outcome::Refused(Refusal::Unavailable) if unknown || attempt < 3 => {}
                Outcome::Ok(_) => return self.maybe_resend(chat, append).await,
                Outcome::Pending | Outcome::Refused(_) => return,
            }
            if self.stop.load(Ordering::Relaxed) || self.random.random_range(0..8) == 0 {
                return;
            }
            self.caller.net.count(Event::Retried);
            self.sleep(10..200).await;
        }
    }

    /// Occasionally resends a stored message, or sends a different one with its request id.
    async fn maybe_resend(&mut self, chat: &KnownChat, mut append: Append) {
        match self.random.random_range(0..20) {
            0 => {}
            1 => append.text = self.caller.ledger.state().new_request().1,
            _ => return,
        }
        let node = self.node();
        self.caller.net.count(Event::Retried);
        let _recorded = self.caller.append(node, chat, append, None).await;
    }

    /// Edits or redacts the last message, retrying while the outcome is unknown.
    async fn change(&mut self, chat: &KnownChat) {
        let Some((seq, original)) = &chat.last_message else {
            return;
        };
        let edit = (self.random.random_range(0..6) > 0).then(|| {
            let (request, text) = self.caller.ledger.state().new_request();
            Edit {
                chat: chat.create.chat,
                seq: *seq,
                author: original.author,
                about: original.about.clone(),
                request,
                text,
            }
        });
        for _ in 0..ATTEMPTS_MAX {
            let node = self.node();
            let outcome = match &edit {
                Some(edit) => self.caller.edit(node, chat, edit.clone()).await,
                None => self.caller.redact(node, chat, *seq).await,
            };
            if outcome != Outcome::Unknown || self.stop.load(Ordering::Relaxed) {
                return;
            }
            self.sleep(10..200).await;
        }
    }

    async fn read(&mut self, chat: &KnownChat) {
        let (start, backward) = match (self.random.random_range(0..6), &chat.page) {
            (0 | 1, _) => (PageStart::End, true),
            (2, Some((token, _))) => (PageStart::Token(token.clone()), false),
            (3, _) => (PageStart::Seq(Seq(self.random.random_range(1..20))), false),
            _ => (PageStart::End, false),
        };
        let node = self.node();
        let _recorded = self.caller.read(node, chat, start, backward).await;
    }

    async fn tail(&mut self, chat: &KnownChat) {
        let start = match (self.random.random_range(0..4), &chat.position) {
            (0, _) => TailStart::Now,
            (1, _) => TailStart::After(0),
            (_, Some((_, seq, issued))) => TailStart::Position {
                seq: *seq,
                issued: *issued,
            },
            (_, None) => TailStart::Now,
        };
        let events = self.random.random_range(1..20);
        let limit = self.random.random_range(200..4_000);
        let caller = self.caller.clone();
        let chat = chat.clone();
        let node = self.node();
        // The tail runs while the client continues with other operations.
        tokio::spawn(async move {
            let limit = Duration::from_millis(limit);
            caller.tail(node, &chat, start, events, limit).await;
        });
    }

    async fn close(&mut self, chat: &KnownChat) -> Outcome {
        let node = self.node();
        self.caller.close(node, chat).await
    }

    async fn open_another(&mut self) {
        let tenant = Tenant(self.random.random_range(0..TENANTS));
        let profile = match self.random.random_range(0..3) {
            0 => Profile::Peer,
            _ => Profile::Support(self.person()),
        };
        let is_free = {
            let book = self.caller.ledger.state();
            let is_erased = |target| book.erased.contains_key(&target);
            !is_erased(Target::Tenant(tenant))
        };
        if is_free {
            self.create(tenant, profile).await;
        }
    }

    /// Requests an erasure, retrying until it is accepted. It never erases anything that a conversation being
    /// created needs.
    async fn erase(&mut self, chat: &KnownChat) {
        let tenant = chat.create.tenant;
        let target = match self.random.random_range(0..30) {
            0 => Target::Tenant(tenant),
            1..16 => Target::Chat(chat.create.chat),
            _ => Target::Person(tenant, self.person()),
        };
        let request = {
            let mut book = self.caller.ledger.state();
            if book.creating.values().any(|create| create.tenant == tenant) {
                return;
            }
            book.new_request().0
        };
        let erase = Erase {
            target,
            request: Some(request),
        };
        let urgent = self.random.random_range(0..2) == 0;
        let hold_s = match self.random.random_range(0..3) {
            0 => self.random.random_range(1..=HOLD_MAX_S),
            _ => 0,
        };
        let id = matches!(target, Target::Chat(_)).then_some(chat.id);
        let people: &[&str] = match target {
            Target::Tenant(_) => &["dpo", "platform"],
            Target::Chat(_) | Target::Person(..) => &["dpo"],
        };
        for person in people {
            for _ in 0..ATTEMPTS_MAX {
                let node = self.node();
                let requested = self
                    .caller
                    .erase(node, tenant, erase, id, person, Timing { urgent, hold_s });
                match requested.await {
                    // Some clients retry even though the erasure was cancelled.
                    Outcome::Unknown | Outcome::Refused(Refusal::Unavailable | Refusal::Cancelled) => {
                        self.sleep(50..400).await;
                    }
                    Outcome::Ok(Reply::Erasure(erasure)) if erasure.step == Step::Fenced => {
                        return self.maybe_cancel(erasure.id, hold_s);
                    }
                    Outcome::Pending | Outcome::Ok(_) | Outcome::Refused(_) => break,
                }
                if self.stop.load(Ordering::Relaxed) {
                    return;
                }
            }
        }
    }

    /// Tries to cancel some erasures after a delay, in the background.
    fn maybe_cancel(&mut self, erasure: ErasureNo, hold_s: u32) {
        if self.random.random_range(0..3) > 0 {
            return;
        }
        let mut canceller = Self {
            caller: self.caller.clone(),
            random: SmallRng::from_rng(&mut self.random),
            nodes: self.nodes.clone(),
            stop: Arc::clone(&self.stop),
        };
        tokio::spawn(async move {
            canceller.sleep(0..u64::from(hold_s + 1) * 1_000).await;
            for _ in 0..ATTEMPTS_MAX {
                let node = canceller.node();
                match canceller.caller.cancel(node, erasure).await {
                    Outcome::Unknown | Outcome::Refused(Refusal::Unavailable) => {
                        canceller.sleep(50..400).await
                    }
                    Outcome::Pending | Outcome::Ok(_) | Outcome::Refused(_) => return,
                }
                if canceller.stop.load(Ordering::Relaxed) {
                    return;
                }
            }
        });
    }

    async fn get_erasure(&mut self) {
        let known = self.caller.ledger.state().erasures();
        if known.is_empty() {
            return;
        }
        let number = known[self.random.random_range(0..known.len())];
        let node = self.node();
        let _recorded = self.caller.get_erasure(node, number).await;
    }
}

/// After all faults are healed, reads every known conversation and file on every node.
pub(crate) async fn read_everything(caller: Caller, nodes: Vec<Node>) {
    let (chats, files): (Vec<KnownChat>, Vec<File>) = {
        let book = caller.ledger.state();
        let chats = book.chats.values().chain(book.expiring.values());
        (chats.cloned().collect(), book.files.clone())
    };
    for node in nodes {
        for chat in &chats {
            let _recorded = caller.read(node, chat, PageStart::End, false).await;
        }
        for file in &files {
            let _recorded = caller.download(node, file).await;
        }
    }
}
