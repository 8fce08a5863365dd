//! Formats retention rules.

use eunoe_cli_common::json::insert_time;
use eunoe_cli_common::output::printable;
use eunoe_client::policy_types::Retention;
use serde_json::{Map, Value};

/// Formats a rule as JSON.
pub fn json(rule: &Retention) -> Map<String, Value> {
    let mut object = Map::new();
    object.insert("class".to_owned(), rule.retention_class.clone().into());
    object.insert("version".to_owned(), rule.version.into());
    object.insert("message_days".to_owned(), rule.message_days.into());
    if let Some(days) = rule.closed_days {
        object.insert("closed_days".to_owned(), days.into());
    }
    insert_time(&mut object, "put_at_ms", rule.put_time.as_ref());
    insert_time(&mut object, "in_force_at_ms", rule.in_force_time.as_ref());
    object
}

/// Formats a rule as one line of text.
pub fn text(rule: &Retention) -> String {
    let closed = match rule.closed_days {
        Some(days) => format!(", closed conversations {days} days"),
        None => String::new(),
    };
    let version = match rule.version {
        0 => "no rule set".to_owned(),
        version => format!("version {version}"),
    };
    format!(
        "{}  messages {} days{closed}  ({version})",
        printable(&rule.retention_class),
        rule.message_days
    )
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::Timestamp;

    use super::*;

    #[test]
    fn rule_prints_as_one_json_object_or_one_line() {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        let rule = Retention {
            retention_class: "sales".to_owned(),
            version: 2,
            message_days: 30,
            closed_days: Some(7),
            put_time: at(1),
            in_force_time: at(2),
        };
        assert_eq!(
            Value::from(json(&rule)).to_string(),
            r#"{"class":"sales","closed_days":7,"in_force_at_ms":2000,"message_days":30,"put_at_ms":1000,"version":2}"#
        );
        assert_eq!(
            text(&rule),
            "sales  messages 30 days, closed conversations 7 days  (version 2)"
        );
    }
}
