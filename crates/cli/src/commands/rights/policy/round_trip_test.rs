//! What `eunoe policy show` prints, `eunoe policy apply` reads.

use eunoe_cli_common::output::printable_lines;
use eunoe_client::types::{
    Controller, Expiry, GetProcessingPolicyResponse, LegalBasis, Notice, ProcessingPolicy, Purpose,
    Recipient, ReferenceRule, Timestamp, TokenWrites,
};
use eunoe_views::policy::stored_toml;

use super::file::parse;

#[test]
fn a_printed_policy_parses_to_the_same_policy() {
    let text = || "a \"b\" \\ c\r\n\t\u{7f}\u{202e}\u{feff}\u{1f600} '''".to_owned();
    let policy = ProcessingPolicy {
        controller: Some(Controller {
            name: text(),
            address: text(),
            contact: text(),
            dpo: text(),
            authority: text(),
        }),
        purposes: vec![Purpose {
            name: "claims".to_owned(),
            description: text(),
            basis: LegalBasis::LegalObligation.into(),
            categories: vec![text(), "messages".to_owned()],
            subject_categories: vec![text()],
            attributes: vec!["ip".to_owned()],
            recipients: vec!["crm".to_owned()],
            special_category_ground: "f".to_owned(),
            marketing: true,
            tracking: true,
            linking: true,
            automated_decisions: true,
            restriction_exception: true,
            retention_class: "long".to_owned(),
            masking: true,
            identifying: vec!["ip".to_owned()],
        }],
        notices: vec![Notice {
            name: "chat".to_owned(),
            language: "en".to_owned(),
            purposes: vec!["claims".to_owned()],
            text: text(),
            version: 0,
        }],
        recipients: vec![Recipient {
            name: "crm".to_owned(),
            description: text(),
            country: "IE".to_owned(),
            processor: true,
        }],
        expiry: Some(Expiry {
            idle_days: 7,
            visitor_days: 0,
            case_days: 1_095,
        }),
        tokens: Some(TokenWrites {
            purposes: vec!["claims".to_owned()],
            writes_per_minute: 5,
            conversations_per_day: 0,
            megabytes_per_day: 7,
            own_changes: true,
        }),
        ..Default::default()
    };
    let stored = GetProcessingPolicyResponse {
        policy: Some(policy.clone()),
        reference_rule: ReferenceRule::Exact.into(),
        unconfirmed_since: Some(Timestamp { seconds: 1, nanos: 0 }),
        lost_rectifications: Vec::new(),
    };
    let printed = printable_lines(&stored_toml(&stored));
    assert!(parse(&printed).unwrap() == policy, "{printed}");
    assert!(printed.contains("holds since 1970-01-01T00:00:01Z"), "{printed}");
}
