//! Validates a processing policy. An error names the field and never quotes it.

use std::collections::BTreeSet;

use eunoe_chat::wire::{bounded, required, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::placement::Country;
use eunoe_proto::policy::{
    Controller, Expiry, LegalBasis, Notice, ProcessingPolicy, Purpose, Recipient, TokenWrites,
};
use eunoe_types::{limits, reference};
use prost::Message as _;

/// Maximum encoded bytes of a policy.
const POLICY_BYTES_MAX: usize = 256 * 1024;
/// Maximum purposes, notices or recipients.
const ITEMS_MAX: usize = 64;
/// Maximum categories or attributes of a purpose.
const LIST_MAX: usize = 32;
/// Maximum bytes of a description or a field of the controller.
const LINE_BYTES_MAX: usize = 1_024;
/// Maximum bytes of a notice's text.
const NOTICE_BYTES_MAX: usize = 32 * 1024;

/// Maximum of each limit for people with tokens.
const TOKEN_LIMIT_MAX: u32 = 100_000;

/// Checks a policy on its own. The fields of errors are relative to it.
pub(super) fn validate(policy: &ProcessingPolicy) -> ApiResult<()> {
    let given = policy.controller.as_ref();
    let given = given.ok_or_else(|| ApiError::invalid("controller", "must be set"))?;
    controller(given).map_err(|error| error.within("controller"))?;
    count("purposes", policy.purposes.len(), 1, ITEMS_MAX)?;
    count("notices", policy.notices.len(), 0, ITEMS_MAX)?;
    count("recipients", policy.recipients.len(), 0, ITEMS_MAX)?;
    let recipients = each("recipients", &policy.recipients, |it| &it.name, recipient)?;
    let purposes = each(
        "purposes",
        &policy.purposes,
        |it| &it.name,
        |it| purpose(it, &recipients),
    )?;
    each(
        "notices",
        &policy.notices,
        |it| &it.name,
        |it| notice(it, &purposes),
    )?;
    if let Some(given) = &policy.tokens {
        tokens(given, &purposes).map_err(|error| error.within("tokens"))?;
    }
    let Expiry {
        idle_days,
        visitor_days,
        case_days,
    } = policy.expiry.unwrap_or_default();
    for (field, days) in [
        ("idle_days", idle_days),
        ("visitor_days", visitor_days),
        ("case_days", case_days),
    ] {
        if days > limits::RETENTION_DAYS_MAX {
            return Err(ApiError::invalid(field, "must be at most 36,525").within("expiry"));
        }
    }
    if policy.encoded_len() > POLICY_BYTES_MAX {
        return Err(ApiError::invalid(
            "notices",
            "must not make the policy larger than 256 KiB",
        ));
    }
    Ok(())
}

/// Checks the items of a list and that their names differ, and returns the names.
fn each<'a, T>(
    field: &str,
    items: &'a [T],
    name_of: impl Fn(&'a T) -> &'a String,
    check: impl Fn(&T) -> ApiResult<()>,
) -> ApiResult<BTreeSet<&'a str>> {
    let mut names = BTreeSet::new();
    for (at, item) in items.iter().enumerate() {
        let checked = name("name", name_of(item)).and_then(|()| match names.insert(name_of(item).as_str()) {
            true => check(item),
            false => Err(ApiError::invalid("name", "must not be used twice")),
        });
        checked.map_err(|error| error.within(&format!("{field}[{at}]")))?;
    }
    Ok(names)
}

fn count(field: &str, count: usize, min: usize, max: usize) -> ApiResult<()> {
    match (min..=max).contains(&count) {
        true => Ok(()),
        false => Err(ApiError::invalid(
            field,
            format!("must have {min} to {max} entries"),
        )),
    }
}

fn name(field: &str, value: &str) -> ApiResult<()> {
    bounded(field, value, 1, limits::PURPOSE_BYTES_MAX)?;
    match reference::canonical(value) == value {
        true => Ok(()),
        false => Err(ApiError::invalid(
            field,
            "must be in Unicode normalization form C, without invisible characters or outer white space",
        )),
    }
}

/// Checks a list of names that must differ.
fn list(field: &str, values: &[String], check: impl Fn(&str, &str) -> ApiResult<()>) -> ApiResult<()> {
    for (at, value) in values.iter().enumerate() {
        let field = format!("{field}[{at}]");
        check(&field, value)?;
        if values[..at].contains(value) {
            return Err(ApiError::invalid(field, "must not be named twice"));
        }
    }
    Ok(())
}

