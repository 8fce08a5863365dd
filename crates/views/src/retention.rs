//! Formats retention rules.

use std::time::SystemTime;

use eunoe_cli_common::json::insert_time;
use eunoe_cli_common::output::printable;
use eunoe_client::policy_types::Retention;
use eunoe_client::types::Timestamp;
use serde_json::{Map, Value};

use crate::page::wording::date;

const DAY_S: i64 = 86_400;

/// For a rule that is shorter than the one before and not yet in force: when it takes effect, and what it destroys.
pub fn shortening(rule: &Retention) -> Option<String> {
    shortening_at(rule, SystemTime::now().into())
}

fn shortening_at(rule: &Retention, now: Timestamp) -> Option<String> {
    let from = rule.in_force_time?.seconds;
    if from <= now.seconds.max(rule.put_time?.seconds) {
        return None;
    }
    let before = |seconds: i64, days: u32| {
        date(Timestamp {
            seconds: seconds - i64::from(days) * DAY_S,
            nanos: 0,
        })
    };
    let closed = rule
        .closed_days
        .map(|days| format!(", and the conversations closed before {}", before(from, days)));
    Some(format!(
        "This shorter rule takes effect on {}. It then destroys the messages written before {}{}.",
        before(from, 0),
        before(from - from % DAY_S, rule.message_days),
        closed.unwrap_or_default()
    ))
}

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
    object.extend(shortening(rule).map(|text| ("shortening".to_owned(), text.into())));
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
    let shortening = shortening(rule)
        .map(|text| format!("  {text}"))
        .unwrap_or_default();
    format!(
        "{}  messages {} days{closed}  ({version}){shortening}",
        printable(&rule.retention_class),
        rule.message_days
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shorter_rule_states_what_it_destroys_until_it_is_in_force() {
        let at = |hours: i64| Timestamp {
            seconds: hours * 3_600,
            nanos: 0,
        };
        let mut rule = Retention {
            message_days: 3,
            closed_days: Some(2),
            put_time: Some(at(246)),
            in_force_time: Some(at(270)),
            ..Retention::default()
        };
        assert_eq!(
            shortening_at(&rule, at(247)).unwrap(),
            "This shorter rule takes effect on 12 January 1970, 06:00 UTC. It then destroys the messages written \
             before 9 January 1970, 00:00 UTC, and the conversations closed before 10 January 1970, 06:00 UTC."
        );
        assert_eq!(shortening_at(&rule, at(270)), None);
        // A longer rule is in force when it is set, which may be ahead of this clock.
        rule.in_force_time = rule.put_time;
        assert_eq!(shortening_at(&rule, at(245)), None);
    }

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
