//! What may still fail, as the responding node computed it.

use std::collections::BTreeSet;

use eunoe_cli_common::output::{counted, list, printable};
use eunoe_client::cluster_types::Tolerance;
use serde_json::{Value, json};

pub(super) fn to_json(it: &Tolerance) -> Value {
    json!({
        "group": it.group,
        "exported_root": it.exported_root,
        "available": it.available,
        "losses_left": it.losses_left,
        "fatal_nodes": it.fatal_nodes,
        "fatal_domains": it.fatal_domains,
    })
}

/// Sums up all groups and root keys in one line. `None` if the node's release reports none.
pub fn to_text(all: &[Tolerance]) -> Option<String> {
    let nodes = BTreeSet::from_iter(all.iter().flat_map(|it| &it.fatal_nodes));
    let domains = BTreeSet::from_iter(
        all.iter()
            .flat_map(|it| &it.fatal_domains)
            .map(|it| printable(it)),
    );
    Some(match all.iter().map(|it| it.losses_left).min()? {
        None => "tolerance: NONE, a group or a root key already has too few nodes".to_owned(),
        Some(0) => format!(
            "tolerance: NONE OF THESE NODES MAY FAIL: {}",
            list(&Vec::from_iter(nodes))
        ),
        Some(left) if domains.is_empty() => {
            format!(
                "tolerance: any {} or any one failure domain may fail",
                counted(left.into(), "node")
            )
        }
        Some(left) => format!(
            "tolerance: any {} may fail, but NONE OF THESE FAILURE DOMAINS: {}",
            counted(left.into(), "node"),
            list(&Vec::from_iter(domains))
        ),
    })
}
