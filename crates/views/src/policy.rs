//! Formats a policy as JSON, and as TOML that can be applied again.

use eunoe_cli_common::json::{insert_text, insert_time, object, short, spelling, time_text};
use eunoe_cli_common::output::{json_line, printable};
use eunoe_client::types::{
    Controller, GetProcessingPolicyResponse, Notice, ProcessingPolicy, Purpose, Recipient, ReferenceRule,
    TokenWrites,
};
use serde_json::{Map, Value};

/// The keys of a table with their values, in the order in which a file has them.
type Fields = Vec<(&'static str, Value)>;

/// Returns the name of a purpose's legal basis, such as `PUBLIC_TASK`.
pub fn basis(purpose: &Purpose) -> &'static str {
    short(purpose.basis().as_str_name(), "LEGAL_BASIS_")
}

/// `EXACT`, `CANONICAL` or `CASE_FOLDED`.
pub fn reference_rule(rule: ReferenceRule) -> &'static str {
    short(rule.as_str_name(), "REFERENCE_RULE_")
}

/// Returns the fields of the controller.
pub fn controller_fields(controller: &Controller) -> Fields {
    vec![
        ("name", controller.name.clone().into()),
        ("address", controller.address.clone().into()),
        ("contact", controller.contact.clone().into()),
        ("dpo", controller.dpo.clone().into()),
        ("authority", controller.authority.clone().into()),
    ]
}

fn purpose_fields(purpose: &Purpose, basis: &str) -> Fields {
    vec![
        ("name", purpose.name.clone().into()),
        ("description", purpose.description.clone().into()),
        ("basis", basis.into()),
        ("categories", purpose.categories.clone().into()),
        ("subject_categories", purpose.subject_categories.clone().into()),
        ("attributes", purpose.attributes.clone().into()),
        ("identifying", purpose.identifying.clone().into()),
        ("recipients", purpose.recipients.clone().into()),
        (
            "special_category_ground",
            purpose.special_category_ground.clone().into(),
        ),
        ("marketing", purpose.marketing.into()),
        ("tracking", purpose.tracking.into()),
        ("linking", purpose.linking.into()),
        ("automated_decisions", purpose.automated_decisions.into()),
        ("restriction_exception", purpose.restriction_exception.into()),
        ("retention_class", purpose.retention_class.clone().into()),
        ("masking", purpose.masking.into()),
    ]
}

fn notice_fields(notice: &Notice) -> Fields {
    vec![
        ("name", notice.name.clone().into()),
        ("language", notice.language.clone().into()),
        ("purposes", notice.purposes.clone().into()),
        ("text", notice.text.clone().into()),
    ]
}

/// Returns the fields of a recipient.
pub fn recipient_fields(recipient: &Recipient) -> Fields {
    vec![
        ("name", recipient.name.clone().into()),
        ("description", recipient.description.clone().into()),
        ("country", recipient.country.clone().into()),
        ("processor", recipient.processor.into()),
    ]
}

/// Returns the periods that are set.
fn expiry_fields(policy: &ProcessingPolicy) -> Fields {
    let expiry = policy.expiry.unwrap_or_default();
    let periods = [
        ("idle_days", expiry.idle_days),
        ("visitor_days", expiry.visitor_days),
        ("case_days", expiry.case_days),
    ];
    periods
        .into_iter()
        .filter(|(_, days)| *days > 0)
        .map(|(key, days)| (key, days.into()))
        .collect()
}

/// Returns the purposes, and the limits and options that are set.
fn token_fields(tokens: &TokenWrites) -> Fields {
    let limits = [
        ("writes_per_minute", tokens.writes_per_minute),
        ("conversations_per_day", tokens.conversations_per_day),
        ("megabytes_per_day", tokens.megabytes_per_day),
    ];
    let limits = limits
        .into_iter()
        .filter(|(_, limit)| *limit > 0)
        .map(|(key, limit)| (key, limit.into()));
    [("purposes", tokens.purposes.clone().into())]
        .into_iter()
        .chain(limits)
        .chain(tokens.own_changes.then(|| ("own_changes", true.into())))
        .collect()
}

/// Formats a purpose as JSON.
pub fn purpose_json(purpose: &Purpose) -> Map<String, Value> {
    object(purpose_fields(purpose, basis(purpose)))
}

/// Formats a notice as JSON.
pub fn notice_json(notice: &Notice) -> Map<String, Value> {
    let mut json = object(notice_fields(notice));
    json.insert("version".to_owned(), notice.version.into());
    json
}

