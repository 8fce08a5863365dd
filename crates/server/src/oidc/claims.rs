//! Finds the configured claims in a token.

use eunoe_types::Role;
use serde_json::{Map, Value};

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

/// Returns the role that a string names, or the only known role in an array. Issuers list the roles of other
/// applications too. Two known roles are ambiguous, because a call has one role.
pub(super) fn role(claim: &Value) -> Option<Role> {
    let values = claim
        .as_array()
        .map_or(std::slice::from_ref(claim), Vec::as_slice);
    let mut known = values.iter().filter_map(|value| Role::from_name(value.as_str()?));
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
    fn an_array_must_contain_exactly_one_known_role() {
        for (claim, expected) in [
            (json!("agent"), Some(Role::Agent)),
            (json!(["agent"]), Some(Role::Agent)),
            (json!(["offline_access", "dpo", 7, "dpo"]), Some(Role::Dpo)),
            (json!(["agent", "platform"]), None),
            (json!(["offline_access"]), None),
            (json!([["agent"]]), None),
            (json!([]), None),
        ] {
            assert_eq!(role(&claim), expected, "{claim}");
        }
    }
}
