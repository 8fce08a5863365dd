//! The policies, rights and desk records that a release wrote stay whole, and still bind.

use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use super::data::ReleasedData;
use super::shop::{self, LEDGER, Printed};
use super::{Cli, Release, assert_same};

/// Command lines that the stored records forbid, and the reasons.
const REFUSED: &[(&str, &str)] = &[
    (
        "conversation create --visitor fay --purpose profiling",
        "PURPOSE_UNDECLARED",
    ),
    ("read --ref bert --purpose marketing", "PURPOSE_ENDED"),
    (
        "append --ref bert --from visitor --purpose marketing --text more",
        "PURPOSE_ENDED",
    ),
    ("read --ref carl", "RESTRICTED"),
    ("read --ref dora --purpose fraud", "PURPOSE_ENDED"),
    ("redact --ref erik --seq 1 --reason other", "LEGAL_HOLD"),
];

/// The value at a JSON pointer in each line.
fn column(lines: &[Value], pointer: &str) -> Value {
    lines
        .iter()
        .map(|line| line.pointer(pointer).cloned().unwrap_or_default())
        .collect()
}

/// Ties the expected output to what was written, so that two empty results cannot pass as equal.
fn assert_written(printed: &Printed) {
    let inbox = "inbox --assignee ida --label urgent";
    let visitor = "read --ref anna --token-file anna.token";
    for (line, pointer, expected) in [
        ("policy history", "/version", json!([1, 2])),
        ("notice show chat", "/text", json!(["second wording"])),
        ("notice show chat --version 1", "/text", json!(["first wording"])),
        ("consent list anna", "/history/0/evidence", json!(["form-7"])),
        ("consent list bert", "/decisions/0/state", json!(["WITHDRAWN"])),
        ("subject show carl", "/restriction_ground", json!(["ACCURACY"])),
        ("subject show dora", "/decisions/0/state", json!(["OBJECTED"])),
        (
            "subject get anna",
            "/attributes/email",
            json!(["anna@example.org"]),
        ),
        ("hold list", "/note", json!(["lawsuit"])),
        ("case list", "/note", json!(["unfounded", "letter"])),
        ("case list --closed", "/ground", json!(["excessive"])),
        ("document list", "/valid", json!([true, false])),
        ("breach list", "/measures", json!(["revoked"])),
        ("breach people $breach", "/subject", json!(["anna"])),
        (
            "recipient pull --recipient crm",
            "/kind",
            json!(["WITHDRAWAL", "RESTRICTION", "UPDATE"]),
        ),
        ("conversation show --ref anna", "/read_markers/0/seq", json!([2])),
        (
            "read --ref anna",
            "/text",
            json!(["brake", "internal", "offer", "thanks"]),
        ),
        (visitor, "/text", json!(["brake", "offer", "thanks"])),
        ("read --ref bert", "/state", json!(["OK", "ERASED"])),
        (inbox, "/fields/order", json!(["17"])),
        (inbox, "/unread", json!([2])),
        ("search brake", "/ref", json!(["anna"])),
    ] {
        assert_eq!(column(&printed[line], pointer), expected, "{line}");
    }
}

/// Lists the ledger, which must have the one read of the agent.
async fn ledger(cli: &Cli) -> Vec<Value> {
    let entries = cli.run(LEDGER).await;
    let by_ida = entries.iter().find(|entry| entry["reader"] == "ida");
    assert_eq!(by_ida.unwrap()["reads"], 1);
    entries
}

async fn assert_whole_and_binding(cli: &Cli, expected: &Printed) {
    for (line, output) in shop::read(cli).await {
        assert_same(&[(line, output)], &[(line, &expected[line])]);
    }
    for &(line, reason) in REFUSED {
        cli.assert_refused(line, reason).await;
    }
}

/// The notice that Fay was shown allows her consent, and the hold defers an erasure until its release.
async fn assert_records_can_be_continued(cli: &Cli, expected: &Printed) {
    let consent = "consent give fay --purpose marketing --notice chat --method form";
    assert_eq!(cli.run(consent).await[0]["notice_version"], 1);

    cli.assert_refused("subject erase erik", "LEGAL_HOLD").await;
    let erasures = cli.run("erasure list").await;
    assert_eq!(
        column(&erasures, "/reason"),
        json!(["SUBJECT_REQUEST", "PURPOSE_ENDED"])
    );
    let hold = expected["hold list"][0]["hold"].as_str().unwrap();
    cli.run(&format!("hold release {hold}")).await;
    until_true("the deferred erasure starts", async || {
        cli.run("erasure list").await[0]["deferred"].is_null()
    })
    .await;
}

/// Covers directories and a backup together, because they share the cluster that the release wrote.
pub(super) async fn records_open_whole(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, new] = Cli::both(release, &data.cluster);
    let released = old.with("--tenant shop");
    shop::write(&released).await;
    // The backup must contain the index of conversations and ledger entries, which these reads create.
    shop::read(&released).await;
    let ledger_at_backup = ledger(&released).await;
    data.write().await;
    let mut expected = shop::read(&released).await;
    assert_written(&expected);
    let ledger_at_stop = ledger(&released).await;
    data.stop_and_copy().await;

    data.open_directories(&[1, 2, 3]).await;
    let nodes = [1, 2, 3].map(|node: u64| new.with(&format!("--tenant shop --node {node}")));
    // The other reads add to the ledger, so it comes first.
    for cli in &nodes {
        assert_same(&ledger(cli).await, &ledger_at_stop);
    }
    for cli in &nodes {
        assert_whole_and_binding(cli, &expected).await;
    }
    data.assert_log_continues().await;
    assert_records_can_be_continued(&new.with("--tenant shop"), &expected).await;
    data.assert_backups_are_pruned().await;

    data.return_to_copy().await;
    let node = data.restore(&[1, 2, 3]).await;
    let restored = new.with(&format!("--tenant shop --endpoint {}", node.endpoint()));
    restored
        .assert_refused("read --ref anna", "RESTORE_UNCONFIRMED")
        .await;
    restored.run("policy confirm-restore").await;
    assert_same(&ledger(&restored).await, &ledger_at_backup);
    // A notice names the countries of the nodes, and the restored node is the only one.
    for line in ["notice show chat", "notice show chat --version 1"] {
        expected.get_mut(line).unwrap()[0]["countries"] = json!(["FR"]);
    }
    assert_whole_and_binding(&restored, &expected).await;
    assert_records_can_be_continued(&restored, &expected).await;
}
