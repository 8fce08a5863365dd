//! Checks what software can check of a tenant's duties under the GDPR. The checks are pure.

use std::collections::BTreeSet;

use eunoe_chat::ledger::flush::RETENTION_CLASS;
use eunoe_chat::wire::stored_time;
use eunoe_proto::accountability::{BreachRisk, DocumentKind as Kind, Finding, Severity, TransferBasis};
use eunoe_proto::policy::{Controller, Expiry, Purpose};
use eunoe_types::TimeMs;

use super::finding::Check;
use super::state::TenantState;
use crate::accountability::recipients::transfer::is_instrument;
use crate::accountability::wording::{count, date, list};

/// Days before its expiry from which a document gets a warning.
const RENEWAL_DAYS: u32 = 30;
const EDIT_POLICY: &str = "in the policy file, and run `eunoe policy apply FILE`.";

pub(super) fn without_policy() -> Vec<Finding> {
    let mut check = Check::new("policy", "Art. 5(1)(b), 6");
    check.fail(
        "The tenant has no processing policy, so no purpose is enforced and no read is recorded.",
        "Declare the controller and the purposes with `eunoe policy apply FILE`.",
    );
    check.or_passed("")
}

pub(super) fn run(state: &TenantState) -> Vec<Finding> {
    let checks = [
        policy,
        notices,
        retention,
        expiry,
        dpo,
        agreements,
        transfers,
        dpia,
        training,
        facilities,
        notifications,
        cases,
        breaches,
        readers,
    ];
    checks.iter().flat_map(|check| check(state)).collect()
}

/// Checks that a valid document is recorded. If only expired or revoked ones are, that is a failure.
fn require(
    check: &mut Check,
    state: &TenantState,
    kind: Kind,
    party: Option<&str>,
    what: &str,
    missing: Severity,
) {
    let same_kind = |other: Kind| other == kind || (is_instrument(kind) && is_instrument(other));
    let all = state
        .documents
        .iter()
        .filter(|it| same_kind(it.kind()) && party.is_none_or(|party| it.party == party));
    let ends = all
        .clone()
        .filter(|it| it.valid)
        .map(|it| it.expire_time.map_or(u64::MAX, |_| stored_time(it.expire_time).0));
    let fix = format!(
        "Record the current one with `eunoe document add FILE --kind {}{} --expires DATE`.",
        kind.as_str_name()
            .trim_start_matches("DOCUMENT_KIND_")
            .to_lowercase(),
        if party.is_some() { " --party NAME" } else { "" }
    );
    match ends.max().map(TimeMs) {
        Some(end) if end <= state.now.after_days(RENEWAL_DAYS) => {
            check.warn(format!("The {what} expires on {}.", date(end)), &fix)
        }
        Some(_) => {}
        None if all.count() > 0 => check.fail(
            format!("The {what} has expired, is revoked or is not yet in effect."),
            &fix,
        ),
        None => check.add(missing, format!("No {what} is recorded."), &fix),
    }
}

/// Lists the names of the purposes that match.
fn purposes(state: &TenantState, matches: impl Fn(&Purpose) -> bool) -> Option<String> {
    let names = state
        .policy
        .purposes
        .iter()
        .filter(|it| matches(it))
        .map(|it| &it.name);
    Some(list(names)).filter(|names| !names.is_empty())
}

fn policy(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("policy", "Art. 30(1)");
    if state.is_restore_unconfirmed {
        let fix = "Repeat the changes that the restore lost, and run `eunoe policy confirm-restore`.";
        check.fail("A restore is not confirmed, so all processing is refused.", fix);
    }
    if state
        .policy
        .controller
        .as_ref()
        .is_none_or(|it| it.address.trim().is_empty())
    {
        check.warn(
            "The controller has no postal address.",
            &format!("Set `address` {EDIT_POLICY}"),
        );
    }
    for key in state.policy.controller.iter().flat_map(Controller::placeholders) {
        check.warn(
            format!(
                "The controller's {key} is a placeholder, which people see in notices, exports and letters."
            ),
            &format!("Set `{key}` {EDIT_POLICY}"),
        );
    }
    if let Some(names) = purposes(state, |it| it.subject_categories.is_empty()) {
        let fix = format!("Set `subject_categories` {EDIT_POLICY}");
        check.warn(
            format!("These purposes declare no categories of data subjects: {names}."),
            &fix,
        );
    }
    check.or_passed(format!(
        "Version {} of the policy is in force.",
        state.policy.version
    ))
}

