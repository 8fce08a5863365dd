//! The retention workload: an operator sets retention rules, and a client writes messages under them and
//! keeps reading them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use eunoe_chat::messaging::PageStart;
use eunoe_chat::retention_rules::NewRetention;
use eunoe_types::RetentionPeriods;

use super::clients::{ATTEMPTS_MAX, Workload};
use super::ledger::KnownChat;
use super::names;
use super::request::Caller;
use crate::history::{Node, Outcome, Person, Profile};
use crate::world::calls::boxed;
use crate::world::coverage::Event;

/// The retention period of the expiring tenant. It is long enough that clock errors of a few days do not
/// trigger it.
const RETENTION_DAYS: u32 = 5;
/// A retention period that no simulation reaches.
const LONG_DAYS: u32 = 300;
/// Number of messages per conversation.
const MESSAGES: usize = 2;

impl Caller {
    /// Sets the rule for a retention class. Returns whether that succeeded.
    async fn put_rule(&self, node: Node, name: &'static str, periods: RetentionPeriods) -> bool {
        let tenant = names::tenant(names::EXPIRING_TENANT);
        let rule = NewRetention {
            name: name.into(),
            periods,
            after: None,
        };
        let result = self
            .call_services(node, move |services| {
                boxed(async move { services.retention.put_retention(&tenant, rule).await })
            })
            .await;
        matches!(result, Ok(Some(Ok(_))))
    }
}

impl Workload {
    /// Sets the rules, writes data that they will expire, sets `is_written`, and keeps reading the data.
    pub(crate) async fn run_retention(mut self, is_written: Arc<AtomicBool>) {
        let Some(chats) = self.prepare().await else { return };
        is_written.store(true, Ordering::Relaxed);
        while !self.stop.load(Ordering::Relaxed) {
            self.sleep(300..1_000).await;
            for chat in &chats {
                let node = self.node();
                let _recorded = self.caller.read(node, chat, PageStart::End, false).await;
            }
        }
    }

    /// Sets the rules and writes the data. Returns `None` if it is stopped first.
    async fn prepare(&mut self) -> Option<Vec<KnownChat>> {
        let rules = [
            (names::CLASS_BY_DAY, RETENTION_DAYS, None),
            (names::CLASS_AFTER_CLOSE, LONG_DAYS, Some(RETENTION_DAYS)),
        ];
        for (name, message_days, closed_days) in rules {
            let periods = RetentionPeriods {
                message_days,
                closed_days,
            };
            let mut node = self.node();
            while !self.caller.put_rule(node, name, periods).await {
                self.back_off().await?;
                node = self.node();
            }
            self.caller.net.count(Event::RuleSet);
        }
        for profile in [Profile::Support(Person(0)), Profile::Peer] {
            self.create(names::EXPIRING_TENANT, profile).await;
        }
        let chats: Vec<KnownChat> = self.caller.ledger.state().expiring.values().cloned().collect();
        for chat in &chats {
            for _ in 0..MESSAGES {
                self.append_until_acked(chat).await?;
            }
            if chat.create.profile == Profile::Peer {
                self.close_until_acked(chat).await?;
            }
        }
        (!chats.is_empty()).then_some(chats)
    }

    /// Waits before the next attempt. Returns `None` if the workload should stop.
    async fn back_off(&mut self) -> Option<()> {
        self.sleep(50..400).await;
        (!self.stop.load(Ordering::Relaxed)).then_some(())
    }

    pub(super) async fn append_until_acked(&mut self, chat: &KnownChat) -> Option<()> {
        let append = self.caller.ledger.state().new_append(chat);
        for _ in 0..ATTEMPTS_MAX {
            let node = self.node();
            if let Outcome::Ok(_) = self.caller.append(node, chat, append.clone(), None).await {
                return Some(());
            }
            self.back_off().await?;
        }
        None
    }

    async fn close_until_acked(&mut self, chat: &KnownChat) -> Option<()> {
        for _ in 0..ATTEMPTS_MAX {
            let node = self.node();
            if let Outcome::Ok(_) = self.caller.close(node, chat).await {
                return Some(());
            }
            self.back_off().await?;
        }
        None
    }
}
