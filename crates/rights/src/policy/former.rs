//! Remembers the recipients that a new policy drops. They are still owed withdrawals and erasures.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::policy::ProcessingPolicy;
use eunoe_proto::record::{FormerRecipient, Settings};

/// Maximum current and former recipients. One command notifies them all.
const RECIPIENTS_MAX: usize = 96;

/// Adds the recipients that `old` names for a purpose, or at all, and the current policy does not.
pub(super) fn remember(settings: &mut Settings, old: &ProcessingPolicy, log_size: u64) -> ApiResult<()> {
    let Some(new) = &settings.policy else {
        return Ok(());
    };
    for name in old.recipients.iter().map(|it| &it.name) {
        let purposes_of = |policy: &ProcessingPolicy| {
            let named = policy.purposes.iter().filter(|it| it.recipients.contains(name));
            named.map(|it| it.name.clone()).collect::<Vec<_>>()
        };
        let mut lost = purposes_of(old);
        let kept = purposes_of(new);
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
            lost.extend(earlier.collect::<Vec<_>>());
        }
        former.push(FormerRecipient {
            name: name.clone(),
            purposes: lost,
            log_size,
        });
    }
    let names = settings
        .former_recipients
        .iter()
        .map(|it| &it.name)
        .chain(new.recipients.iter().map(|it| &it.name));
    match BTreeSet::from_iter(names).len() <= RECIPIENTS_MAX {
        true => Ok(()),
        false => Err(ApiError::invalid(
            "policy.recipients",
            "must be at most 96 together with the former ones; reuse a former recipient's name",
        )),
    }
}

#[cfg(test)]
mod tests {
    use eunoe_proto::policy::Recipient;

    use super::*;

    #[test]
    fn no_former_recipient_is_forgotten() {
        let policy = |number: usize| ProcessingPolicy {
            recipients: vec![Recipient {
                name: format!("crm-{number}"),
                ..Recipient::default()
            }],
            ..ProcessingPolicy::default()
        };
        let mut settings = Settings::default();
        for number in 1..=RECIPIENTS_MAX {
            settings.policy = Some(policy(number));
            assert_eq!(
                remember(&mut settings, &policy(number - 1), 1).is_ok(),
                number < RECIPIENTS_MAX
            );
            assert_eq!(settings.former_recipients.len(), number);
        }
    }
}
