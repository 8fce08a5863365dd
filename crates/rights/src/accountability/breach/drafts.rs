//! Drafts the notification to the authority (GDPR Art. 33(3)) and the communication to the people affected
//! (Art. 34(2)). Whatever only the controller can know is left in square brackets.

use eunoe_chat::wire::stored_time;
use eunoe_proto::accountability::{Breach, BreachChanges, BreachReport, BreachRisk, BreachScope};
use eunoe_proto::policy::Controller;

use crate::accountability::wording::{count, date, list};

/// Returns a text, or a placeholder if it is blank.
fn or_ask(text: &str, what: &str) -> String {
    match text.trim() {
        "" => format!("[{what}]"),
        text => text.to_owned(),
    }
}

/// States what was compromised.
pub(super) fn summary(breach: &Breach) -> String {
    let reader = breach.reader.clone().unwrap_or_default();
    match breach.scope() {
        BreachScope::Reader => format!(
            "The credentials of one user of the chat system (pseudonym {}) were compromised or misused.",
            reader.pseudonym
        ),
        BreachScope::Role => format!(
            "Credentials of the chat system with the role \"{}\" were compromised or misused.",
            reader.role
        ),
        BreachScope::Recipient => format!(
            "The recipient \"{}\", to which personal data was disclosed, was compromised.",
            breach.recipient
        ),
        BreachScope::Node => format!(
            "A server of the chat system (node {}) was compromised while it had the encryption keys.",
            breach.node_id
        ),
        BreachScope::Storage | BreachScope::Unspecified => {
            "A disk or backup of the chat system was compromised. Its content is encrypted.".to_owned()
        }
    }
}

fn period(breach: &Breach) -> String {
    let since = date(stored_time(breach.since_time));
    match breach.until_time {
        Some(_) => format!("from {since} to {}", date(stored_time(breach.until_time))),
        None => format!("from {since} to [end of the breach, or that it continues]"),
    }
}

fn contact(controller: &Controller) -> String {
    let first = [&controller.dpo, &controller.contact]
        .into_iter()
        .find(|it| !it.trim().is_empty());
    or_ask(
        first.map_or("", String::as_str),
        "name and contact details of the data protection officer",
    )
}

/// States the loss of integrity and availability.
fn changes(found: BreachChanges) -> String {
    let of_people = [
        (found.edited, "messages edited"),
        (found.redacted, "messages redacted"),
        (found.conversation_erased, "conversations erased"),
        (found.conversation_changed, "details of conversations changed"),
        (found.attributes_changed, "attributes changed"),
        (found.status_changed, "consents, restrictions or links changed"),
        (found.purpose_ended, "data of a purpose removed"),
    ];
    let of_people = of_people.map(|(number, what)| {
        (
            number,
            format!("{what} for {}", count(number, "person", "people")),
        )
    });
    let requests = [
        (
            found.subject_erasures,
            "a person, who is not in the numbers above while erased",
        ),
        (found.tenant_erasures, "all data"),
    ];
    let requests = requests.map(|(number, what)| {
        (
            number,
            format!("{} to erase {what}", count(number, "request", "requests")),
        )
    });
    let all = of_people.into_iter().chain(requests);
    let parts: Vec<String> = all
        .filter(|(number, _)| *number > 0)
        .map(|(_, part)| part)
        .collect();
    let text = match (parts.is_empty(), found.covers_period) {
        (true, true) => "none recorded".to_owned(),
        (true, false) => "[unknown: none is recorded, but the record may not cover the period]".to_owned(),
        (false, true) => parts.join("; "),
        (false, false) => format!("{}; there may be more", parts.join("; ")),
    };
    format!("Alteration or destruction of data: {text}.\n")
}

/// Whether the scope has a request to erase a person or the tenant.
fn has_erasures(report: &BreachReport) -> bool {
    report
        .changes
        .is_some_and(|found| found.subject_erasures > 0 || found.tenant_erasures > 0)
}

fn categories(report: &BreachReport, breach: &Breach) -> (String, String) {
    if report.subjects == 0 && !has_erasures(report) {
        let none = match breach.scope() == BreachScope::Storage {
            true => "none in readable form",
            false => "none found",
        };
        return (none.to_owned(), none.to_owned());
    }
    let special = if report.special_categories {
        ", including special categories (Art. 9)"
    } else {
        ""
    };
    (
        or_ask(&list(&report.subject_categories), "categories of people"),
        or_ask(&list(&report.data_categories), "categories of data") + special,
    )
}

