//! Whether a conversation has ended, because a moment came at which none of its purposes was left for its person.
//! A consent that was never given counts as ended, provided that another purpose really has.

use eunoe_cluster::groups::Groups;
use eunoe_proto::record::Status;
use eunoe_proto::rights::PurposeState;
use eunoe_types::{ConversationId, Fault, TimeMs};

use super::permit::{self, Rules};
use crate::wire::stored_time;

/// The moment at which the last of some purposes ended.
#[derive(Debug, PartialEq, Eq)]
struct LastEnd {
    time: TimeMs,
    /// The size of the transparency log at that time.
    log_size: u64,
    /// Whether one of the purposes has started since.
    has_restarted: bool,
}

fn last_end(rules: &Rules, status: &Status, purposes: &[String]) -> Option<LastEnd> {
    let entries = purposes
        .iter()
        .filter_map(|name| permit::entry(Some(status), name));
    let ends = entries.filter_map(|entry| match entry.ended_ms {
        // An earlier release stored only the last decision.
        0 => entry
            .decision
            .as_ref()
            .filter(|it| permit::ends(it.state()))
            .map(|it| (stored_time(it.time), 0)),
        ms => Some((TimeMs(ms), entry.ended_log_size)),
    });
    let (time, log_size) = ends.max()?;
    let mut has_restarted = false;
    for name in purposes {
        let entry = permit::entry(Some(status), name);
        let state = entry.map_or(PurposeState::Unspecified, permit::state);
        let needs_consent = rules
            .purpose(name)
            .or(rules.removed_purpose(name))
            .is_some_and(permit::is_based_on_consent);
        if permit::ends(state) || (needs_consent && state == PurposeState::Unspecified) {
            continue;
        }
        entry.filter(|entry| entry.started_ms > time.0)?;
        has_restarted = true;
    }
    Some(LastEnd {
        time,
        log_size,
        has_restarted,
    })
}

/// How a conversation was created.
pub struct Opening<'a> {
    /// The conversation.
    pub id: ConversationId,
    /// The purposes that it lists.
    pub purposes: &'a [String],
    /// When it was opened.
    pub time: TimeMs,
    /// Whether its first participant is a visitor.
    pub is_by_visitor: bool,
}

/// Returns whether a conversation has ended for the person whom it is about.
pub fn has_ended(
    groups: &Groups,
    rules: &Rules,
    status: &Status,
    opening: &Opening<'_>,
) -> Result<bool, Fault> {
    let Some(end) = last_end(rules, status, opening.purposes) else {
        return Ok(false);
    };

    // A newer conversation belongs to a new start of a purpose.
    if opening.time > end.time {
        return Ok(false);
    }
    // After a new start, an import may state an early time, and the person may join an older conversation of staff.
    Ok(!end.has_restarted
        || (opening.is_by_visitor
            && groups
                .key_state(&opening.id.kid())?
                .is_some_and(|key| key.created_leaf < end.log_size)))
}

#[cfg(test)]
mod tests {
    use eunoe_proto::policy::{LegalBasis, Purpose};
    use eunoe_proto::record::PurposeStatus;
    use eunoe_proto::rights::PurposeDecision;
    use eunoe_proto::rights::PurposeState::{Active, Completed, Consented, Objected, Withdrawn};

    use super::*;

    #[test]
    fn purposes_have_ended_if_none_was_left_at_the_last_end() {
        let mut rules = Rules::default();
        rules.settings.removed_purposes.push(Purpose {
            name: "offers".into(),
            basis: LegalBasis::Consent.into(),
            ..Purpose::default()
        });
        let entry = |purpose: &str, (state, ended_ms, started_ms): (PurposeState, u64, u64)| PurposeStatus {
            decision: Some(PurposeDecision {
                purpose: purpose.into(),
                state: state.into(),
                ..PurposeDecision::default()
            }),
            ended_ms,
            started_ms,
            ..PurposeStatus::default()
        };
        for (support, offers, expected) in [
            (None, None, None),
            (None, Some((Withdrawn, 5, 1)), None),
            (Some((Objected, 0, 0)), None, None),
            (Some((Completed, 5, 0)), None, Some((5, false))),
            (Some((Completed, 5, 0)), Some((Consented, 0, 4)), None),
            (Some((Completed, 5, 0)), Some((Consented, 0, 6)), Some((5, true))),
            (Some((Completed, 5, 0)), Some((Withdrawn, 7, 4)), Some((7, false))),
            (Some((Active, 5, 6)), Some((Withdrawn, 7, 4)), None),
            (Some((Active, 5, 8)), Some((Withdrawn, 7, 4)), Some((7, true))),
        ] {
            let purposes = support
                .map(|it| entry("support", it))
                .into_iter()
                .chain(offers.map(|it| entry("offers", it)))
                .collect();
            let end = last_end(
                &rules,
                &Status {
                    purposes,
                    ..Status::default()
                },
                &["support".into(), "offers".into()],
            );
            assert_eq!(end.map(|it| (it.time.0, it.has_restarted)), expected);
        }
    }
}