/// Formats a version of the policy as JSON, with the names of its purposes and the versions of its notices.
pub fn summary_json(policy: &ProcessingPolicy) -> Map<String, Value> {
    let purposes = policy.purposes.iter().map(|purpose| purpose.name.as_str());
    let notices = policy.notices.iter();
    let notices = notices.map(|notice| (notice.name.as_str(), Value::from(notice.version)));
    let mut json = object([
        ("version", policy.version.into()),
        ("purposes", Value::from_iter(purposes)),
        ("notices", object(notices).into()),
    ]);
    insert_time(&mut json, "put_at_ms", policy.put_time.as_ref());
    json.extend(
        policy
            .expiry
            .map(|_| ("expiry".to_owned(), object(expiry_fields(policy)).into())),
    );
    insert_text(&mut json, "keep_consents_reason", &policy.keep_consents_reason);
    json
}

/// Formats a version of the policy as one line of text.
pub fn summary_text(policy: &ProcessingPolicy) -> String {
    let purposes = Vec::from_iter(policy.purposes.iter().map(|purpose| purpose.name.as_str()));
    let time = time_text(policy.put_time.as_ref());
    let mut line = format!(
        "version {}  {time}  purposes {}",
        policy.version,
        purposes.join(", ")
    );
    for notice in &policy.notices {
        line.push_str(&format!("  notice {} version {}", notice.name, notice.version));
    }
    for (key, days) in expiry_fields(policy) {
        line.push_str(&format!("  {key} {days}"));
    }
    if !policy.keep_consents_reason.is_empty() {
        line.push_str(&format!("  consents kept: {}", policy.keep_consents_reason));
    }
    printable(&line)
}

/// Formats the policy and the tenant's related settings as JSON. Without a policy, the version is 0.
pub fn stored_json(stored: &GetProcessingPolicyResponse) -> Map<String, Value> {
    let policy = stored.policy.clone().unwrap_or_default();
    let recipients = policy.recipients.iter().map(recipient_fields).map(object);
    let mut json = object([
        ("version", policy.version.into()),
        (
            "purposes",
            Value::from_iter(policy.purposes.iter().map(purpose_json)),
        ),
        (
            "notices",
            Value::from_iter(policy.notices.iter().map(notice_json)),
        ),
        ("recipients", Value::from_iter(recipients)),
        ("references", reference_rule(stored.reference_rule()).into()),
    ]);
    if let Some(controller) = &policy.controller {
        json.insert(
            "controller".to_owned(),
            object(controller_fields(controller)).into(),
        );
    }
    insert_time(&mut json, "put_at_ms", policy.put_time.as_ref());
    json.extend(
        policy
            .expiry
            .map(|_| ("expiry".to_owned(), object(expiry_fields(&policy)).into())),
    );
    insert_text(&mut json, "keep_consents_reason", &policy.keep_consents_reason);
    json.extend(
        policy
            .tokens
            .iter()
            .map(|tokens| ("tokens".to_owned(), object(token_fields(tokens)).into())),
    );
    insert_time(
        &mut json,
        "unconfirmed_since_ms",
        stored.unconfirmed_since.as_ref(),
    );
    json
}

/// Formats the policy as a file. What the cluster sets appears in comments.
pub fn stored_toml(stored: &GetProcessingPolicyResponse) -> String {
    let mut lines = vec![match &stored.policy {
        Some(policy) => {
            let time = time_text(policy.put_time.as_ref());
            format!("# Version {}, applied {time}.", policy.version)
        }
        None => "# The tenant has no policy.".to_owned(),
    }];
    let rule = spelling(reference_rule(stored.reference_rule()));
    lines.push(format!("# Comparison of subject references: {rule}."));
    if let Some(since) = &stored.unconfirmed_since {
        lines.push(format!(
            "# A restore or the recovery of a group is unconfirmed. After a restore, repeat the withdrawals, restrictions and holds since {since},"
        ));
        lines.push("# then run `eunoe policy confirm-restore`.".to_owned());
    }
    let policy = stored.policy.clone().unwrap_or_default();
    if let Some(controller) = &policy.controller {
        push_table(&mut lines, "[controller]", controller_fields(controller));
    }
    for purpose in &policy.purposes {
        push_table(
            &mut lines,
            "[[purpose]]",
            purpose_fields(purpose, &spelling(basis(purpose))),
        );
    }
    for notice in &policy.notices {
        let header = format!("[[notice]] # Version {}.", notice.version);
        push_table(&mut lines, &header, notice_fields(notice));
    }
    for recipient in &policy.recipients {
        push_table(&mut lines, "[[recipient]]", recipient_fields(recipient));
    }
    if policy.expiry.is_some() {
        push_table(&mut lines, "[expiry]", expiry_fields(&policy));
    }
    if let Some(tokens) = &policy.tokens {
        push_table(&mut lines, "[tokens]", token_fields(tokens));
    }
    lines.join("\n")
}

/// Appends a table without its empty values.
fn push_table(lines: &mut Vec<String>, header: &str, fields: Fields) {
    lines.push(format!("\n{header}"));
    for (key, value) in fields {
        // JSON's strings, booleans and arrays are valid TOML, and this form is safe for a terminal.
        let value = json_line(&value);
        if !matches!(value.as_str(), "\"\"" | "[]" | "false") {
            lines.push(format!("{key} = {value}"));
        }
    }
}
