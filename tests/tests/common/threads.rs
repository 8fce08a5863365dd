//! Writes and reads replies and annotations.

use serde_json::Value;

use super::scenario::string;
use super::tenant::Tenant;

/// Runs a write in the conversation `t`, and returns the message's id.
pub(crate) async fn write(tenant: &Tenant<'_>, line: &str) -> String {
    string(&tenant.run(&format!("{line} --ref t")).await, "message_id")
}

/// Reads `t`, and describes each message by its text or state, its count of replies and its annotations.
pub(crate) async fn shown(tenant: &Tenant<'_>, options: &str) -> Vec<String> {
    let describe = |message: Value| {
        let mut words = vec![
            message
                .get("text")
                .unwrap_or(&message["state"])
                .as_str()
                .unwrap()
                .to_owned(),
        ];
        words.extend(message["replies"].as_u64().map(|count| format!("+{count}")));
        for it in message["annotations"].as_array().into_iter().flatten() {
            words.push(format!(
                "{}:{}={}",
                string(it, "author"),
                string(it, "name"),
                string(it, "value")
            ));
        }
        words.join(" ")
    };
    let messages = tenant.lines(&format!("read --ref t {options}")).await;
    messages.into_iter().map(describe).collect()
}
