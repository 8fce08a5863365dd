//! The retention workload: an operator sets retention rules, and a client writes messages under them and
//! keeps reading them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use eunoe_node::chat::PageStart;
use eunoe_node::retention::rules::NewRetention;
use eunoe_types::RetentionPeriods;

use super::clients::{ATTEMPTS_MAX, Habit};
use super::ledger::Known;
use super::names;
use super::request::Asker;
use crate::history::{Append, Node, Outcome, Person, Profile};
use crate::world::calls::boxed;
use crate::world::coverage::Event;

/// The retention period of the expiring tenant. It is long enough that clock errors of a few days do not
/// trigger it.
const KEPT_DAYS: u32 = 5;
/// A retention period that no simulation reaches.
const LONG_DAYS: u32 = 300;
/// Number of messages per conversation.
const MESSAGES: usize = 2;

impl Asker {
    /// Sets the rule for a retention class. Returns whether that succeeded.
    async fn put_rule(&self, node: Node, name: &'static str, periods: RetentionPeriods) -> bool {
        let (tenant, rule) = (
            names::tenant(names::BRIEF),
            NewRetention {
                name: name.into(),
                periods,
                after: None,
            },
        );
        let answer = self
            .ask(node, move |edge| {
                boxed(async move { edge.put_retention(&tenant, rule).await })
            })
            .await;
        matches!(answer, Ok(Some(Ok(_))))
    }
}

impl Habit {
    /// Sets the rules, writes data that they will expire, sets `is_written`, and keeps reading the data.
    pub(crate) async fn keep(mut self, is_written: Arc<AtomicBool>) {
        let Some(chats) = self.prepare().await else { return };
        is_written.store(true, Ordering::Relaxed);
        while !self.stop.load(Ordering::Relaxed) {
            self.pause(300..1_000).await;
            for chat in &chats {
                let node = self.node();
                let _written_down = self.asker.read(node, chat, PageStart::End, false).await;
            }
        }
    }

    /// Sets the rules and writes the data. Returns `None` if it is stopped first.
    async fn prepare(&mut self) -> Option<Vec<Known>> {
        let rules = [
            (names::OF_DAYS, KEPT_DAYS, None),
            (names::OF_CLOSED, LONG_DAYS, Some(KEPT_DAYS)),
        ];
        for (name, message_days, closed_days) in rules {
            let periods = RetentionPeriods {
                message_days,
                closed_days,
            };
            let mut node = self.node();
            while !self.asker.put_rule(node, name, periods).await {
                self.go_on().await?;
                node = self.node();
            }
            self.asker.net.count(Event::RuleSet);
        }
        for profile in [Profile::Support(Person(0)), Profile::Peer] {
            self.create(names::BRIEF, profile).await;
        }
        let chats: Vec<Known> = self.asker.ledger.book().brief.values().cloned().collect();
        for chat in &chats {
            for _ in 0..MESSAGES {
                self.say(chat).await?;
            }
            if chat.create.profile == Profile::Peer {
                self.end(chat).await?;
            }
        }
        (!chats.is_empty()).then_some(chats)
    }

    /// Waits before the next attempt. Returns `None` if the workload should stop.
    async fn go_on(&mut self) -> Option<()> {
        self.pause(50..400).await;
        (!self.stop.load(Ordering::Relaxed)).then_some(())
    }

    async fn say(&mut self, chat: &Known) -> Option<()> {
        let (request, text) = self.asker.ledger.book().new_request();
        let append = Append {
            chat: chat.create.chat,
            author: Person(0),
            about: Vec::new(),
            request,
            text,
        };
        for _ in 0..ATTEMPTS_MAX {
            let node = self.node();
            if let Outcome::Ok(_) = self.asker.append(node, chat, append.clone(), None).await {
                return Some(());
            }
            self.go_on().await?;
        }
        None
    }

    async fn end(&mut self, chat: &Known) -> Option<()> {
        for _ in 0..ATTEMPTS_MAX {
            let node = self.node();
            if let Outcome::Ok(_) = self.asker.close(node, chat).await {
                return Some(());
            }
            self.go_on().await?;
        }
        None
    }
}
