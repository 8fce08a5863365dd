//! Remembers the recipients that a new policy drops. They are still owed withdrawals and erasures.

use eunoe_proto::policy::ProcessingPolicy;
use eunoe_proto::record::{FormerRecipient, Settings};

/// Maximum former recipients, and purposes of each. The oldest are forgotten.
const FORMER_MAX: usize = 32;

/// Adds the recipients that `old` names for a purpose, or at all, and the current policy does not.
pub(super) fn remember(settings: &mut Settings, old: &ProcessingPolicy, log_size: u64) {
    let Some(new) = &settings.policy else { return };
    for name in old.recipients.iter().map(|it| &it.name) {
        let purposes_of = |policy: &ProcessingPolicy| {
            let named = policy.purposes.iter().filter(|it| it.recipients.contains(name));
            named.map(|it| it.name.clone()).collect::<Vec<_>>()
        };
        let (mut lost, kept) = (purposes_of(old), purposes_of(new));
        lost.retain(|purpose| !kept.contains(purpose));
        if lost.is_empty() && new.recipients.iter().any(|it| it.name == *name) {
            continue;
        }
        let former = &mut settings.former_recipients;
        if let Some(at) = former.iter().position(|it| it.name == *name) {
            let earlier = former
                .remove(at)
                .purposes
                .into_iter()
                .filter(|it| !lost.contains(it));
            lost.extend(earlier.take(FORMER_MAX).collect::<Vec<_>>());
        }
        former.push(FormerRecipient {
            name: name.clone(),
            purposes: lost,
            log_size,
        });
        former.drain(..former.len().saturating_sub(FORMER_MAX));
    }
}
