//! Finds the subscriptions that a fence, an epoch or a change of rules may concern, once for the whole node.
//! Only those check their keys, so the cost of a consent or an erasure does not grow with the number of
//! subscriptions. When in doubt, all are marked.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::groups::Groups;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::{StateView, control};
use eunoe_types::{Fault, Kid};

use super::checked::{Checked, FENCES, epoch_of};
use super::hub::Hub;
use crate::gate::rule_cache::RuleCache;
use crate::messaging::ChatService;

/// Maximum erased keys that are looked up in one pass.
const ERASED_MAX: usize = 4_096;
/// The longest wait for the keyring to follow the control group.
const ANNOUNCE_MAX: Duration = Duration::from_secs(5);

/// How far the control group's changes have been screened.
struct Screen {
    checked: Checked,
    /// The number of erased keys.
    erased: u64,
    fenced: ScreenedFences,
}

/// The keys whose fences have been screened. No subscription has decrypted anything with them since, so their
/// epoch concerns none.
#[derive(Default)]
struct ScreenedFences {
    kids: BTreeSet<Kid>,
    /// The number of reinstatements.
    reinstatements: u64,
}

impl ScreenedFences {
    /// Forgets all keys after a reinstatement, because one of them may be fenced again unnoticed.
    fn validate(&mut self, reinstatements: u64) {
        if std::mem::replace(&mut self.reinstatements, reinstatements) != reinstatements {
            self.kids.clear();
        }
    }

    fn add(&mut self, kids: impl Iterator<Item = Kid>) {
        self.kids.extend(kids.take(ERASED_MAX - self.kids.len()));
    }

    /// Returns the erased keys that were not screened, and forgets the others.
    fn unscreened(&mut self, mut erased: Vec<Kid>) -> Vec<Kid> {
        erased.retain(|kid| !self.kids.remove(kid));
        erased
    }
}

/// Returns the task that screens until the node stops. While it waits, it does not keep the service alive.
pub(crate) fn run(chat: &Arc<ChatService>) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let weak = Arc::downgrade(chat);
    let stopping = chat.context.stopping.clone();
    let mut alerts = chat.hub.watch_keys();
    // Before the node serves a call, so that no subscription is older.
    let started = Screen::start(&chat.hub, &chat.context.groups, &chat.gate.cache);
    if let Ok(screen) = &started {
        chat.hub.set_screened(screen.checked);
    }
    async move {
        let mut screen = started?;
        loop {
            let alert = stopping.run_until_cancelled(alerts.changed()).await;
            let Some(chat) = alert.and_then(Result::ok).and_then(|()| weak.upgrade()) else {
                return Ok(());
            };
            let hub = &chat.hub;
            let groups = &chat.context.groups;
            let rules = &chat.gate.cache;
            let now = (!hub.has_listeners()).then(|| Screen::start(hub, groups, rules));
            // Test again, so that a subscription that starts after the test is newer than `now`.
            match now.filter(|_| !hub.has_listeners()) {
                Some(now) => screen = now?,
                None => screen.pass(hub, groups, rules).await?,
            }
            hub.set_screened(screen.checked);
        }
    }
}

impl Screen {
    fn start(hub: &Hub, groups: &Groups, rules: &RuleCache) -> Result<Self, Fault> {
        let erased = groups.control().with_view(control::erased_count)??;
        let reinstatements = groups.control().with_view(control::reinstated)??.number;
        Ok(Self {
            checked: Checked::now(hub.alerts(), groups, rules)?,
            erased,
            fenced: ScreenedFences {
                kids: BTreeSet::new(),
                reinstatements,
            },
        })
    }

    async fn pass(&mut self, hub: &Hub, groups: &Groups, rules: &RuleCache) -> Result<(), Fault> {
        // Read these first, so that the view is at least as new.
        self.checked.alerts = hub.alerts();
        let rule_change = *rules.last_change();
        let reinstatements = self.fenced.reinstatements;
        let changed = groups
            .control()
            .with_view(|view| self.advance(view, rule_change))??;
        // A view shows a fence before the keyring has it. A subscription that learns one of these keys after the
        // lookup must already be unable to decrypt with it.
        let is_announced = groups.control().wait_announced(ANNOUNCE_MAX).await.is_ok();
        match changed.filter(|_| is_announced) {
            Some(kids) => kids.into_iter().for_each(|kid| hub.suspect(kid)),
            None => hub.suspect_all(),
        }
        if reinstatements != self.fenced.reinstatements {
            hub.replaced();
        }
        Ok(())
    }

    /// Advances to a view, and returns the keys whose state or rules changed. `None` if there are too many.
    fn advance(&mut self, view: &dyn StateView, rule_change: u64) -> Result<Option<Vec<Kid>>, Fault> {
        let checked = &mut self.checked;
        let mut kids = Vec::new();
        let mut is_complete = true;
        if rule_change != checked.rule_change {
            match control::rule_changes(view, checked.rule_change)? {
                Some(owners) => kids = owners,
                None => is_complete = false,
            }
            checked.rule_change = rule_change;
        }
        let fences = control::fenced(view, Some(&checked.fence), FENCES)?;
        kids.extend(fences.iter().map(|fence| fence.kid));
        self.fenced.validate(control::reinstated(view)?.number);
        self.fenced.add(fences.iter().map(|fence| fence.kid));
        // The next pass continues after these. Marked subscriptions read all fences themselves.
        is_complete &= fences.len() < FENCES;
        checked.fence = fences.last().copied().unwrap_or(checked.fence);
        let epoch = epoch_of(view)?;
        if epoch != checked.epoch {
            // An epoch removes the fence rows of its keys, possibly before a pass has seen them.
            let erased = control::erased_keys(view, self.erased, ERASED_MAX)?;
            is_complete &= erased.len() < ERASED_MAX;
            kids.extend(self.fenced.unscreened(erased));
            if !is_complete {
                // Some of its keys may be among the erased ones that were not read.
                self.fenced.kids.clear();
            }
            (checked.epoch, self.erased) = (epoch, control::erased_count(view)?);
        }
        Ok(is_complete.then_some(kids))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEEN: Kid = Kid([1; 16]);
    const MISSED: Kid = Kid([2; 16]);

    #[test]
    fn epoch_looks_up_only_keys_whose_last_fence_may_have_been_missed() {
        for (reinstatements, expected) in [(0, vec![MISSED]), (1, vec![SEEN, MISSED])] {
            let mut fenced = ScreenedFences::default();
            fenced.add([SEEN].into_iter());
            fenced.validate(reinstatements);
            assert_eq!(fenced.unscreened(vec![SEEN, MISSED]), expected);
            assert!(fenced.kids.is_empty());
        }
    }

    #[test]
    fn keys_past_the_limit_count_as_missed() {
        let mut fenced = ScreenedFences::default();
        fenced.add((1..=ERASED_MAX as u128).map(|number| Kid(number.to_be_bytes())));
        fenced.add([SEEN].into_iter());
        assert_eq!(fenced.unscreened(vec![SEEN]), [SEEN]);
    }
}
