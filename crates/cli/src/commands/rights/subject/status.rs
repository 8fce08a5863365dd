//! `eunoe subject show|restrict|lift|link`, which all print the person's status.

use std::time::Duration;

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_text, insert_time, object, short, spelling, time_text};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{output, reference};
use eunoe_client::types::{
    DescribeSubjectRequest, GetSubjectRequest, LiftRestrictionRequest, LinkSubjectRequest,
    RestrictSubjectRequest, Restriction, RestrictionGround, SubjectStatus,
};
use serde_json::{Map, Value};

use super::args::{Ground, RestrictArgs};
use crate::commands::rights::client_for;
use crate::commands::rights::show::{case_text, decision_json, decision_text};

/// How long `subject show` waits for the holds and cases.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints the status, with the holds and open cases if the cluster and the credential can name them.
pub(super) async fn show(global: &Global, subject: String) -> Result<(), Failure> {
    let client = client_for(global, &subject).await?;
    let request = GetSubjectRequest {
        subject: subject.clone(),
        ..Default::default()
    };
    let status = client.get_subject(request).await?.status.unwrap_or_default();
    let mut json = status_json(&status);
    let mut text = status_text(&status);
    // The status needs only the control group, so it is printed in any case.
    let describe = client.describe_subject(DescribeSubjectRequest {
        subject,
        ..Default::default()
    });
    match tokio::time::timeout(DESCRIBE_TIMEOUT, Box::pin(describe)).await {
        Ok(Ok(person)) if person.stored.is_none() => {}
        Ok(Ok(person)) => {
            let open = Vec::from_iter(person.cases.iter().filter(|case| case.close_time.is_none()));
            json.insert("held".to_owned(), person.held.into());
            json.insert(
                "open_cases".to_owned(),
                open.iter().map(|case| case.id.clone()).collect(),
            );
            text.extend(
                person
                    .held
                    .then_some("\nunder a legal hold; see `eunoe hold list`"),
            );
            text.extend(
                open.iter()
                    .map(|case| format!("\nopen case: {}", case_text(case))),
            );
        }
        Ok(Err(_)) | Err(_) => text.push_str("\nholds and cases: unknown"),
    }
    output::result(global.output, &json.into(), || text)
}

/// Restricts processing.
pub(super) async fn restrict(global: &Global, arguments: RestrictArgs) -> Result<(), Failure> {
    let client = client_for(global, &arguments.subject).await?;
    let ground = match arguments.ground {
        None => RestrictionGround::Unspecified,
        Some(Ground::Accuracy) => RestrictionGround::Accuracy,
        Some(Ground::Unlawful) => RestrictionGround::Unlawful,
        Some(Ground::LegalClaims) => RestrictionGround::LegalClaims,
        Some(Ground::Objection) => RestrictionGround::Objection,
    };
    let request = RestrictSubjectRequest {
        subject: arguments.subject,
        ground: ground.into(),
        case_id: arguments.case.unwrap_or_default(),
        ..Default::default()
    };
    print(global, client.restrict_subject(request).await?.status)
}

/// Lifts a restriction.
pub(super) async fn lift(global: &Global, subject: String, informed: bool) -> Result<(), Failure> {
    if !informed {
        return Err(Failure::usage(
            "--informed is missing: inform the person before lifting a restriction (GDPR Art. 18(3))",
        ));
    }
    let client = client_for(global, &subject).await?;
    let request = LiftRestrictionRequest {
        subject,
        informed,
        ..Default::default()
    };
    print(global, client.lift_restriction(request).await?.status)
}

/// Links a visitor to a person.
pub(super) async fn link(global: &Global, visitor: String, person: String) -> Result<(), Failure> {
    reference::warn(global.output, [("visitor", &visitor), ("person", &person)]);
    let client = tenant_client(global).await?;
    let request = LinkSubjectRequest {
        visitor,
        person,
        ..Default::default()
    };
    print(global, client.link_subject(request).await?.status)
}

fn print(global: &Global, status: Option<SubjectStatus>) -> Result<(), Failure> {
    let status = status.unwrap_or_default();
    output::result(global.output, &status_json(&status).into(), || {
        status_text(&status)
    })
}

fn ground(restriction: &Restriction) -> Option<&'static str> {
    let ground = restriction.ground();
    (ground != RestrictionGround::Unspecified).then(|| short(ground.as_str_name(), "RESTRICTION_GROUND_"))
}

fn status_json(status: &SubjectStatus) -> Map<String, Value> {
    // A deferred erasure restricts processing too.
    let is_restricted = status.restriction.is_some() || status.erasure_deferred;
    let mut json = object([
        (
            "decisions",
            Value::from_iter(status.decisions.iter().map(decision_json)),
        ),
        ("restricted", is_restricted.into()),
        ("erasure_deferred", status.erasure_deferred.into()),
        ("erasure_pending", status.erasure_pending.into()),
        ("linked", status.linked.into()),
        ("linked_visitors", status.linked_visitors.into()),
        ("backed_up", status.backed_up.into()),
    ]);
    if let Some(restriction) = &status.restriction {
        insert_text(
            &mut json,
            "restriction_ground",
            ground(restriction).unwrap_or_default(),
        );
        insert_time(&mut json, "restricted_at_ms", restriction.time.as_ref());
    }
    insert_text(&mut json, "review_case", &status.review_case_id);
    json
}

fn status_text(status: &SubjectStatus) -> String {
    let mut lines = Vec::new();
    if let Some(restriction) = &status.restriction {
        let ground = ground(restriction).map(|ground| format!(" ({})", spelling(ground)));
        let since = time_text(restriction.time.as_ref());
        lines.push(format!("restricted since {since}{}", ground.unwrap_or_default()));
    }
    if status.erasure_deferred {
        lines.push("restricted until the legal holds are released, and then erased".to_owned());
    }
    if lines.is_empty() {
        lines.push("not restricted".to_owned());
    }
    if status.erasure_pending {
        lines.push("an erasure is deferred; see `eunoe hold deferred`".to_owned());
    }
    lines.extend(status.decisions.iter().map(decision_text));
    if !status.review_case_id.is_empty() {
        lines.push(format!("open review: case {}", status.review_case_id));
    }
    if status.linked {
        lines.push("linked to a known person".to_owned());
    }
    if status.linked_visitors > 0 {
        lines.push(format!("linked visitors: {}", status.linked_visitors));
    }
    let backed_up = if status.backed_up { "yes" } else { "not yet" };
    lines.push(format!("in a backup: {backed_up}"));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deferred_erasure_is_shown_as_a_restriction() {
        let mut status = SubjectStatus::default();
        assert_eq!(status_text(&status), "not restricted\nin a backup: not yet");
        assert_eq!(status_json(&status)["restricted"], false);
        status.erasure_deferred = true;
        assert!(status_text(&status).starts_with("restricted until the legal holds are released"));
        assert_eq!(status_json(&status)["restricted"], true);
    }
}
