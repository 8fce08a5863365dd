//! Conversations that staff opened under the release, and that need their key.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use eunoe_tests::wait::until_true;

use crate::common::tenant::until_upgraded;
use crate::compat::data::ReleasedData;
use crate::compat::{Cli, Release};

pub(super) async fn only_a_dpo_can_erase_an_agent_with_the_chats_of_their_customers(release: Release) {
    if release.is_this_build() {
        return eprintln!("skipped: only the release stores such conversations");
    }
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, new] = Cli::both(release, &data.cluster);
    let client = data.cluster.client("demo").await;
    let mut ids = Vec::new();
    for name in ["ida", "tom", "uwe"] {
        let opening = input::support(name, input::participant(ParticipantKind::Agent, name), "support");
        ids.push(client.create_conversation(opening).await.unwrap().conversation.id);
    }
    for name in ["ida", "tom"] {
        old.run(&format!(
            "append --ref {name} --from visitor --author anna --text order"
        ))
        .await;
    }
    let hold = old
        .run("hold place --ref tom --ground legal-claims --review 2099-01-31 --role dpo")
        .await;
    old.assert_refused("subject erase tom", "LEGAL_HOLD").await;
    data.upgrade().await;
    until_upgraded(&data.cluster).await;

    let text_of = async |id: &String| new.run(&format!("read --id {id}")).await[0]["text"].clone();
    new.run("subject restrict ida").await;
    new.assert_refused("subject erase ida --role dpo", "CONVERSATIONS_OF_OTHERS")
        .await;
    let refused = new.command("subject erase ida").output().await.unwrap();
    assert!(String::from_utf8(refused.stderr).unwrap().contains(&ids[0]));
    let anyway = "subject erase ida --include-conversations-of-others";
    new.assert_refused(&format!("{anyway} --role platform"), "ROLE")
        .await;
    new.run("subject erase uwe").await;

    // The erasure that the release deferred waits for the DPO too.
    new.run(&format!(
        "hold release {} --role dpo",
        hold[0]["hold"].as_str().unwrap()
    ))
    .await;
    until_true("the deferred erasure has no hold", async || {
        new.run("hold deferred").await[0]["holds"][0].is_null()
    })
    .await;
    assert_eq!(new.run("hold deferred").await[0]["needs_decision"], true);
    assert_eq!(
        [text_of(&ids[0]).await, text_of(&ids[1]).await],
        ["order", "order"]
    );

    assert_eq!(new.run(anyway).await[0]["shared_conversations"], 1);
    assert!(text_of(&ids[0]).await.is_null());
    assert_eq!(text_of(&ids[1]).await, "order");
}
