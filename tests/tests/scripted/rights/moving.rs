//! A tenant moves with everybody's rights. The target here is another tenant of the same cluster, so its ids are new.

use std::fs;
use std::time::Duration;

use eunoe_chat::inventory::{Duty, Value as Kind};
use eunoe_client::Client;
use eunoe_client::move_types::move_item::Item;
use eunoe_client::move_types::{
    ExportMoveRequest, FinishMoveRequest, ImportMoveRequest, MoveHeader, MoveItem, MovePart, StartMoveRequest,
};
use eunoe_tests::cluster::connect;
use eunoe_tests::wait::until_true;
use prost::Message as _;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Setup, run, run_with};
use crate::common::markers::{Dump, PERSON, all, marker, plant};
use crate::common::tenant::{Tenant, assert_ends, caught_up};

const STOP: &str = "move export-rights -o rights.move --writers-stopped";

async fn dpo_of(cluster: &Cluster, tenant: &str) -> Client {
    connect(cluster.context("dpo", tenant, None)).await
}

async fn export(source: &Tenant<'_>) {
    source.run(STOP).await;
    source.run("move export-content -o content.move").await;
}

/// Moves a tenant, and lets the source serve it too. Returns the target and the counts of both parts.
async fn copy<'a>(source: &Tenant<'a>, name: &'static str) -> (Tenant<'a>, Value) {
    export(source).await;
    source.run("move cancel").await;
    let target = Tenant::new(source.cluster, name);
    let rights = target.run("move import rights.move").await;
    let content = target.run("move import content.move").await;
    assert_eq!([&rights["finished"], &content["finished"]], [false, true]);
    (
        target,
        json!({"rights": rights["target"], "content": content["target"]}),
    )
}

#[test]
fn a_move_carries_every_kind_of_value_in_its_part() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = plant(cluster, "source").await;
        let before = Dump::of_person(&shop, "").await;
        let (target, counts) = copy(&shop, "target").await;
        let after = Dump::of_person(&target, "").await;
        assert_eq!(all(|it| after.has(it)), all(|it| before.has(it)));
        assert_eq!(
            target.run("hold list").await["note"],
            shop.run("hold list").await["note"]
        );
        assert_eq!(
            [&counts["rights"]["holds"], &counts["content"]["read_markers"]],
            [1, 1]
        );

        // A DPO sees no content. They do see a conversation's reference, by which they hold and erase it.
        let rights =
            String::from_utf8_lossy(&fs::read(cluster.dir().join("rights.move")).unwrap()).into_owned();
        let has_text = |it: Kind| marker(it).contains('@');
        let in_rights = |it: Kind| it.duties().moves == Duty::By(MovePart::Rights) || it == Kind::ExternalRef;
        let is_in_file = |it: Kind| rights.contains(&marker(it));
        assert_eq!(
            all(|it| has_text(it) && is_in_file(it)),
            all(|it| has_text(it) && in_rights(it))
        );

        let handles = format!("recipient handles {PERSON}");
        assert_eq!(target.lines(&handles).await, shop.lines(&handles).await);
        target
            .assert_refused(&format!("subject erase {PERSON}"), "LEGAL_HOLD")
            .await;
    });
}

/// Returns the messages of a conversation without the ids that a target renames.
async fn messages(shop: &Tenant<'_>, reference: &str) -> Vec<Value> {
    let mut lines = shop.lines(&format!("read --ref {reference}")).await;
    for line in &mut lines {
        line.as_object_mut().unwrap().remove("conversation");
    }
    lines
}

#[test]
fn messages_keep_their_numbers_times_and_states_across_pages() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "long");
        let turn =
            |at| json!({"from": if at % 2 == 0 { "visitor" } else { "agent" }, "text": format!("turn {at}")});
        let line = json!({"id": "t", "visitor": "anna", "turns": Vec::from_iter((0..2_100).map(turn))});
        shop.run(&format!("import {}", shop.write("t.jsonl", &line.to_string())))
            .await;
        let large = String::from_iter((0..300_000).map(|at| format!("{at:08}")));
        let file = shop.write("large.txt", &large);
        for line in [
            "append --ref t --from visitor --text wife",
            "edit --ref t --seq 2101 --text wife --about bert",
            "append --ref t --author carl --from agent --text gone",
            "append --ref t --author dora --from agent --text note --private",
            &format!("attach put --ref t --from visitor {file}"),
            "edit --ref t --seq 1 --text once",
            "edit --ref t --seq 1 --text twice",
            "redact --ref t --seq 2 --reason sensitive",
            "conversation assign --ref t dora",
            "subject erase bert --urgent --wait destroyed",
            "subject erase carl",
            "conversation close --ref t",
        ] {
            shop.run(line).await;
        }
        let (target, counts) = copy(&shop, "longer").await;
        let content = &counts["content"];
        let counted = [
            "messages",
            "attachment_bytes",
            "edited_messages",
            "redacted_messages",
        ]
        .map(|it| &content[it]);
        assert_eq!(counted, [2_104, large.len(), 2, 1]);
        assert_eq!(messages(&target, "t").await, messages(&shop, "t").await);
        let show = async |shop: &Tenant<'_>| {
            let mut shown = shop.run("conversation show --ref t").await;
            shown.as_object_mut().unwrap().remove("id");
            shown
        };
        assert_eq!(show(&target).await, show(&shop).await);
        // The file's request ids still find their messages.
        assert_eq!(target.run("import long-t.jsonl --skip-bad").await["messages"], 0);
    });
}

