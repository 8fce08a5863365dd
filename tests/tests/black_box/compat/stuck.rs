//! People whom the release left blocked without an open case.

use crate::common::tenant::{POLICY, until_upgraded};
use crate::compat::data::ReleasedData;
use crate::compat::{Cli, Release};

pub(super) async fn a_dpo_frees_the_customers_whom_the_release_left_blocked(release: Release) {
    if release.is_this_build() {
        return eprintln!("skipped: only the release leaves them blocked");
    }
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, new] = Cli::both(release, &data.cluster);
    std::fs::write(data.cluster.dir().join("policy.toml"), POLICY).unwrap();
    old.run("policy apply policy.toml").await;
    for name in ["anna", "anon", "bert", "carl"] {
        old.run(&format!("conversation create --ref {name} --visitor {name}"))
            .await;
    }
    old.run("subject link anon anna").await;
    old.run("subject complete carl --purpose support").await;
    let mut closings = Vec::new();
    for name in ["anon", "bert", "carl"] {
        let objection = old.run(&format!("subject object {name} --purpose support")).await;
        closings.push(format!(
            "case close {} --outcome withdrawn",
            objection[0]["case"].as_str().unwrap()
        ));
    }
    old.run("subject erase anon").await;
    let erasure = old.run("subject erase bert --hold 86400").await;
    for closing in &closings {
        old.run(closing).await;
    }
    old.run(&format!(
        "erasure cancel {}",
        erasure[0]["request"].as_str().unwrap()
    ))
    .await;
    data.upgrade().await;
    until_upgraded(&data.cluster).await;

    let resume = "subject complete carl --purpose support --resume --role dpo";
    for (name, remedy) in [
        ("anna", closings[0].as_str()),
        ("bert", closings[1].as_str()),
        ("carl", resume),
    ] {
        let create = format!("conversation create --ref new-{name} --visitor {name}");
        new.assert_refused(&create, "PURPOSE_ENDED").await;
        new.run(remedy).await;
        new.run(&create).await;
    }
}
