//! A directory that a release's `eunoe dev` created, and that this build's then runs.

use eunoe_tests::cluster::{Cluster, Setup, programs};

use super::{Cli, Release};

pub(super) async fn a_development_directory_opens(release: Release) {
    let directory = tempfile::tempdir().unwrap();
    let start = |setup| {
        Cluster::start_with(Setup {
            nodes: 1,
            kept_dir: Some(directory.path().to_owned()),
            kill_on_drop: false,
            ..setup
        })
    };
    let released = start(Setup::with_programs(
        release.program("eunoe"),
        release.program("eunoed"),
    ))
    .await;
    let old = Cli::new(release.program("eunoe"), &released);
    old.store_chat("kept").await;
    drop(released);

    let mut upgraded = start(Setup::default()).await;
    let new = Cli::new(programs::eunoe(), &upgraded);
    assert_eq!(new.run("read --ref kept").await[0]["text"], "edited");
    let added = upgraded.add_learner().await;
    assert_eq!(
        new.run(&format!("read --ref kept --node {added}")).await[0]["text"],
        "edited"
    );
}
