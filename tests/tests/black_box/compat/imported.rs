//! The imported consents and the brake that a release stored stay whole.

use std::fs;

use super::data::ReleasedData;
use super::{Cli, Release, assert_same, shop};
use crate::common::tenant::until_upgraded;

const CONSENTS: &str = "subject,purpose,state,time,notice,method,evidence
anna,marketing,consented,2024-03-04 09:15,chat,checkbox,record 5512
";

const WRITES: &[&str] = &[
    "policy apply policy.toml",
    "consent import consents.csv --timezone UTC",
    "cluster set-erasure-brake --for-tenant shop --per-hour 1234 --role operator",
];

/// Command lines, each with a text that it must print.
const READS: [(&str, &str); 2] = [("consent list anna", "record 5512"), ("erasure brake", "1234")];

pub(super) async fn imported_consents_and_the_brake_open(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, new] = Cli::both(release, &data.cluster).map(|cli| cli.with("--tenant shop"));
    fs::write(data.cluster.dir().join("policy.toml"), shop::POLICY).unwrap();
    fs::write(data.cluster.dir().join("consents.csv"), CONSENTS).unwrap();
    shop::run_all(&old, WRITES).await;
    data.write().await;
    let expected = shop::run_expecting(&old, &READS).await;
    data.stop_and_copy().await;

    data.open_directories(&[1, 2, 3]).await;
    assert_same(&shop::run_expecting(&new, &READS).await, &expected);

    data.return_to_copy().await;
    let node = data.restore(&[1, 2, 3]).await;
    let restored = new.with(&format!("--tenant shop --endpoint {}", node.endpoint()));
    restored.run("policy confirm-restore").await;
    assert_same(&shop::run_expecting(&restored, &READS).await, &expected);
}

pub(super) async fn a_withdrawal_reports_the_consents_without_an_address(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, new] = Cli::both(release, &data.cluster).map(|cli| cli.with("--tenant shop"));
    let withdrawal = "subject,purpose,state,time\nanna@x.eu,marketing,withdrawn,2025-01-01T00:00:00Z\n";
    for (name, text) in [
        ("policy.toml", shop::POLICY),
        ("consents.csv", &CONSENTS.replace("anna", "Anna@x.eu")),
        ("withdrawal.csv", withdrawal),
    ] {
        fs::write(data.cluster.dir().join(name), text).unwrap();
    }
    shop::run_all(&old, &WRITES[..2]).await;
    data.upgrade().await;
    until_upgraded(&data.cluster).await;

    let refused = new
        .command("consent import withdrawal.csv")
        .output()
        .await
        .unwrap();
    let message = String::from_utf8(refused.stderr).unwrap();
    assert!(
        !refused.status.success() && message.contains("stored 1 consent without"),
        "{message}"
    );
    new.run("consent import withdrawal.csv --accept-unnamed").await;
    new.run(WRITES[1]).await;
    let listed = new.run("consent list Anna@x.eu").await.remove(0);
    assert_eq!(listed["decisions"][0]["state"], "WITHDRAWN");
    new.run("consent import withdrawal.csv").await;
}