#[test]
fn both_sides_refuse_all_else_until_the_move_has_ended() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "stopped").await;
        shop.chat("anna").await;
        shop.chat("bert").await;
        shop.run("subject restrict bert").await;
        let client = cluster.client(shop.name).await;
        let mut tail = caught_up(&client, "anna", "support", 1).await;
        shop.assert_refused("move export-content -o content.move", "NOT_MOVING")
            .await;
        export(&shop).await;
        assert_ends(&mut tail, "TENANT_MOVING").await;

        let target = Tenant::new(cluster, "arriving");
        target
            .assert_refused("move import content.move", "MOVE_INCOMPLETE")
            .await;
        target.run("move import rights.move").await;
        target.assert_refused("move cancel", "MOVE_INCOMPLETE").await;
        for line in [
            "read --ref anna",
            "append --ref anna --from visitor --text late",
            "conversation create --ref new --visitor carl",
            "conversation close --ref anna",
            "consent withdraw anna --purpose marketing",
            "subject erase anna",
            "subject export anna -o copy",
            "retention put default --messages 1",
        ] {
            shop.assert_refused_everywhere(line, "TENANT_MOVING").await;
            target.assert_refused_everywhere(line, "TENANT_MOVING").await;
        }
        target
            .assert_refused("move export-content -o other.move", "TENANT_MOVING")
            .await;

        target.run("move import content.move").await;
        target.assert_texts("--ref anna", &["help"]).await;
        target
            .assert_refused_everywhere("read --ref bert", "RESTRICTED")
            .await;
        target.run("subject lift bert --informed").await;
        // A repeated import must not bring the restriction back.
        for file in ["rights.move", "content.move"] {
            assert_eq!(
                target.run(&format!("move import {file}")).await["already_imported"],
                true
            );
        }
        target.assert_texts("--ref bert", &["help"]).await;
        shop.assert_refused("read --ref anna", "TENANT_MOVING").await;
        shop.assert_refused("move import rights.move", "TENANT_EXISTS")
            .await;
    });
}

#[test]
fn an_export_waits_for_calls_in_progress_and_for_erasures_with_a_hold() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "waiting").await;
        shop.chat("anna").await;
        let erasure = shop.run("subject erase anna --hold 86400").await;
        shop.assert_refused(STOP, "ERASURE_WAITS").await;
        shop.run(&format!(
            "erasure cancel {}",
            erasure["request"].as_str().unwrap()
        ))
        .await;
        let dpo = dpo_of(cluster, shop.name).await;
        let started = dpo.start_move(StartMoveRequest::default()).await.unwrap();
        assert!(
            (55_000..=60_000).contains(&started.wait_ms),
            "{}",
            started.wait_ms
        );
        shop.assert_refused("move export-content -o content.move", "MOVE_NOT_READY")
            .await;
        cluster
            .world
            .advance(Duration::from_millis(started.wait_ms))
            .await;
        assert_eq!(
            shop.run("move export-content -o content.move").await["counts"]["messages"],
            1
        );
    });
}

#[test]
fn files_of_two_moves_do_not_mix_and_an_incomplete_target_can_be_erased() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "twice").await;
        shop.chat("anna").await;
        shop.run("hold place --subject anna --ground legal-claims --review 2099-01-31")
            .await;
        shop.run(STOP).await;
        let target = Tenant::new(cluster, "partial");
        target.run("move import rights.move").await;
        shop.run("move cancel").await;
        shop.run("subject restrict anna").await;
        export(&shop).await;
        for file in ["rights.move", "content.move"] {
            target
                .assert_refused(&format!("move import {file}"), "TENANT_EXISTS")
                .await;
        }

        let hold = target.run("hold list").await;
        target
            .run(&format!("hold release {}", hold["hold"].as_str().unwrap()))
            .await;
        for role in ["dpo", "platform"] {
            target
                .run(&format!("tenant erase --request-id end --role {role}"))
                .await;
        }
        target.run("move import rights.move").await;
        target.run("move import content.move").await;
        target.assert_refused("read --ref anna", "RESTRICTED").await;
    });
}

#[test]
fn a_person_whose_reference_is_not_stored_keeps_their_consent_and_can_be_erased() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "unnamed").await;
        shop.consent("anna").await;
        shop.chat("bert").await;
        assert_eq!(shop.run(STOP).await["people_without_reference"], 1);
        let (first, _) = copy(&shop, "second").await;
        let (target, _) = copy(&first, "third").await;
        assert_eq!(
            target.run("consent list anna").await,
            shop.run("consent list anna").await
        );
        let erase = "subject erase anna --request-id once";
        let erased = target.run(erase).await;
        assert_eq!(
            target.run(erase).await["request"],
            erased["request"].as_str().unwrap()
        );
        target.assert_refused("consent list anna", "NOT_FOUND").await;
        target.run("subject erase bert --ticket bert.ticket").await;
        assert!(cluster.dir().join("bert.ticket").exists());
    });
}

