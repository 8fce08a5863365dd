//! Watches and tails report changes that write no message. The simulator's mirror test covers their combinations.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use eunoe_client::desk_types::{ChangeKind, ListChangesRequest, WatchChangesRequest};
use eunoe_client::{Client, TailEvent, TailStart, input};

use crate::cluster::run;
use crate::common::desk::days_ago;
use crate::common::scenario::string;
use crate::common::tenant::{POLICY, Tenant, caught_up, next_event};

fn id_of(option: &str) -> String {
    option.trim_start_matches("--id ").to_owned()
}

/// Returns the kinds and sequence numbers of a conversation's changes, and advances the position.
async fn changes(client: &Client, id: &str, position: &mut String) -> Vec<(&'static str, u64)> {
    let mut all = Vec::new();
    loop {
        let request = ListChangesRequest {
            conversation_id: id.to_owned(),
            purpose: "support".to_owned(),
            position: position.clone(),
            ..Default::default()
        };
        let page = client.list_changes(request).await.unwrap();
        let kind = |kind: ChangeKind| kind.as_str_name().trim_start_matches("CHANGE_KIND_");
        all.extend(page.changes.iter().map(|it| (kind(it.kind()), it.seq)));
        *position = page.position;
        if !page.has_more {
            return all;
        }
    }
}

#[test]
fn each_kind_of_change_is_listed_once() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "shop").await;
        let id = id_of(&shop.chat("anna").await);
        shop.append("anna", "support", "secret").await;
        let client = cluster.client(shop.name).await;
        let mut position = String::new();
        let mut next = async || changes(&client, &id, &mut position).await;
        assert_eq!(next().await, [("MESSAGE", 1), ("MESSAGE", 2)]);
        shop.consent("anna").await;
        assert_eq!(next().await, []);
        shop.run("edit --ref anna --seq 1 --purpose support --text hello")
            .await;
        shop.run("redact --ref anna --seq 2 --purpose support --reason sensitive")
            .await;
        assert_eq!(next().await, [("EDITED", 1), ("REMOVED", 2)]);
        let erasure = shop.run("subject erase anna --hold 600").await;
        assert_eq!(next().await, [("REMOVED", 0)]);
        assert_eq!(next().await, []);
        shop.run(&format!("erasure cancel {}", string(&erasure, "request")))
            .await;
        shop.append("anna", "support", "again").await;
        assert_eq!(next().await, [("RESTORED", 1), ("MESSAGE", 3)]);
        shop.run("subject erase anna --urgent --wait destroyed").await;
        assert_eq!(next().await, [("REMOVED", 0)]);
        assert_eq!(position, "");
    });
}

#[test]
fn a_reader_that_starts_now_or_from_a_number_gets_no_handled_message_as_new() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "shop").await;
        let id = string(
            &shop.run("conversation create --ref anna --visitor anna").await,
            "id",
        );
        let old = format!(
            "append --ref anna --from visitor --text old --time {}",
            days_ago(1)
        );
        shop.run(&old).await;
        let client = cluster.client(shop.name).await;
        let mut watch = client.watch_changes(WatchChangesRequest {
            purpose: "support".to_owned(),
            relist: true,
            from_now: true,
            ..Default::default()
        });
        let first = watch.next().await.unwrap();
        assert!(first.conversations.is_empty());
        let request = ListChangesRequest {
            conversation_id: id.clone(),
            purpose: "support".to_owned(),
            since_time: first.since_time,
            ..Default::default()
        };
        assert_eq!(client.list_changes(request.clone()).await.unwrap().position, "");

        shop.append("anna", "support", "new").await;
        let page = client.list_changes(request.clone()).await.unwrap();
        assert_eq!(Vec::from_iter(page.changes.iter().map(|it| it.seq)), [2]);
        assert_eq!(
            changes(&client, &id, &mut "1".to_owned()).await,
            [("REMOVED", 0), ("RESTORED", 1), ("MESSAGE", 2)]
        );

        // After a reset, the copy gets back what the reader has handled.
        let after_reset = ListChangesRequest {
            handled_time: Some((SystemTime::now() + Duration::from_hours(1)).into()),
            ..request.clone()
        };
        let page = client.list_changes(after_reset).await.unwrap();
        let found = Vec::from_iter(page.changes.iter().map(|it| (it.kind(), it.seq)));
        assert!(found == [(ChangeKind::Restored, 2)]);

        // The reader may have the older message from elsewhere.
        for (call, removed) in [
            ("redact --ref anna --seq 1 --reason sensitive", 1),
            ("subject erase anna", 0),
        ] {
            shop.run(call).await;
            let first = client
                .list_changes(request.clone())
                .await
                .unwrap()
                .changes
                .remove(0);
            assert!(
                (first.kind(), first.seq) == (ChangeKind::Removed, removed),
                "{call}"
            );
        }

        let mut other = client.watch_changes(WatchChangesRequest {
            purpose: "marketing".to_owned(),
            position: first.position,
            ..Default::default()
        });
        assert_eq!(
            other.next().await.map(drop).unwrap_err().field.as_deref(),
            Some("position")
        );
    });
}

