//! Erasures that the release has deferred in jobs.

use eunoe_tests::wait::until_true;
use serde_json::json;

use crate::common::tenant::until_upgraded;
use crate::compat::data::ReleasedData;
use crate::compat::{Cli, Release};

pub(super) async fn deferred_erasures_complete_with_their_tickets(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, new] = Cli::both(release, &data.cluster);
    old.run("conversation create --ref anna --visitor anna").await;
    old.run("append --ref anna --from visitor --text order").await;
    let place = "hold place --ref anna --ground legal-claims --review 2099-01-31 --role dpo";
    let hold = old.run(place).await.remove(0);
    for role in ["platform", "dpo"] {
        let erase = format!("subject erase anna --urgent --role {role}");
        old.assert_refused(&erase, "LEGAL_HOLD").await;
    }
    let before = old
        .run("hold deferred --tickets tickets --role dpo")
        .await
        .remove(0);
    let id = before["request"].as_str().unwrap();
    data.upgrade().await;
    until_upgraded(&data.cluster).await;

    until_true("the job has become a row", async || {
        !new.run("erasure list").await.is_empty()
    })
    .await;
    let shown = new.run(&format!("erasure show {id}")).await.remove(0);
    assert_eq!(
        json!([shown["deferred"], shown["requested_at_ms"]]),
        json!([true, before["requested_at_ms"]])
    );
    new.assert_refused(&format!("erasure cancel {id} --role dpo"), "ASKED_AGAIN")
        .await;
    new.run(&format!(
        "hold release {} --role dpo",
        hold["hold"].as_str().unwrap()
    ))
    .await;
    new.run(&format!("erasure watch {id}")).await;
    new.run(&format!("erasure receipt {id} -o anna.receipt")).await;
    new.run("audit policy -o anna.policy").await;
    let mut tickets = std::fs::read_dir(data.cluster.dir().join("tickets")).unwrap();
    let ticket = tickets.next().unwrap().unwrap().path();
    new.run(&format!(
        "verify receipt anna.receipt --ticket {} --policy anna.policy --min-strength test",
        ticket.display()
    ))
    .await;
}