/// Checks a list of names that the policy must declare.
fn references(field: &str, values: &[String], declared: &BTreeSet<&str>) -> ApiResult<()> {
    list(field, values, |item, value| match declared.contains(value) {
        true => Ok(()),
        false => Err(ApiError::invalid(
            item,
            format!("must be one of the policy's {field}"),
        )),
    })
}

fn controller(controller: &Controller) -> ApiResult<()> {
    required("name", &controller.name, LINE_BYTES_MAX)?;
    required("contact", &controller.contact, LINE_BYTES_MAX)?;
    bounded("address", &controller.address, 0, LINE_BYTES_MAX)?;
    bounded("dpo", &controller.dpo, 0, LINE_BYTES_MAX)?;
    bounded("authority", &controller.authority, 0, LINE_BYTES_MAX)
}

fn purpose(purpose: &Purpose, recipients: &BTreeSet<&str>) -> ApiResult<()> {
    required("description", &purpose.description, LINE_BYTES_MAX)?;
    if purpose.basis() == LegalBasis::Unspecified {
        return Err(unknown_value("basis", LegalBasis::as_str_name));
    }
    if (purpose.marketing || purpose.tracking) && purpose.basis() != LegalBasis::Consent {
        return Err(ApiError::invalid(
            "basis",
            "must be consent for marketing or tracking",
        ));
    }
    if purpose.restriction_exception && (purpose.marketing || purpose.tracking) {
        return Err(ApiError::invalid(
            "restriction_exception",
            "must not be set for marketing or tracking",
        ));
    }
    count("categories", purpose.categories.len(), 1, LIST_MAX)?;
    list("categories", &purpose.categories, |field, value| {
        required(field, value, limits::REFERENCE_BYTES_MAX)
    })?;
    count(
        "subject_categories",
        purpose.subject_categories.len(),
        0,
        LIST_MAX,
    )?;
    list(
        "subject_categories",
        &purpose.subject_categories,
        |field, value| required(field, value, limits::REFERENCE_BYTES_MAX),
    )?;
    count("attributes", purpose.attributes.len(), 0, LIST_MAX)?;
    list("attributes", &purpose.attributes, name)?;
    list("identifying", &purpose.identifying, |item, value| {
        match purpose.attributes.iter().any(|it| it == value) {
            true => Ok(()),
            false => Err(ApiError::invalid(item, "must be one of the purpose's attributes")),
        }
    })?;
    references("recipients", &purpose.recipients, recipients)?;
    if !matches!(purpose.special_category_ground.as_bytes(), [] | [b'a'..=b'j']) {
        let rule = "must be a point of GDPR Art. 9(2), from a to j";
        return Err(ApiError::invalid("special_category_ground", rule));
    }
    bounded(
        "retention_class",
        &purpose.retention_class,
        0,
        limits::RETENTION_CLASS_BYTES_MAX,
    )
}

fn notice(notice: &Notice, purposes: &BTreeSet<&str>) -> ApiResult<()> {
    let is_tag = notice
        .language
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    if !is_tag || notice.language.len() > 35 {
        return Err(ApiError::invalid(
            "language",
            "must be a language tag, such as en or pt-BR",
        ));
    }
    count("purposes", notice.purposes.len(), 1, ITEMS_MAX)?;
    references("purposes", &notice.purposes, purposes)?;
    required("text", &notice.text, NOTICE_BYTES_MAX)
}

fn tokens(tokens: &TokenWrites, purposes: &BTreeSet<&str>) -> ApiResult<()> {
    count("purposes", tokens.purposes.len(), 1, ITEMS_MAX)?;
    references("purposes", &tokens.purposes, purposes)?;
    for (field, limit) in [
        ("writes_per_minute", tokens.writes_per_minute),
        ("conversations_per_day", tokens.conversations_per_day),
        ("megabytes_per_day", tokens.megabytes_per_day),
    ] {
        if limit > TOKEN_LIMIT_MAX {
            return Err(ApiError::invalid(field, "must be at most 100,000"));
        }
    }
    Ok(())
}

fn recipient(recipient: &Recipient) -> ApiResult<()> {
    required("description", &recipient.description, LINE_BYTES_MAX)?;
    match Country::from_lower_case(&recipient.country.to_ascii_lowercase()) {
        Some(_) => Ok(()),
        None => Err(ApiError::invalid(
            "country",
            "must be an ISO 3166-1 alpha-2 code, such as IE",
        )),
    }
}
