//! Formats the cluster's time and the nodes' clocks.

use eunoe_cli_common::cosignatures::time;
use eunoe_cli_common::json::millis;
use eunoe_client::cluster_types::{Clock, NodeClock};
use serde_json::{Value, json};

/// A wall clock that is further from the cluster's time is reported as wrong.
const OFFSET_MS_MAX: u64 = 60_000;

fn is_wrong(node: &NodeClock) -> bool {
    node.offset_ms.unsigned_abs() > OFFSET_MS_MAX
}

fn state(clock: &Clock) -> &'static str {
    match clock.unconfirmed_ms {
        1.. => "UNCONFIRMED",
        ..0 => "BEHIND",
        0 if clock.nodes.iter().any(is_wrong) => "SKEWED",
        0 => "OK",
    }
}

/// Formats the clocks as JSON.
pub fn clock_json(clock: &Clock) -> Value {
    let node = |node: &NodeClock| json!({"id": node.node_id, "offset_ms": node.offset_ms});
    json!({
        "state": state(clock),
        "message_time_ms": clock.message_time.as_ref().map(millis),
        "confirmed_time_ms": clock.confirmed_time.as_ref().map(millis),
        "unconfirmed_ms": clock.unconfirmed_ms,
        "grace_left_ms": clock.grace_left_ms,
        "nodes": clock.nodes.iter().map(node).collect::<Vec<_>>(),
    })
}

/// Describes the clocks in one line.
pub fn clock_text(clock: &Clock) -> String {
    let confirmed = clock.confirmed_time.as_ref().map_or(0, millis).unsigned_abs();
    let mut parts = vec![format!(
        "clocks {}: time confirmed up to {}",
        state(clock),
        time(confirmed)
    )];
    if clock.unconfirmed_ms != 0 {
        let command = if clock.unconfirmed_ms > 0 {
            "confirm"
        } else {
            "rewind"
        };
        let grace = clock.grace_left_ms.map(|left| format!(" or wait {}", span(left)));
        parts.push(format!(
            "most clocks are {} (if they are right, run `eunoe cluster clock {command}`{})",
            difference(clock.unconfirmed_ms),
            grace.unwrap_or_default()
        ));
    }
    let wrong = clock.nodes.iter().filter(|node| is_wrong(node));
    parts.extend(wrong.map(|node| format!("node {} is {}", node.node_id, difference(node.offset_ms))));
    if clock.message_time.is_none() {
        parts.push("NEW MESSAGES ARE REFUSED".to_owned());
    }
    parts.join("; ")
}

fn difference(ms: i64) -> String {
    let direction = if ms > 0 { "ahead" } else { "behind" };
    format!("{} {direction}", span(ms.unsigned_abs()))
}

/// Formats a duration, rounded to a unit that suits it.
fn span(ms: u64) -> String {
    let (unit_ms, unit) = match ms {
        0..7_200_000 => (60_000, "min"),
        7_200_000..172_800_000 => (3_600_000, "hours"),
        _ => (86_400_000, "days"),
    };
    format!("{} {unit}", ms.saturating_add(unit_ms / 2) / unit_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_names_the_wrong_clocks_and_the_command() {
        let offset_ms = 400 * 86_400_000 - 3;
        let mut clock = Clock {
            message_time: Some(Default::default()),
            nodes: vec![NodeClock {
                node_id: 2,
                offset_ms,
            }],
            ..Clock::default()
        };
        assert_eq!(
            clock_text(&clock),
            "clocks SKEWED: time confirmed up to 1970-01-01T00:00:00Z; node 2 is 400 days ahead"
        );
        clock.unconfirmed_ms = offset_ms;
        clock.grace_left_ms = Some(86_400_000);
        assert!(clock_text(&clock).contains("`eunoe cluster clock confirm` or wait 24 hours"));
        assert_eq!(clock_json(&clock)["state"], "UNCONFIRMED");
        clock.unconfirmed_ms = -offset_ms;
        clock.grace_left_ms = None;
        clock.message_time = None;
        let text = clock_text(&clock);
        assert!(
            text.contains("clock rewind`)") && text.ends_with("REFUSED"),
            "{text}"
        );
    }
}
