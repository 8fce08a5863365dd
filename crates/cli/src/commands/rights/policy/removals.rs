//! Finds what a new version of a policy no longer has. A file replaces the whole policy, so it can drop much unnoticed.

use eunoe_client::types::{ProcessingPolicy, Purpose};
use serde_json::{Value, json};

/// Something that only the earlier version has.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Removal {
    /// Its place in the file, such as `purpose.support.attributes.email`.
    key: String,
    /// What follows from its absence.
    effect: &'static str,
}

impl Removal {
    pub(super) fn json(&self) -> Value {
        json!({"key": self.key, "effect": self.effect})
    }

    pub(super) fn text(&self) -> String {
        format!("removed {}: {}", self.key, self.effect)
    }
}

/// Returns the keys of a policy whose removal has an effect.
fn contents(policy: &ProcessingPolicy) -> Vec<Removal> {
    let mut all = Vec::new();
    let mut add = |key: String, effect| all.push(Removal { key, effect });
    for purpose in &policy.purposes {
        add(
            format!("purpose.{}", purpose.name),
            "calls for it fail, and its data is withheld but not erased",
        );
        for (key, effect) in options(purpose) {
            add(format!("purpose.{}.{key}", purpose.name), effect);
        }
    }
    for notice in &policy.notices {
        add(format!("notice.{}", notice.name), "it can no longer be shown");
    }
    for recipient in &policy.recipients {
        add(format!("recipient.{}", recipient.name), "it gets no more updates");
    }
    let expiry = policy.expiry.unwrap_or_default();
    for (days, key, effect) in [
        (expiry.idle_days, "idle_days", "idle conversations stay open"),
        (expiry.visitor_days, "visitor_days", "unused visitors are kept"),
        (expiry.case_days, "case_days", "closed cases are kept"),
    ] {
        if days > 0 {
            add(format!("expiry.{key}"), effect);
        }
    }
    for purpose in policy.tokens.iter().flat_map(|tokens| &tokens.purposes) {
        add(
            format!("tokens.purposes.{purpose}"),
            "people's tokens no longer write for it",
        );
    }
    if policy.tokens.as_ref().is_some_and(|tokens| tokens.own_changes) {
        add(
            "tokens.own_changes".to_owned(),
            "people can no longer edit or delete their messages",
        );
    }
    all
}

fn options(purpose: &Purpose) -> Vec<(String, &'static str)> {
    let lists = [
        (
            "attributes",
            &purpose.attributes,
            "it is no longer stored or returned",
        ),
        ("identifying", &purpose.identifying, "it no longer finds a person"),
        (
            "recipients",
            &purpose.recipients,
            "it gets no more updates of the purpose",
        ),
    ];
    let flags = [
        (
            "masking",
            purpose.masking,
            "card numbers and IBANs are stored unmasked",
        ),
        ("linking", purpose.linking, "it no longer allows links"),
        (
            "automated_decisions",
            purpose.automated_decisions,
            "decisions for it are refused",
        ),
        (
            "restriction_exception",
            purpose.restriction_exception,
            "it stops under a restriction",
        ),
        (
            "retention_class",
            !purpose.retention_class.is_empty(),
            "new attributes use the default class",
        ),
    ];
    let mut options = Vec::new();
    for (key, names, effect) in lists {
        options.extend(names.iter().map(|name| (format!("{key}.{name}"), effect)));
    }
    for (key, is_set, effect) in flags {
        options.extend(is_set.then(|| (key.to_owned(), effect)));
    }
    options
}

/// Returns what `new` removes. The options of a removed purpose are not listed.
pub(super) fn between(old: &ProcessingPolicy, new: &ProcessingPolicy) -> Vec<Removal> {
    let mut old = old.clone();
    for purpose in &mut old.purposes {
        if new.purposes.iter().all(|kept| kept.name != purpose.name) {
            *purpose = Purpose {
                name: std::mem::take(&mut purpose.name),
                ..Purpose::default()
            };
        }
    }
    let kept = contents(new);
    let mut removed = contents(&old);
    removed.retain(|it| !kept.contains(it));
    removed
}
