//! Node telemetry. A client's trace spans the nodes that served it. Metrics reach a collector and Prometheus,
//! and all match the documentation. An unavailable collector stalls nothing.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use eunoe_client::types::{Participant, ParticipantKind};
use eunoe_client::{Client, ErrorCode, input};
use eunoe_tests::chats;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::collector::{Collector, SentSpan, text};
use eunoe_tests::exposition;
use eunoe_tests::wait::{until, until_true};

const TENANT: &str = "demo";
const PURPOSE: &str = "support";
const APPEND: &str = "eunoe.chat.v1.ChatService/AppendMessage";
const CLIENT_SPAN: &str = "b7ad6b7169203331";

fn visitor() -> Participant {
    input::participant(ParticipantKind::Visitor, "visitor-7")
}

async fn conversation(client: &Client) -> String {
    let request = input::support("reference-7", visitor(), PURPOSE);
    client.create_conversation(request).await.unwrap().conversation.id
}

async fn append(client: &Client, conversation: &str) {
    let message = input::text_message(conversation, visitor(), PURPOSE, "hello");
    client.append(message).await.unwrap();
}

/// The client-chosen trace id for calls through a node.
fn trace_id(node: u64) -> String {
    format!("0af7651916cd43dd8448eb211c8031{node:02x}")
}