fn notices(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("notices", "Art. 13");
    if let Some(names) = purposes(state, |it| {
        state
            .policy
            .notices
            .iter()
            .all(|notice| !notice.purposes.contains(&it.name))
    }) {
        let fix = format!("Add them to a `[[notice]]` {EDIT_POLICY}");
        check.warn(format!("No privacy notice covers these purposes: {names}."), &fix);
    }
    check.or_passed("A privacy notice covers every purpose.")
}

fn retention(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("retention", "Art. 5(1)(e)");
    for rule in &state.retentions {
        if rule.version == 0 {
            let message = format!(
                "No retention period was chosen, so the default of {} days applies.",
                rule.message_days
            );
            check.warn(message, "Choose one with `eunoe retention put`.");
        } else if rule.closed_days.is_none() && rule.retention_class != RETENTION_CLASS {
            let message = format!(
                "The titles and participants of closed conversations in the class \"{}\" are kept without a time limit.",
                rule.retention_class
            );
            check.warn(message, "Set a period after closing with `eunoe retention put`.");
        }
    }
    check.or_passed("Every retention class has a chosen time limit.")
}

fn expiry(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("expiry", "Art. 5(1)(e)");
    let Expiry {
        idle_days,
        visitor_days,
        case_days,
    } = state.policy.expiry.unwrap_or_default();
    for (days, key, what) in [
        (
            idle_days,
            "idle_days",
            "The titles, participants, labels and fields of conversations that are never closed",
        ),
        (
            visitor_days,
            "visitor_days",
            "The consents, shown notices and automated decisions of visitors without a conversation",
        ),
        (case_days, "case_days", "Closed cases"),
    ] {
        if days == 0 {
            check.warn(
                format!("{what} are kept without a time limit."),
                &format!("Set `{key}` under `[expiry]` {EDIT_POLICY}"),
            );
        }
    }
    check.or_passed("Idle conversations, visitors without a conversation and closed cases expire.")
}

fn dpo(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("dpo", "Art. 37");
    if state
        .policy
        .controller
        .as_ref()
        .is_none_or(|it| it.dpo.trim().is_empty())
    {
        let fix = format!("If you must designate one, set `dpo` {EDIT_POLICY}");
        check.warn("The policy names no data protection officer.", &fix);
    } else {
        require(
            &mut check,
            state,
            Kind::Dpo,
            None,
            "designation of the data protection officer",
            Severity::Warning,
        );
    }
    check.or_passed("The data protection officer is named, and the designation is recorded.")
}

fn agreements(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("agreements", "Art. 28(3)");
    let processors = state
        .policy
        .recipients
        .iter()
        .filter(|it| it.processor)
        .map(|it| &it.name);
    // Revoking the last agreement with a party that is not a declared processor ends the relationship.
    let recorded = state
        .documents
        .iter()
        .filter(|it| it.kind() == Kind::Agreement && it.revoke_time.is_none());
    let parties: BTreeSet<&String> = processors.chain(recorded.map(|it| &it.party)).collect();
    for party in &parties {
        let what = format!("processor agreement with \"{party}\"");
        require(
            &mut check,
            state,
            Kind::Agreement,
            Some(party),
            &what,
            Severity::Failure,
        );
    }
    check.or_passed(match parties.len() {
        0 => "No processor is declared.".to_owned(),
        number => format!("A valid agreement is recorded for every processor ({number})."),
    })
}

