//! Finds the configured claims in a token, and reads the forms in which issuers write them.

use std::time::{SystemTime, UNIX_EPOCH};

use eunoe_types::limits::REFERENCE_BYTES_MAX;
use eunoe_types::{Role, TimeMs};
use serde_json::{Map, Value};

use super::TokenError;

/// Returns the claim with exactly this name or, if there is none, the nested claim at this dotted path. A
/// name in the path may itself contain dots. Each object is searched at most once.
pub(super) fn find<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    claims.get(name).or_else(|| {
        name.match_indices('.').find_map(|(dot, _)| {
            let inner = claims.get(&name[..dot])?.as_object()?;
            find(inner, &name[dot + 1..])
        })
    })
}

/// Returns a string, or an integer in decimal.
pub(super) fn text(claim: &Value) -> Option<String> {
    match claim.is_i64() || claim.is_u64() {
        true => Some(claim.to_string()),
        false => claim.as_str().map(str::to_owned),
    }
}

/// Returns the caller's reference. A claim of another form is refused for every role: if it counted as
/// missing, the token would escape the revocation of its subject.
pub(super) fn subject(claim: Option<&Value>, role: Role) -> Result<Option<String>, TokenError> {
    match claim.filter(|claim| !claim.is_null()) {
        None if matches!(role, Role::Subject | Role::Agent) => Err(TokenError::Subject),
        None => Ok(None),
        Some(claim) => text(claim)
            .filter(|subject| (1..=REFERENCE_BYTES_MAX).contains(&subject.len()))
            .map(Some)
            .ok_or(TokenError::Subject),
    }
}

/// Returns the reference of an agent, if the claim is present.
pub(super) fn agent(claim: Option<&Value>) -> Result<Option<String>, TokenError> {
    subject(claim, Role::Platform).map_err(|_| TokenError::Agent)
}

/// Returns the time of issue. One after `latest`, such as one in milliseconds, counts as missing: it would
/// otherwise be newer than every revocation.
pub(super) fn issued(claim: &Value, latest: SystemTime) -> Option<TimeMs> {
    let seconds = claim.as_f64()?;
    let latest = latest.duration_since(UNIX_EPOCH).ok()?;
    (seconds <= latest.as_secs_f64()).then_some(TimeMs((seconds * 1_000.0) as u64))
}

/// Returns the role that a string names, or the only known role in an array or among an object's keys.
/// Issuers list the roles of other applications too. Two known roles are ambiguous, because a call has one role.
pub(super) fn role(claim: &Value) -> Option<Role> {
    let names: Vec<&str> = match claim {
        Value::String(name) => vec![name],
        Value::Array(names) => names.iter().filter_map(Value::as_str).collect(),
        // Zitadel maps each role to the organisations that grant it. Other issuers map roles to booleans.
        Value::Object(grants) => {
            let is_granted =
                |grant: &Value| grant == true || grant.as_object().is_some_and(|by| !by.is_empty());
            let granted = grants.iter().filter(|(_, grant)| is_granted(grant));
            granted.map(|(name, _)| name.as_str()).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    };
    let mut known = names.into_iter().filter_map(Role::from_name);
    let first = known.next()?;
    known.all(|other| other == first).then_some(first)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_exact_name_takes_precedence_over_a_path() {
        let claims = json!({
            "a.b": 1,
            "a": {"b": 2, "c": 3},
            "https://example.eu/role": 4,
            "resource_access": {"chat.example": {"roles": 5}},
        });
        for (name, expected) in [
            ("a.b", Some(1)),
            ("a.c", Some(3)),
            ("https://example.eu/role", Some(4)),
            ("resource_access.chat.example.roles", Some(5)),
            ("a.c.d", None),
            ("a.", None),
            (".", None),
            ("c", None),
        ] {
            let found = find(claims.as_object().unwrap(), name);
            assert_eq!(found.and_then(Value::as_u64), expected, "{name}");
        }
    }

    #[test]
    fn an_array_or_object_must_contain_exactly_one_known_role() {
        for (claim, expected) in [
            (json!("agent"), Some(Role::Agent)),
            (json!(["agent"]), Some(Role::Agent)),
            (json!(["offline_access", "dpo", 7, "dpo"]), Some(Role::Dpo)),
            (json!(["agent", "platform"]), None),
            (json!(["offline_access"]), None),
            (json!([["agent"]]), None),
            (json!([]), None),
            (
                json!({"agent": {"1001": "acme.example"}, "other": {"1": "a"}}),
                Some(Role::Agent),
            ),
            (
                json!({"agent": true, "platform": false, "dpo": {}, "operator": null}),
                Some(Role::Agent),
            ),
            (json!({"agent": {"1": "a"}, "platform": {"1": "a"}}), None),
        ] {
            assert_eq!(role(&claim), expected, "{claim}");
        }
    }
}