async fn in_trace(cluster: &Cluster, node: u64, id: &str, flags: &str) -> Client {
    let client = cluster.client_of(node, TENANT).await;
    client
        .in_trace(&format!("00-{id}-{CLIENT_SPAN}-{flags}"))
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn traces_cross_nodes_and_metrics_are_as_documented() {
    let collector = Collector::start();
    let cluster = Cluster::start_with(Setup {
        tables: format!("\n[telemetry]\n{}", collector.telemetry(0.0)),
        ..Setup::default()
    })
    .await;
    let file = chats::file();
    let file = file.to_str().unwrap();
    let imported = cluster.cli(&["import", file, "--tenant", TENANT]).await.remove(0);
    let conversation = conversation(&cluster.client(TENANT).await).await;
    let unsampled = "ffffffffffffffffffffffffffffff01";
    let mut appended = imported["messages"].as_f64().unwrap();
    for node in cluster.nodes() {
        append(&in_trace(&cluster, node, unsampled, "00").await, &conversation).await;
        append(
            &in_trace(&cluster, node, &trace_id(node), "01").await,
            &conversation,
        )
        .await;
        appended += 2.0;
    }
    let client = in_trace(&cluster, 1, &trace_id(99), "01").await;
    let bad = input::text_message(&conversation, visitor(), "no-such-purpose", "hello");
    let error = client.append(bad).await.err().unwrap();
    client
        .get_message_by_seq(input::by_id(&conversation), 1, PURPOSE)
        .await
        .unwrap();

    let mut forwarded = 0;
    for node in cluster.nodes() {
        forwarded += usize::from(assert_trace_is_complete(&collector, node).await);
    }
    assert!(
        forwarded >= 2,
        "one node of three leads the group, the others forward"
    );
    assert_error_is_traced(&collector, error.code).await;
    assert!(
        collector.trace(unsampled).is_empty(),
        "a trace was exported although its caller did not sample it"
    );
    assert!(
        collector
            .spans()
            .iter()
            .all(|sent| hex::encode(&sent.span.trace_id).starts_with("0af765")),
        "a trace was exported although no caller requested it"
    );

    for node in cluster.nodes() {
        assert_all_metrics_arrive(&collector, &documented(), node).await;
    }
    assert_prometheus_metrics(&cluster, appended).await;
    drop(client);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_span_of_a_call_during_an_outage_is_marked_as_failed() {
    let collector = Collector::start();
    let cluster = Cluster::start_with(Setup {
        tables: format!("\n[telemetry]\n{}", collector.telemetry(0.0)),
        ..Setup::default()
    })
    .await;
    let conversation = conversation(&cluster.client(TENANT).await).await;
    let client = in_trace(&cluster, 1, &trace_id(1), "01").await;
    cluster.kill(2).await;
    cluster.kill(3).await;
    let message = input::text_message(&conversation, visitor(), PURPOSE, "hello");
    let appending = tokio::spawn(async move { client.append(message).await });
    let failed = until("a failed span arrives", async || {
        collector.trace(&trace_id(1)).into_iter().find(has_failed)
    })
    .await;
    appending.abort();
    let attributes = BTreeMap::from_iter(text(&failed.span.attributes));
    assert_eq!(attributes["rpc.method"], APPEND);
    // The call times out if the node has not noticed the outage yet.
    let code = attributes["code"].as_str();
    assert_matches!(code, "UNAVAILABLE" | "DEADLINE_EXCEEDED", "{code}");
    assert_eq!(attributes["rpc.response.status_code"], code);
    assert_eq!(attributes["error.type"], code);
}

fn has_failed(sent: &SentSpan) -> bool {
    let status = sent.span.status.as_ref();
    status.is_some_and(|status| status.code().as_str_name() == "STATUS_CODE_ERROR")
}

/// Checks the spans of an append through `node`. Returns whether another node was the leader.
async fn assert_trace_is_complete(collector: &Collector, node: u64) -> bool {
    let id = trace_id(node);
    let find = |spans: &[SentSpan], name: &str| spans.iter().find(|sent| sent.span.name == name).cloned();
    let (spans, call, propose) = until("the spans of an append arrive", async || {
        let spans = collector.trace(&id);
        let call = find(&spans, APPEND)?;
        let propose = find(&spans, "eunoe.propose")?;
        Some((spans, call, propose))
    })
    .await;
    assert_eq!(
        (&call.node, &propose.node),
        (&node.to_string(), &node.to_string())
    );
    assert_eq!(hex::encode(&call.span.parent_span_id), CLIENT_SPAN);
    assert_eq!(propose.span.parent_span_id, call.span.span_id);
    let labels = text(&call.span.attributes);
    let expected = [
        ("role", "platform"),
        ("code", "OK"),
        ("rpc.system.name", "grpc"),
        ("rpc.method", APPEND),
        ("rpc.response.status_code", "OK"),
    ];
    assert_eq!(
        labels,
        expected.map(|(key, value)| (key.to_owned(), value.to_owned()))
    );
    assert!(
        spans
            .iter()
            .all(|sent| sent.span.events.is_empty() && sent.span.trace_state.is_empty())
    );
    // The forwarded span ends before the span that waits for it, but is exported by another node and may
    // arrive later.
    let group_leader = leader_of_traced_group(collector, &propose).await;
    let Some(leader) = group_leader.filter(|leader| *leader != node.to_string()) else {
        return false;
    };
    let forwarded = until("the leader's span arrives", async || {
        find(&collector.trace(&id), "eunoe.propose_forwarded")
    })
    .await;
    assert_eq!(forwarded.node, leader);
    assert_eq!(forwarded.span.parent_span_id, propose.span.span_id);
    true
}

/// The node to which the other nodes forwarded their appends for the same group.
async fn leader_of_traced_group(collector: &Collector, propose: &SentSpan) -> Option<String> {
    let group = text(&propose.span.attributes);
    until("some append was forwarded to the leader", async || {
        let spans = collector.spans();
        let mut forwarded = spans.iter().filter(|sent| {
            sent.span.name == "eunoe.propose_forwarded" && text(&sent.span.attributes) == group
        });
        forwarded.next().map(|sent| Some(sent.node.clone()))
    })
    .await
}

async fn assert_error_is_traced(collector: &Collector, code: ErrorCode) {
    assert_eq!(code, ErrorCode::InvalidArgument);
    let id = trace_id(99);
    until_true("the span of a refused call arrives", async || {
        let spans = collector.trace(&id);
        let code = ("code".to_owned(), "INVALID_ARGUMENT".to_owned());
        spans
            .iter()
            .any(|sent| sent.span.name == APPEND && text(&sent.span.attributes).contains(&code))
    })
    .await;
    assert!(
        !collector.trace(&id).iter().any(has_failed),
        "bad input is no fault of the server"
    );
    until_true("the span of a read's barrier arrives", async || {
        collector
            .trace(&id)
            .iter()
            .any(|sent| sent.span.name == "eunoe.read_barrier")
    })
    .await;
}

/// A row of the metrics documentation.
struct DocumentedMetric {
    name: String,
    kind: String,
    labels: BTreeSet<String>,
}

fn documented() -> Vec<DocumentedMetric> {
    let file = eunoe_tests::workspace_root().join("docs/operations/metrics.md");
    let text = fs::read_to_string(file).unwrap();
    let rows = text.lines().filter(|line| line.starts_with("| `eunoe_"));
    let rows: Vec<_> = rows
        .map(|row| {
            let cells: Vec<&str> = row.trim_matches('|').split('|').map(str::trim).collect();
            let tokens = |cell: &str| {
                cell.split([',', ' ', '`'])
                    .filter(|token| !token.is_empty())
                    .map(str::to_owned)
                    .collect()
            };
            DocumentedMetric {
                name: cells[0].trim_matches('`').to_owned(),
                kind: cells[1].to_owned(),
                labels: tokens(cells[3]),
            }
        })
        .collect();
    assert!(rows.len() > 20, "failed to parse the metrics table");
    rows
}

/// Metrics that are absent in this test because their events do not occur: no span is dropped, no erasure is
/// fenced, no invariant is violated, no reload fails, no vault is rolled back, no cosignature is missed, no
/// receipt is incomplete, no address exceeds its connection limit, no legal basis of the placement expires,
/// no breach is open, and there is no backup destination to export to.
const ONLY_IF_IT_HAPPENS: [&str; 18] = [
    "eunoe_backup_copy_failures_total",
    "eunoe_backup_interval_seconds",
    "eunoe_backup_uploaded_bytes_total",
    "eunoe_backup_data_age_seconds",
    "eunoe_breach_deadline_left_seconds",
    "eunoe_key_trees_exported",
    "eunoe_backup_unsaved_decisions_age_seconds",
    "eunoe_backup_has_last_export",
    "eunoe_invariant_violations_total",
    "eunoe_connections_over_limit_total",
    "eunoe_handshakes_refused_total",
    "eunoe_placement_left_seconds",
    "eunoe_reload_failures_total",
    "eunoe_vault_rollbacks_total",
    "eunoe_log_cosignatures_missed_total",
    "eunoe_receipts_incomplete_total",
    "eunoe_telemetry_spans_dropped_total",
    "eunoe_fence_duration_seconds",
];
/// Metrics that only some nodes have, such as a leader, or a node that served a read or refused a call.
const ONLY_ON_SOME: [&str; 4] = [
    "eunoe_decrypted_messages_total",
    "eunoe_group_follower_lag_entries",
    "eunoe_refusals_total",
    "eunoe_read_barrier_duration_seconds",
];

async fn assert_all_metrics_arrive(collector: &Collector, documented: &[DocumentedMetric], node: u64) {
    let node = node.to_string();
    let expected = documented.iter().map(|row| row.name.as_str());
    let expected: BTreeSet<&str> = expected
        .filter(|name| !ONLY_IF_IT_HAPPENS.contains(name) && !ONLY_ON_SOME.contains(name))
        .filter(|name| !name.contains("_snapshot_index"))
        .collect();
    until_true("all metrics arrive", async || {
        let series = collector.series();
        let arrived: BTreeSet<&str> = series
            .iter()
            .filter(|series| series.node == node)
            .map(|series| series.name.as_str())
            .collect();
        expected.is_subset(&arrived)
    })
    .await;
    for series in collector.series() {
        let row = documented.iter().find(|row| row.name == series.name);
        let row = row.unwrap_or_else(|| panic!("{} is not documented", series.name));
        let labels: BTreeSet<String> = series.labels.iter().map(|(label, _)| label.clone()).collect();
        assert_eq!(labels, row.labels, "{}", series.name);
    }
}

async fn assert_prometheus_metrics(cluster: &Cluster, appended: f64) {
    let documented = documented();
    let mut leaders = 0.0;
    let mut messages = 0.0;
    let mut calls = 0.0;
    let mut refusals = 0.0;
    let mut barriers = 0.0;
    for node in cluster.nodes() {
        let families = exposition::parse(&cluster.metrics(node).await).unwrap();
        for (name, family) in families.iter().filter(|(name, _)| *name != "target_info") {
            let row = documented.iter().find(|row| row.name == *name);
            let row = row.unwrap_or_else(|| panic!("{name} is not documented"));
            assert_eq!(row.kind, family.kind, "{name}");
        }
        let sum = |name: &str, labels: &[(&str, &str)]| {
            families
                .get(name.trim_end_matches("_count"))
                .map_or(0.0, |family| family.sum(name, labels))
        };
        assert_eq!(sum("eunoe_unsealed", &[]), 1.0);
        assert_eq!(sum("eunoe_serving", &[]), 1.0);
        assert_eq!(sum("eunoe_draining", &[]), 0.0);
        assert_eq!(sum("eunoe_group_has_leader", &[]), 5.0);
        for counted in [
            "eunoe_log_syncs_total",
            "eunoe_keys_in_memory",
            "eunoe_key_tree_levels",
            "eunoe_process_cpu_seconds_total",
        ] {
            assert!(sum(counted, &[]) > 0.0, "{counted}");
        }
        leaders += sum("eunoe_group_leader", &[]);
        messages += sum("eunoe_appended_messages_total", &[]);
        calls += sum(
            "eunoe_call_duration_seconds_count",
            &[("method", APPEND), ("code", "OK")],
        );
        refusals += sum("eunoe_refusals_total", &[]);
        barriers += sum("eunoe_read_barrier_duration_seconds_count", &[]);
    }
    assert_eq!(leaders, 5.0, "each group has one leader");
    assert_eq!(messages, appended);
    assert!(calls >= 6.0, "{calls}");
    assert!(refusals >= 1.0, "{refusals}");
    assert!(barriers >= 1.0, "{barriers}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn unavailable_collector_stalls_nothing() {
    let collector = Collector::start();
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        tables: format!("\n[telemetry]\n{}", collector.telemetry(1.0)),
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let conversation = conversation(&client).await;
    append(&client, &conversation).await;
    until_true("a span arrives", async || !collector.spans().is_empty()).await;
    collector.stop();
    until_true("dropped spans are counted while appends continue", async || {
        append(&client, &conversation).await;
        let families = exposition::parse(&cluster.metrics(1).await).unwrap();
        let dropped = families.get("eunoe_telemetry_spans_dropped_total");
        dropped.is_some_and(|family| family.sum("eunoe_telemetry_spans_dropped_total", &[]) > 0.0)
    })
    .await;
    cluster.terminate(1).await;
    assert!(
        cluster.log(1).contains("the node is shutting down"),
        "the node did not shut down gracefully"
    );
}
