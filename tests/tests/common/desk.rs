//! Opens tickets, and compares what the desk lists.

use std::time::{Duration, SystemTime};

use eunoe_client::types::Timestamp;
use serde_json::Value;

use super::scenario::string;
use super::tenant::Tenant;

/// Creates a conversation that is named after its visitor, with one message from them.
pub(crate) async fn open(tenant: &Tenant<'_>, visitor: &str, text: &str) -> String {
    let create = format!("conversation create --ref {visitor} --visitor {visitor}");
    let id = string(&tenant.run(&create).await, "id");
    tenant.append(visitor, "support", text).await;
    id
}

/// Asserts on every node the value of one key in each line that a command prints.
pub(crate) async fn assert_column(tenant: &Tenant<'_>, line: &str, key: &str, expected: Value) {
    for node in tenant.cluster.alive() {
        let lines = tenant.lines(&format!("{line} --node {node}")).await;
        let column: Value = lines.iter().map(|line| line[key].clone()).collect();
        assert_eq!(column, expected, "{}: {line} on node {node}", tenant.name);
    }
}

/// A time in whole seconds, as RFC 3339.
pub(crate) fn days_ago(days: u64) -> String {
    let time = Timestamp::from(SystemTime::now() - Duration::from_secs(days * 86_400));
    Timestamp { nanos: 0, ..time }.to_string()
}
