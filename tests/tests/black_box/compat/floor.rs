//! A node serves nothing below the version floor, and raises older data to it first.

use eunoe_core::VERSION_FLOOR;
use eunoe_tests::wait::WAIT_TIMEOUT;

use super::data::ReleasedData;
use super::{Cli, Release};

/// The missing node keeps the version at the floor, at which it can be removed.
pub(super) async fn data_opens_with_a_node_missing(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    data.write().await;
    data.cluster.stop().await;

    data.open_directories(&[1, 2]).await;
    if !release.is_this_build() {
        assert_eq!(data.cluster.status_of(1).await.cluster_version, VERSION_FLOOR);
    }
    let [_, new] = Cli::both(release, &data.cluster);
    new.run("cluster remove 3 --lost --role operator --node 1").await;
    for node in [1, 2] {
        data.cluster.until_newest_version(node).await;
    }
    data.assert_log_continues().await;
}

/// Raising the version would stop the other nodes, and the upgraded one could not go back.
pub(super) async fn a_node_that_skips_a_release_leaves_the_others_serving(release: Release) {
    if release.is_this_build() {
        return eprintln!("skipped: only the release is below the floor");
    }
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, _] = Cli::both(release, &data.cluster);
    old.store_chat("kept").await;
    data.cluster.terminate(1).await;

    let (mut upgraded, _) = data.cluster.start_as_child(1).await;
    let exited = tokio::time::timeout(WAIT_TIMEOUT, upgraded.wait()).await;
    let log = data.cluster.log(1);
    assert!(!exited.expect(&log).unwrap().success(), "{log}");
    assert!(log.contains("runs a release before 0.4.0"), "{log}");

    data.cluster.restart(&[1]).await;
    for node in 1..=3 {
        assert_eq!(
            data.cluster.status_of(node).await.cluster_version,
            release.version
        );
        let read = old.run(&format!("read --ref kept --node {node}")).await;
        assert_eq!(read[0]["text"], "edited");
    }
}
