//! Each node's rates, latency and disk use.

use eunoe_client::cluster_types::{Node, NodeLoad};
use indicatif::BinaryBytes;
use maud::{Html, html};

use crate::widgets::{Tone, aside, badge, card, table, text};

pub(super) fn load(nodes: &[&Node]) -> Html {
    let rows = nodes.iter().filter_map(|node| Some(row(node.id, &node.load?)));
    let columns = ["Node", "Calls", "Latency", "Log writes", "Disk"];
    card(
        "Load in the last minute",
        html! {
            (table(&columns, rows, "No node reports its load."))
            p.soft { "A stream counts as one call. The latency is the time until a node starts its response." }
        },
    )
}

fn row(id: u64, load: &NodeLoad) -> [Html; 5] {
    let ms = |us: u64| format!("{:.1} ms", us as f64 / 1_000.0);
    [
        html! { strong { "Node " (id) } },
        text(&format!("{:.1} a second", load.per_second(load.calls))),
        html! { @if load.calls == 0 { "No calls" } @else { "Median " (ms(load.median_us)) (aside(&format!("99 % within {}", ms(load.p99_us)))) } },
        text(&format!(
            "{} a second",
            BinaryBytes(load.log_bytes.saturating_mul(1_000) / load.period_ms.max(1))
        )),
        load.disk_used_percent().map_or_else(
            || text("Unknown"),
            |used| {
                html! {
                    (badge(if used >= 85.0 { Tone::Bad } else { Tone::Plain }, &format!("{used:.0} % used")))
                    (aside(&format!("{} free", BinaryBytes(load.disk_free_bytes))))
                }
            },
        ),
    ]
}