#[test]
fn a_recipient_hears_in_the_target_of_an_erasure_in_the_source() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = Tenant::with_policy(cluster, "notifying").await;
        shop.chat("anna").await;
        let handle = shop.run("recipient handles anna").await["handle"].clone();
        assert!(handle.is_string());
        shop.run("subject erase anna").await;
        let (target, _) = copy(&shop, "notified").await;
        let pulled = target.run("recipient pull --recipient workshop --ack").await;
        assert_eq!([&pulled["kind"], &pulled["handle"]], [&json!("ERASURE"), &handle]);
        assert!(
            target
                .lines("recipient pull --recipient workshop")
                .await
                .is_empty()
        );
    });
}

/// Returns the header and the items of a client's part.
async fn exported(client: &Client) -> (Option<MoveHeader>, Vec<MoveItem>) {
    let page = client.export_move(ExportMoveRequest::default()).await.unwrap();
    assert_eq!(page.next_page_token, "");
    (page.header, page.items)
}

async fn import(
    client: &Client,
    header: &Option<MoveHeader>,
    items: Vec<MoveItem>,
) -> Result<String, String> {
    let request = ImportMoveRequest {
        header: header.clone(),
        items,
        ..Default::default()
    };
    let response = client.import_move(request).await;
    response
        .map(|it| it.id_mask)
        .map_err(|error| error.reason.to_string())
}

async fn movers(cluster: &Cluster, tenant: &str) -> [Client; 2] {
    [dpo_of(cluster, tenant).await, cluster.client(tenant).await]
}

#[test]
fn an_import_cannot_reach_another_tenants_keys() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = plant(cluster, "victim").await;
        shop.run(STOP).await;
        let [source, _] = movers(cluster, shop.name).await;
        let (header, items) = exported(&source).await;
        let [dpo, platform] = movers(cluster, "neighbour").await;
        assert_eq!(
            import(&platform, &header, items.clone()).await,
            Err("ROLE".into())
        );
        let mask = hex::decode(import(&dpo, &header, items.clone()).await.unwrap()).unwrap();
        // The target's translation turns this id back into the source's.
        let foreign = |id: &[u8]| Vec::from_iter(id.iter().zip(&mask).map(|(byte, mask)| byte ^ mask)).into();
        let mut tried = 0;
        for mut item in items {
            match item.item.as_mut().unwrap() {
                Item::Key(key) => key.id = foreign(&key.id),
                Item::Hold(hold) => hold.id = foreign(&hold.id),
                Item::Ties(ties) => ties.key = foreign(&ties.key),
                Item::Record(record) => record.owner = foreign(&record.owner),
                Item::Retention(_)
                | Item::Conversation(_)
                | Item::Chunk(_)
                | Item::Message(_)
                | Item::Closing(_) => continue,
            }
            assert_eq!(
                import(&dpo, &header, vec![item]).await,
                Err("INVALID_FIELD".into())
            );
            tried += 1;
        }
        assert!(tried > 20, "{tried}");
    });
}

#[test]
fn no_changed_item_stops_a_node() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = plant(cluster, "intact").await;
        shop.output(&format!("subject erase {PERSON}")).await;
        export(&shop).await;
        let target = Tenant::new(cluster, "changed");
        let mut refused = 0;
        for (source, client) in movers(cluster, shop.name)
            .await
            .iter()
            .zip(movers(cluster, target.name).await)
        {
            let (header, items) = exported(source).await;
            for item in items {
                let encoded = item.encode_to_vec();
                for (at, flip) in (0..encoded.len().min(160))
                    .step_by(3)
                    .zip([0x01, 0x80, 0x10, 0x7f].into_iter().cycle())
                {
                    let mut changed = encoded.clone();
                    changed[at] ^= flip;
                    if let Ok(changed) = MoveItem::decode(&changed[..]) {
                        let result = import(&client, &header, vec![changed]).await;
                        assert_ne!(result, Err("INTERNAL".into()));
                        refused += u32::from(result.is_err());
                    }
                }
                let _may_conflict_with_a_changed_one = import(&client, &header, vec![item]).await;
            }
            let finish = FinishMoveRequest {
                header,
                ..Default::default()
            };
            client.finish_move(finish).await.unwrap();
        }
        assert!(refused > 100, "{refused}");
        for line in [
            &format!("subject export {PERSON} -o copy"),
            "export -o all.jsonl",
            "case list",
            "hold list",
            "doctor",
        ] {
            target.output(line).await;
        }
        // The script fails if a node has faulted, also in the jobs that follow.
        cluster.world.advance(Duration::from_secs(12)).await;
        until_true("the node serves", async || cluster.world.serves(1).await).await;
    });
}
