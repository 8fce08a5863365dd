//! Pauses the consents to a purpose that has become wider than the notice to which they refer.

use eunoe_chat::gate::permit::is_based_on_consent;
use eunoe_proto::policy::{Notice, ProcessingPolicy, Purpose, Recipient};
use eunoe_proto::record::{ConsentFloor, Settings};

fn recipients<'a>(policy: &'a ProcessingPolicy, purpose: &Purpose) -> Vec<&'a Recipient> {
    policy
        .recipients
        .iter()
        .filter(|it| purpose.recipients.contains(&it.name))
        .collect()
}

/// Whether a purpose has changed by more than dropping something.
fn is_wider(old_policy: &ProcessingPolicy, old: &Purpose, policy: &ProcessingPolicy, new: &Purpose) -> bool {
    let Purpose {
        description,
        categories,
        subject_categories,
        attributes,
        special_category_ground,
        marketing,
        tracking,
        linking,
        automated_decisions,
        restriction_exception,
        retention_class,
        // Neither can change.
        name: _,
        basis: _,
        // Compared with their descriptions and countries.
        recipients: _,
        // It changes how the same categories are stored.
        masking: _,
        // It serves only the person's own requests.
        identifying: _,
    } = new;
    let lists = [
        (&old.categories, categories),
        (&old.subject_categories, subject_categories),
        (&old.attributes, attributes),
    ];
    let flags = [
        (old.marketing, marketing),
        (old.tracking, tracking),
        (old.linking, linking),
        (old.automated_decisions, automated_decisions),
        (old.restriction_exception, restriction_exception),
    ];
    let known = recipients(old_policy, old);
    (description, special_category_ground, retention_class)
        != (
            &old.description,
            &old.special_category_ground,
            &old.retention_class,
        )
        || lists
            .iter()
            .any(|(old, new)| new.iter().any(|it| !old.contains(it)))
        || flags.iter().any(|(old, new)| **new && !old)
        || recipients(policy, new).iter().any(|it| !known.contains(it))
}

/// Makes the notices that exist in `before` invalid for each purpose that the policy of `settings` widens or brings
/// back. The notices that cover such a purpose have got new versions.
pub(super) fn raise(settings: &mut Settings, before: &Settings) {
    let (Some(old), Some(new)) = (&before.policy, &settings.policy) else {
        return;
    };
    for purpose in new.purposes.iter().filter(|it| is_based_on_consent(it)) {
        let has_changed = match old.purposes.iter().find(|it| it.name == purpose.name) {
            Some(earlier) => is_wider(old, earlier, new, purpose),
            None => before.removed_purposes.iter().any(|it| it.name == purpose.name),
        };
        if !has_changed {
            continue;
        }
        let floors = &mut settings.consent_floors;
        let former = floors
            .iter()
            .position(|it| it.purpose == purpose.name)
            .map(|at| floors.remove(at).notices);
        let known = old.notices.iter().chain(&before.removed_notices);
        floors.push(ConsentFloor {
            purpose: purpose.name.clone(),
            notices: known
                .map(|it| Notice {
                    name: it.name.clone(),
                    version: it.version + 1,
                    ..Notice::default()
                })
                .collect(),
            policy_version: old.version + 1,
            former: former.unwrap_or_default(),
        });
    }
}

/// Ends the pause that the current version of the policy caused.
pub(super) fn undo(settings: &mut Settings) {
    let version = settings.policy.as_ref().map(|it| it.version);
    for floor in settings
        .consent_floors
        .iter_mut()
        .filter(|it| Some(it.policy_version) == version)
    {
        floor.notices = std::mem::take(&mut floor.former);
        floor.policy_version = 0;
    }
}

#[cfg(test)]
mod tests {
    use eunoe_proto::policy::LegalBasis;

    use super::*;

    #[test]
    fn only_a_wider_consent_purpose_gets_a_floor() {
        let policy = ProcessingPolicy {
            purposes: vec![Purpose {
                name: "offers".into(),
                basis: LegalBasis::Consent.into(),
                categories: vec!["a".into(), "b".into()],
                recipients: vec!["crm".into()],
                linking: true,
                ..Purpose::default()
            }],
            notices: vec![Notice {
                name: "chat".into(),
                version: 3,
                ..Notice::default()
            }],
            recipients: vec![Recipient {
                name: "crm".into(),
                ..Recipient::default()
            }],
            ..ProcessingPolicy::default()
        };
        let before = Settings {
            policy: Some(policy),
            ..Settings::default()
        };
        let floor = |change: fn(&mut ProcessingPolicy)| {
            let mut settings = before.clone();
            change(settings.policy.as_mut().unwrap());
            raise(&mut settings, &before);
            settings.consent_floors.first().map(|it| it.notices[0].version)
        };
        assert_eq!(floor(|it| it.purposes[0].description.push('x')), Some(4));
        assert_eq!(floor(|it| it.purposes[0].categories.push("c".into())), Some(4));
        assert_eq!(floor(|it| it.purposes[0].tracking = true), Some(4));
        assert_eq!(floor(|it| it.recipients[0].country = "US".into()), Some(4));
        assert_eq!(floor(|it| it.purposes[0].categories.reverse()), None);
        assert_eq!(floor(|it| it.purposes[0].recipients.clear()), None);
        assert_eq!(floor(|it| it.purposes[0].linking = false), None);
        assert_eq!(floor(|it| it.notices[0].text.push('x')), None);
    }
}
