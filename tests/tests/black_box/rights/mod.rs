//! Policies, consent and the rights of data subjects on real nodes. The scripted tests have their single rules.

mod cases;
mod clearance;
mod expiry;
mod holds;
mod journeys;
mod lagging;
mod masking;
mod moving;
pub(crate) mod restore;
mod restored_values;

use eunoe_tests::cluster::Cluster;
use eunoe_tests::exposition;
use eunoe_tests::wait::until_true;

use crate::common::tenant::until_upgraded;
use crate::erasure::{URGENT_REKEYS_ONLY, start};

/// Starts a cluster at the newest version, in which an erasure stays FENCED unless it is urgent.
pub(crate) async fn start_cluster() -> Cluster {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    until_upgraded(&cluster).await;
    cluster
}

/// Waits until every running node reports this value for a gauge.
pub(crate) async fn until_gauge(cluster: &Cluster, name: &str, value: f64) {
    for node in cluster.alive() {
        until_true(&format!("{name} is {value} on node {node}"), async || {
            let families = exposition::parse(&cluster.metrics(node).await).unwrap();
            let sample = families.get(name).and_then(|family| family.samples.first());
            sample.is_some_and(|sample| sample.value == value)
        })
        .await;
    }
}
