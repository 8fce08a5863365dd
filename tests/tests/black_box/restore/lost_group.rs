//! `eunoe cluster recover-group`, on five nodes of which two are lost.

use eunoe_client::desk_types::UpdateConversationRequest;
use eunoe_client::{Client, TailStart, input};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;
use serde_json::json;

use super::incarnations::until_purged;
use super::{World, position, to_directory};
use crate::common::tenant::Tenant;
use crate::erasure::{
    MESSAGES, PURPOSE, append_text, assert_erased, assert_intact, create_chat, erase, read_conversation,
    subject,
};
use crate::replicas::{move_replica, operate, set_replicas, until_settled};

/// Returns a cluster whose first group is on nodes 1 to 3, and whose second is on nodes 3 to 5.
async fn five_nodes() -> World {
    let temp_dir = tempfile::tempdir().unwrap();
    let setup = Setup {
        nodes: 5,
        arguments: &[
            "--epoch-period",
            "86400",
            "--lease",
            "5",
            "--data-groups",
            "2",
            "--purge-deadline",
            "8",
        ],
        tables: to_directory(&temp_dir.path().join("sets")),
        ..Setup::default()
    };
    let cluster = Cluster::start_with(setup).await;
    set_replicas(&cluster, "3 --manual").await;
    let groups = until_settled(&cluster, |groups| groups.iter().all(|it| it.replicas.len() == 3)).await;
    for (group, wanted) in groups.iter().zip([[1, 2, 3], [3, 4, 5]]) {
        let leaving = group.replicas.iter().filter(|node| !wanted.contains(node));
        for (from, to) in leaving.zip(wanted.iter().filter(|node| !group.replicas.contains(node))) {
            move_replica(&cluster, group.id, *from, *to).await;
        }
    }
    World { cluster, temp_dir }
}