fn transfers(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("transfers", "Art. 44 to 49");
    for recipient in &state.recipients {
        let what = format!(
            "transfer instrument for \"{}\" in {}",
            recipient.name, recipient.country
        );
        match recipient.transfer_basis() {
            TransferBasis::Covered | TransferBasis::Unspecified => {}
            TransferBasis::Instrument => require(
                &mut check,
                state,
                Kind::Scc,
                Some(&recipient.name),
                &what,
                Severity::Failure,
            ),
            TransferBasis::None => check.fail(
                format!("There is no valid {what}, so its updates are held back."),
                "Record one with `eunoe document add FILE --kind scc --party NAME --expires DATE`.",
            ),
        }
    }
    check.or_passed(
        "Every recipient is in the EEA or an adequate country, or has a valid transfer instrument.",
    )
}

fn dpia(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("dpia", "Art. 35");
    let is_risky =
        |it: &Purpose| it.automated_decisions || it.tracking || !it.special_category_ground.is_empty();
    let missing = purposes(state, is_risky).map_or(Severity::Warning, |_| Severity::Failure);
    require(
        &mut check,
        state,
        Kind::Dpia,
        None,
        "data protection impact assessment",
        missing,
    );
    // A new description of the purpose or of its people does not change the processing.
    let substance = |purpose: &Purpose| Purpose {
        description: String::new(),
        subject_categories: Vec::new(),
        ..purpose.clone()
    };
    let has_valid = state
        .documents
        .iter()
        .any(|it| it.kind() == Kind::Dpia && it.valid);
    let newer = purposes(state, |it| {
        state.assessed.iter().all(|old| substance(old) != substance(it))
    });
    if let Some(names) = newer.filter(|_| has_valid) {
        check.fail(
            format!("The impact assessment is older than these purposes, or than a change to them: {names}."),
            "Review the assessment, and record it with `eunoe document add FILE --kind dpia`.",
        );
    }
    check.or_passed("An impact assessment was recorded after the last change to each purpose.")
}

fn training(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("training", "Art. 32(4), 39(1)(b)");
    require(
        &mut check,
        state,
        Kind::Training,
        None,
        "record of staff training",
        Severity::Warning,
    );
    check.or_passed("A valid record of staff training exists.")
}

fn facilities(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("facilities", "Art. 32");
    for site in state.locations.iter().map(|it| &it.site).collect::<BTreeSet<_>>() {
        let what = format!("evidence of physical security for the site {site}");
        require(
            &mut check,
            state,
            Kind::Facility,
            Some(site),
            &what,
            Severity::Warning,
        );
    }
    check.or_passed("Evidence of physical security is recorded for every site.")
}

fn notifications(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("notifications", "Art. 19");
    for recipient in state.recipients.iter().filter(|it| it.oldest_time.is_some()) {
        let oldest = stored_time(recipient.oldest_time);
        if oldest.after_days(1) < state.now {
            check.warn(
                format!(
                    "\"{}\" has not acknowledged a notification of {}.",
                    recipient.name,
                    date(oldest)
                ),
                "Deliver them with `eunoe recipient relay`, or pass them on and run `eunoe recipient ack`.",
            );
        }
    }
    check.or_passed("No recipient has left a notification unacknowledged for more than a day.")
}

fn cases(state: &TenantState) -> Vec<Finding> {
    let mut cases = Check::new("cases", "Art. 12(3)");
    if state.totals.overdue_cases > 0 {
        let overdue = count(
            state.totals.overdue_cases,
            "request of a data subject is",
            "requests of data subjects are",
        );
        cases.fail(
            format!("{overdue} overdue."),
            "Find them with `eunoe case list`, answer them, and run `eunoe case close`.",
        );
    }
    let mut holds = Check::new("holds", "Art. 17(3)");
    if state.totals.holds_review_due > 0 {
        let due = count(state.totals.holds_review_due, "legal hold is", "legal holds are");
        holds.warn(
            format!("{due} due for review."),
            "Find them with `eunoe hold list`, and release or replace them.",
        );
    }
    if state.undecided_erasures > 0 {
        let waiting = count(
            state.undecided_erasures,
            "deferred erasure needs",
            "deferred erasures need",
        );
        holds.warn(
            format!("{waiting} your decision."),
            "Find them with `eunoe hold deferred`, and cancel them or request them again.",
        );
    }
    [
        cases.or_passed("No request of a data subject is overdue."),
        holds.or_passed("No legal hold is due for review."),
    ]
    .concat()
}

