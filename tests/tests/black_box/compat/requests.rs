//! What a release stores to answer requests stays whole, in groups that it has split.

use std::fs;

use super::data::ReleasedData;
use super::{Cli, Release, assert_same, shop};
use crate::replicas::{operate, until_settled};

const OPTIONS: &str = "\n[expiry]\nidle_days = 30\n\n[tokens]\npurposes = [\"support\"]\n";
const APPEND_CARD: &str = "append --ref anna --from visitor --text 4111111111111111";
const MASKED: &str = "************1111";

const WRITES: &[&str] = &[
    "policy apply options.toml",
    "conversation create --ref anna --visitor anna",
    APPEND_CARD,
    "subject set anna email=anna@example.org",
    "case open anna --kind access --time-zone Europe/Berlin",
    "case confirm $case --method reply",
    "conversation create --ref erik --visitor erik",
    "hold place --subject erik --ground legal-claims --review 2099-01-01",
];

/// Command lines, each with a text that it must print.
const READS: [(&str, &str); 7] = [
    ("policy show", "idle_days"),
    ("read --ref anna", MASKED),
    ("subject find anna@example.org", "\"anna\""),
    ("case list", "Europe/Berlin"),
    ("case show $case", "REPLY"),
    ("hold deferred", "holds"),
    ("tenant list", "shop"),
];

async fn assert_whole_and_masking(cli: &Cli, expected: &shop::Printed) {
    assert_same(&shop::run_expecting(cli, &READS).await, expected);
    cli.run(APPEND_CARD).await;
    assert_eq!(cli.run("read --ref anna").await[1]["text"], MASKED);
}

pub(super) async fn requests_and_split_groups_open(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, new] = Cli::both(release, &data.cluster).map(|cli| cli.with("--tenant shop"));
    let policy = shop::POLICY.replace(
        "attributes =",
        "masking = true\nidentifying = [\"email\"]\nattributes =",
    );
    fs::write(data.cluster.dir().join("options.toml"), policy + OPTIONS).unwrap();
    shop::run_all(&old, WRITES).await;
    old.assert_refused("subject erase erik", "LEGAL_HOLD").await;
    operate(&data.cluster, "set-replicas 3").await;
    let count = until_settled(&data.cluster, |_| true).await.len() + 1;
    operate(&data.cluster, &format!("split-groups {count}")).await;
    until_settled(&data.cluster, |groups| groups.len() == count).await;
    data.write().await;
    let expected = shop::run_expecting(&old, &READS).await;
    data.stop_and_copy().await;

    data.open_directories(&[1, 2, 3]).await;
    until_settled(&data.cluster, |groups| groups.len() == count).await;
    assert_whole_and_masking(&new, &expected).await;

    data.return_to_copy().await;
    let node = data.restore(&[1, 2, 3]).await;
    let restored = new.with(&format!("--tenant shop --endpoint {}", node.endpoint()));
    restored.run("policy confirm-restore").await;
    assert_whole_and_masking(&restored, &expected).await;
}