pub(super) fn for_authority(report: &BreachReport, breach: &Breach) -> String {
    let controller = report.controller.clone().unwrap_or_default();
    let (people, data) = categories(report, breach);
    let is_late = stored_time(breach.authority_time.or(report.time)) > stored_time(breach.due_time);
    let delay = is_late.then(|| {
        let reason = or_ask(
            &breach.delay_reason,
            "why this notification is later than 72 hours",
        );
        format!("Reasons for the delay (Art. 33(1))\n{reason}")
    });
    let communication = match (breach.people_time, breach.risk()) {
        (Some(_), _) => format!("They were informed on {}.", date(stored_time(breach.people_time))),
        (None, BreachRisk::High) => "[when and how they will be informed]".to_owned(),
        (None, _) => "[whether they will be informed, and why]".to_owned(),
    };
    let sections = [
        format!(
            "To: {}\nFrom: {}, {}\nSubject: Notification of a personal data breach (Art. 33 GDPR), reference {}",
            or_ask(&controller.authority, "supervisory authority"),
            or_ask(&controller.name, "controller"),
            or_ask(&controller.address, "address"),
            breach.id
        ),
        format!(
            "1. Nature of the breach\n{} {}\nThe breach lasted {}. We became aware of it on {}.",
            report.summary,
            or_ask(&breach.description, "what happened, and how it was discovered"),
            period(breach),
            date(stored_time(breach.aware_time))
        ),
        format!(
            "2. People and data concerned\nApproximate number: {}{} and {}.\nCategories of people: {people}.\n\
             Categories of data: {data}.\n{}{}",
            if report.gaps.is_empty() { "" } else { "at least " },
            count(report.subjects, "person", "people"),
            count(report.records, "record", "records"),
            report.changes.map(changes).unwrap_or_default(),
            report.limitations.join(" ")
        ),
        format!("3. Contact point\n{}", contact(&controller)),
        format!(
            "4. Likely consequences\n{}",
            or_ask(
                &breach.consequences,
                "likely consequences for the people concerned"
            )
        ),
        format!(
            "5. Measures taken or proposed\n{}",
            or_ask(
                &breach.measures,
                "measures to address the breach and to mitigate its effects"
            )
        ),
        format!("6. Communication to the people concerned (Art. 34)\n{communication}"),
    ];
    sections.into_iter().chain(delay).collect::<Vec<_>>().join("\n\n")
}

/// Leaves out the DPO's description, which is written for the authority.
pub(super) fn for_people(report: &BreachReport, breach: &Breach) -> String {
    let controller = report.controller.clone().unwrap_or_default();
    let name = or_ask(&controller.name, "controller");
    let is_changed = has_erasures(report) || report.changes.is_some_and(|found| found.subjects > 0);
    let is_unchanged = !is_changed && report.changes.is_some_and(|found| found.covers_period);
    let what = match breach.scope() {
        BreachScope::Reader | BreachScope::Role if is_unchanged => {
            "Someone without authorisation may have read data about you in our chat system"
        }
        BreachScope::Reader | BreachScope::Role => {
            "Someone without authorisation may have read, changed or deleted data about you in our chat system"
        }
        BreachScope::Recipient if is_changed => {
            "An organisation to which we passed data about you had a security incident, in which data about you \
             in our chat system may also have been changed,"
        }
        BreachScope::Recipient => "An organisation to which we passed data about you had a security incident",
        BreachScope::Node => "Someone without authorisation had access to a server of our chat system",
        BreachScope::Storage | BreachScope::Unspecified => {
            "Someone without authorisation had access to encrypted data from our chat system"
        }
    };
    let sections = [
        format!("Subject: A security incident at {name} affects your data"),
        format!("What happened\n{what} {}.", period(breach)),
        format!(
            "Which data is affected\nIt may include: {}.",
            categories(report, breach).1
        ),
        format!(
            "What this may mean for you\n{}",
            or_ask(&breach.consequences, "likely consequences, in plain language")
        ),
        format!(
            "What we are doing\n{}",
            or_ask(&breach.measures, "measures taken or proposed")
        ),
        "What you can do\n[steps that people can take to protect themselves]".to_owned(),
        format!(
            "Questions\nContact {}. You can also complain to {}.",
            contact(&controller),
            or_ask(&controller.authority, "supervisory authority")
        ),
        name,
    ];
    sections.join("\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the drafts for the authority and for people.
    fn drafts(covers_period: bool, redacted: u64, subject_erasures: u64) -> (String, String) {
        let breach = Breach {
            scope: BreachScope::Role.into(),
            ..Breach::default()
        };
        let report = BreachReport {
            subjects: redacted,
            data_categories: vec!["messages".into()],
            changes: Some(BreachChanges {
                covers_period,
                subjects: redacted,
                redacted,
                subject_erasures,
                ..BreachChanges::default()
            }),
            ..BreachReport::default()
        };
        (for_authority(&report, &breach), for_people(&report, &breach))
    }

    #[test]
    fn the_drafts_deny_changes_only_if_the_ledger_covers_the_period() {
        let (authority, people) = drafts(true, 0, 0);
        assert!(authority.contains("destruction of data: none recorded."));
        assert!(people.contains("may have read data"));
        let (authority, people) = drafts(false, 0, 0);
        assert!(authority.contains("destruction of data: [unknown"));
        assert!(people.contains("read, changed or deleted"));
        assert!(
            drafts(false, 2, 0)
                .0
                .contains(": messages redacted for 2 people; there may be more.")
        );
    }

    #[test]
    fn erased_people_are_affected_although_only_requests_are_counted() {
        let (authority, people) = drafts(true, 0, 3);
        assert!(authority.contains("3 requests to erase a person"));
        assert!(people.contains("read, changed or deleted") && people.contains("It may include: messages."));
    }
}