fn breaches(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("breaches", "Art. 33, 34");
    for breach in &state.breaches {
        let id = &breach.id;
        let due = date(stored_time(breach.due_time));
        if breach.awaits_notification {
            check.add(
                if breach.overdue { Severity::Failure } else { Severity::Warning },
                format!("The authority has not been notified of breach {id}. The deadline is {due}."),
                "Notify it and run `eunoe breach update ID --authority-notified`, or record that a risk is unlikely.",
            );
        }
        if breach.risk() == BreachRisk::High && breach.people_time.is_none() {
            check.warn(
                format!("Breach {id} has a high risk, and the people affected have not been informed."),
                "Inform them and run `eunoe breach update ID --people-notified`.",
            );
        }
    }
    check.or_passed("No breach is waiting for a notification.")
}

fn readers(state: &TenantState) -> Vec<Finding> {
    let mut check = Check::new("readers", "Art. 32(1)(b)");
    if state.unusual_readers > 0 {
        check.warn(
            "Within the last seven days, a reader read the data of far more people in one hour than usual.",
            "See who with `eunoe breach readers`. If it was not legitimate, run `eunoe breach open`.",
        );
    }
    check.or_passed("No reader has read unusually many people's data within the last seven days.")
}

#[cfg(test)]
mod tests {
    use eunoe_chat::wire::timestamp;
    use eunoe_proto::accountability::Document;
    use eunoe_proto::policy::Recipient;

    use super::*;

    fn severities(findings: &[Finding]) -> Vec<&str> {
        assert!(
            findings
                .iter()
                .all(|it| it.fix.is_empty() == (it.severity() == Severity::Ok))
        );
        findings.iter().map(|it| it.severity().as_str_name()).collect()
    }

    #[test]
    fn a_processor_needs_an_agreement_that_does_not_expire_soon() {
        let mut state = TenantState::default();
        state.policy.recipients.push(Recipient {
            name: "crm".into(),
            processor: true,
            ..Recipient::default()
        });
        assert_eq!(severities(&agreements(&state)), ["SEVERITY_FAILURE"]);
        for (days, valid, expected) in [
            (0, false, "SEVERITY_FAILURE"),
            (30, true, "SEVERITY_WARNING"),
            (31, true, "SEVERITY_OK"),
        ] {
            state.documents.push(Document {
                kind: Kind::Agreement.into(),
                party: "crm".into(),
                expire_time: Some(timestamp(TimeMs(0).after_days(days))),
                valid,
                ..Document::default()
            });
            assert_eq!(severities(&agreements(&state)), [expected]);
        }
    }

    #[test]
    fn an_assessment_covers_a_new_wording_but_no_new_category() {
        let mut state = TenantState::default();
        state.policy.purposes.push(Purpose {
            name: "support".into(),
            ..Purpose::default()
        });
        assert_eq!(severities(&dpia(&state)), ["SEVERITY_WARNING"]);
        state.policy.purposes[0].tracking = true;
        assert_eq!(severities(&dpia(&state)), ["SEVERITY_FAILURE"]);
        state.assessed.clone_from(&state.policy.purposes);
        state.documents.push(Document {
            kind: Kind::Dpia.into(),
            valid: true,
            ..Document::default()
        });
        state.policy.purposes[0].description = "Reworded".into();
        assert_eq!(severities(&dpia(&state)), ["SEVERITY_OK"]);
        state.policy.purposes[0].categories.push("health".into());
        assert_eq!(severities(&dpia(&state)), ["SEVERITY_FAILURE"]);
    }
}