/// Creates a conversation in a group, and returns its id and its person.
async fn chat_in(client: &Client, group: u32, name: &str) -> (String, String) {
    for number in 0.. {
        let name = format!("{name}-{number}");
        let id = create_chat(client, &name).await;
        if (id.as_str() >= "8") == (group == 2) {
            return (id, name);
        }
    }
    unreachable!()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_is_further_than_the_last_replica_is_used_and_purged_again() {
    let mut world = five_nodes().await;
    let client = world.client().await;
    let healthy = chat_in(&client, 1, "carl").await;
    let (chat, anna) = chat_in(&client, 2, "anna").await;
    let (gone, bert) = chat_in(&client, 2, "bert").await;
    assert_eq!(
        operate(&world.cluster, "recover-group 2 --accept-data-loss").await["stage"],
        "HAS_QUORUM"
    );
    world.cluster.kill(3).await;
    append_text(&client, &chat, &anna, "in the backup").await.unwrap();
    let set = world.operate(&["backup"]).await["sets"][0]["name"].clone();
    // Its author gets a number that the recovered group does not know.
    append_text(&client, &chat, "dora", "lost").await.unwrap();
    append_text(&client, &healthy.0, &healthy.1, "kept")
        .await
        .unwrap();
    let positions = [
        position(&client, &healthy.0).await,
        position(&client, &chat).await,
    ];
    let erasure = erase(&client, subject(&bert, true)).await;
    world.cluster.kill(4).await;
    world.cluster.kill(5).await;
    world.cluster.restart(&[3]).await;

    let plan = operate(&world.cluster, "recover-group 2").await;
    assert_eq!(
        ["stage", "lost", "node", "from_backup", "backup_set"].map(|key| plan[key].clone()),
        [json!("PLANNED"), json!([4, 5]), json!(3), json!(true), set]
    );
    for (lost, reason) in [("4", "NODE_SILENT"), ("3,4,5", "NODE_ANSWERS")] {
        let refused = world
            .operate_refused(&["recover-group", "2", "--accept-data-loss", "--lost", lost])
            .await;
        assert_eq!(refused["reason"], reason);
    }
    assert_eq!(
        operate(&world.cluster, "recover-group 2 --lost 4,5 --accept-data-loss").await["stage"],
        "RECOVERED"
    );

    append_text(&client, &chat, "emil", "first").await.unwrap();
    append_text(&client, &chat, "dora", "second").await.unwrap();
    let texts = read_conversation(&client, &chat).await.0;
    assert_eq!(texts[MESSAGES as usize..], ["in the backup", "first", "second"]);
    assert_eq!(
        read_conversation(&client, &healthy.0).await.0.last().unwrap(),
        "kept"
    );
    assert_erased(&client, &gone).await;
    append_text(&client, &healthy.0, &healthy.1, "next")
        .await
        .unwrap();
    let resume = async |id, position| {
        let tail = client.tail(input::by_id(id), PURPOSE, TailStart::Position(position));
        tail.await
            .unwrap()
            .next()
            .await
            .unwrap()
            .map(drop)
            .map_err(|error| error.reason.to_string())
    };
    let [kept, refused] = positions;
    assert_eq!(resume(&healthy.0, kept).await, Ok(()));
    assert_eq!(resume(&chat, refused).await, Err("OTHER_INCARNATION".to_owned()));

    // The lost nodes return with a majority of the former group.
    world.cluster.restart(&[4, 5]).await;
    until_settled(&world.cluster, |groups| groups[1].replicas.len() == 3).await;
    until_purged(&client, &erasure.id).await;
    assert_eq!(read_conversation(&client, &chat).await.0, texts);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_chosen_backup_ends_open_tails_and_its_erasures_are_purged_again() {
    let world = five_nodes().await;
    let cluster = &world.cluster;
    let client = world.client().await;
    let (chat, _) = chat_in(&client, 2, "anna").await;
    let (gone, bert) = chat_in(&client, 2, "bert").await;
    let set = world.operate(&["backup"]).await["sets"][0]["name"]
        .as_str()
        .unwrap()
        .to_owned();
    let erasure = erase(&client, subject(&bert, true)).await;
    until_purged(&client, &erasure.id).await;
    let mut tail = client
        .tail(input::by_id(&chat), PURPOSE, TailStart::Now)
        .await
        .unwrap();
    append_text(&client, &chat, "dora", "lost").await.unwrap();
    tail.next().await.unwrap().unwrap();
    cluster.kill(4).await;
    cluster.kill(5).await;

    // The last replica has all of the earlier set, but nothing shows that it has more.
    let saved = world.operate(&["backups"]).await["survival"]["data_saved_ms"].clone();
    assert_eq!(
        world.operate(&["backup"]).await["survival"]["data_saved_ms"],
        saved
    );
    assert_eq!(operate(cluster, "recover-group 2").await["from_backup"], false);
    operate(
        cluster,
        &format!("recover-group 2 --lost 4,5 --accept-data-loss --from {set}"),
    )
    .await;
    assert_intact(&client, &chat).await;
    assert_erased(&client, &gone).await;
    assert!(
        client
            .erasures()
            .get(&erasure.id)
            .await
            .unwrap()
            .purge_time
            .is_none()
    );
    append_text(&client, &chat, "emil", "with a reused number")
        .await
        .unwrap();
    assert_eq!(
        tail.next().await.unwrap().err().unwrap().reason,
        "OTHER_INCARNATION"
    );

    for node in [4, 5] {
        let line = [
            "cluster",
            "remove",
            &node.to_string(),
            "--lost",
            "--allow-no-fault-tolerance",
            "--role",
            "operator",
        ];
        until_true("a lost node is removed", async || {
            cluster.eunoe(&line).output().await.unwrap().status.success()
        })
        .await;
    }
    until_purged(&client, &erasure.id).await;
}

async fn remove_values(shop: &Tenant<'_>, platform: &Client, n: usize) {
    for change in [
        "redact --seq 2 --reason sensitive",
        "subject rectify --seq 3 --text right",
        "conversation update --unlabel deleted --field phone=",
        "conversation remove emil",
    ] {
        shop.run(&format!("{change} --ref c{n}")).await;
    }
    let retitle = UpdateConversationRequest {
        conversation: Some(input::by_ref(format!("c{n}"))),
        purpose: PURPOSE.into(),
        title: Some("new".into()),
        ..Default::default()
    };
    platform.update_conversation(retitle).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn importing_a_file_again_after_a_recovery_undoes_no_erasure_and_no_removal() {
    const CHATS: usize = 16;
    let world = five_nodes().await;
    let shop = Tenant::with_policy(&world.cluster, "shop").await;
    let set = world.operate(&["backup"]).await["sets"][0]["name"].clone();
    let turns = ["xylophone", "secret", "mistake"].map(|text| json!({"from": "visitor", "text": text}));
    let chat = |n| {
        format!(
            "{}\n",
            json!({
                "id": format!("c{n}"), "visitor": format!("v{n}"), "turns": turns, "title": "old",
                "assignee": "emil", "labels": ["kept", "deleted"], "fields": {"plan": "pro", "phone": "1"},
            })
        )
    };
    let import = format!(
        "import {}",
        shop.write("chats.jsonl", &String::from_iter((0..=CHATS).map(chat)))
    );
    shop.run(&import).await;
    let platform = world.cluster.client("shop").await;
    for n in 1..=CHATS {
        remove_values(&shop, &platform, n).await;
    }
    shop.run("subject erase v0").await;
    world.cluster.kill(4).await;
    world.cluster.kill(5).await;
    let from = set.as_str().unwrap();
    operate(
        &world.cluster,
        &format!("recover-group 2 --lost 4,5 --accept-data-loss --from {from}"),
    )
    .await;
    shop.run("policy confirm-restore --role dpo").await;

    let refused = shop.output(&import).await.stderr;
    assert!(String::from_utf8_lossy(&refused).contains("ORIGINS_LOST"));
    let counts = shop
        .run(&format!("{import} --erased {}", shop.write("erased", "v0\n")))
        .await;
    assert!(counts["conversations"] != 0 && counts["erased"] == 1, "{counts}");
    assert_eq!(shop.lines("search xylophone").await.len(), CHATS);
    assert_eq!(shop.lines("search secret").await.len(), 0);
    assert_eq!(shop.lines("search mistake").await.len(), 0);
    for n in 1..=CHATS {
        let shown = shop.run(&format!("conversation show --ref c{n}")).await;
        assert_eq!(
            (&shown["labels"], &shown["fields"]),
            (&json!(["kept"]), &json!({"plan": "pro"})),
            "{shown}"
        );
        assert!(
            shown["title"] != "old" && !shown["participants"].to_string().contains("emil"),
            "{shown}"
        );
    }
    let warnings = shop.output("subject accesses v1").await.stderr;
    assert!(String::from_utf8_lossy(&warnings).contains("lower bounds: entries were lost"));
    // A new file needs no list.
    shop.run(&format!("import {}", shop.write("new.jsonl", &chat(99))))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_import_restores_no_redacted_text_of_a_tenant_without_rules() {
    const CHATS: usize = 16;
    let world = five_nodes().await;
    let shop = Tenant::new(&world.cluster, "plain");
    let set = world.operate(&["backup"]).await["sets"][0]["name"].clone();
    let turns = ["xylophone", "secret"].map(|text| json!({"from": "visitor", "text": text}));
    let chat = |n| {
        format!(
            "{}\n",
            json!({"id": format!("c{n}"), "visitor": format!("v{n}"), "turns": turns})
        )
    };
    let file = shop.write("chats.jsonl", &String::from_iter((0..CHATS).map(chat)));
    assert!(
        !shop
            .run(&format!("import {file}"))
            .await
            .to_string()
            .contains("redacted")
    );
    for n in 0..CHATS {
        shop.run(&format!("redact --seq 2 --reason sensitive --ref c{n}"))
            .await;
    }
    world.cluster.kill(4).await;
    world.cluster.kill(5).await;
    let from = set.as_str().unwrap();
    let recover = format!("recover-group 2 --lost 4,5 --accept-data-loss --from {from}");
    operate(&world.cluster, &recover).await;
    shop.run("policy confirm-restore").await;

    let counts = shop.run(&format!("import {file}")).await;
    assert!(counts["conversations"] != 0, "{counts}");
    assert!(
        counts["warnings"].to_string().contains("may bring redacted"),
        "{counts}"
    );
    assert_eq!(shop.lines("search xylophone").await.len(), CHATS);
    assert_eq!(shop.lines("search secret").await.len(), 0);
}