#[test]
fn heads_are_named_again_after_a_change_of_the_policy() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "shop");
        let id = id_of(&shop.chat("anna").await);
        let mut heads = cluster.client(shop.name).await.watch_heads("support", "");
        heads.next().await.unwrap().unwrap();
        shop.run(&format!("policy apply {}", shop.write("policy.toml", POLICY)))
            .await;
        assert_eq!(heads.next().await.unwrap().unwrap().heads[0].conversation_id, id);
    });
}

#[test]
fn both_watches_name_every_chat_of_an_erased_person_and_again_after_the_cancellation() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "shop").await;
        let mut chats = BTreeSet::new();
        for number in 0..40 {
            let create = format!("conversation create --ref t{number} --visitor anna --purpose support");
            chats.insert(string(&shop.run(&create).await, "id"));
        }
        let client = cluster.client(shop.name).await;
        let mut heads = client.watch_heads("support", "");
        heads.next().await.unwrap().unwrap();
        let mut all = client.watch_changes(WatchChangesRequest {
            purpose: "support".to_owned(),
            ..Default::default()
        });
        assert!(all.next().await.unwrap().conversations.is_empty());

        let erasure = shop.run("subject erase anna --hold 600").await;
        let mut erased = BTreeSet::new();
        while erased != chats {
            erased.extend(heads.next().await.unwrap().unwrap().erased_ids);
        }
        let mut named = BTreeSet::new();
        while named != chats {
            let changed = all.next().await.unwrap().conversations;
            named.extend(changed.into_iter().map(|it| it.conversation_id));
        }
        shop.run(&format!("erasure cancel {}", string(&erasure, "request")))
            .await;
        let mut back = BTreeSet::new();
        while back != chats {
            let response = heads.next().await.unwrap().unwrap();
            back.extend(response.heads.into_iter().map(|it| it.conversation_id));
        }
    });
}

#[test]
fn an_open_and_a_resumed_tail_hear_of_a_lifted_restriction() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "shop").await;
        shop.run("conversation create --ref t --visitor anna --visitor bert --purpose support")
            .await;
        shop.run("append --ref t --from visitor --author bert --purpose support --text kite")
            .await;
        let client = cluster.client(shop.name).await;
        let mut open = caught_up(&client, "t", "support", 1).await;
        shop.run("subject restrict bert").await;
        assert!(matches!(next_event(&mut open).await, Ok(TailEvent::Withheld)));
        let position = open.position().unwrap().to_owned();

        shop.run("subject lift bert --informed").await;
        let mut resumed = client
            .tail(input::by_ref("t"), "support", TailStart::Position(position))
            .await
            .unwrap();
        for tail in [&mut open, &mut resumed] {
            assert!(matches!(next_event(tail).await, Ok(TailEvent::Withheld)));
        }
        shop.run("append --ref t --from visitor --author anna --purpose support --text next")
            .await;
        for tail in [&mut open, &mut resumed] {
            assert!(matches!(next_event(tail).await, Ok(TailEvent::Message(it)) if it.seq == 2));
        }
    });
}

#[test]
fn an_agent_who_becomes_a_visitor_misses_no_public_message_and_gets_no_note() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "shop").await;
        shop.run("conversation create --ref t --visitor anna --agent hr --agent emil --purpose support")
            .await;
        shop.chat("anon").await;
        shop.run("subject link anon emil").await;
        let write = async |options: &str| {
            shop.run(&format!("append --ref t --author hr --purpose support {options}"))
                .await
        };
        write("--private --text earlier").await;
        let mut tail = caught_up(&shop.client_of("agent", "emil").await, "t", "support", 1).await;
        shop.run("conversation add --ref t --visitor anon").await;
        write("--private --text secret").await;
        write("--from agent --text first").await;
        assert!(matches!(next_event(&mut tail).await, Ok(TailEvent::Withheld)));
        assert!(
            matches!(next_event(&mut tail).await, Ok(TailEvent::Message(it)) if it.seq == 1 && !it.private)
        );
    });
}
