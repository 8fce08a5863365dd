//! A person's list of conversations, and the heads that a back end watches.

use eunoe_client::desk_types::{InboxEntry, ListSummariesRequest, MarkReadRequest};
use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, input};
use eunoe_tests::wait::WAIT_TIMEOUT;

use crate::cluster::run;
use crate::common::desk::open;
use crate::common::tenant::Tenant;

/// Returns the entries of all pages, or the reason of an error.
async fn list(client: &Client, subject: &str) -> Result<Vec<InboxEntry>, String> {
    let mut request = ListSummariesRequest {
        subject: subject.into(),
        purpose: "support".into(),
        page_size: 1,
        ..Default::default()
    };
    let mut all = Vec::new();
    loop {
        let page = client
            .list_summaries(request.clone())
            .await
            .map_err(|error| error.reason.into_owned())?;
        all.extend(page.entries);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return Ok(all);
        }
    }
}

fn shown(entries: &[InboxEntry]) -> Vec<(&str, u32, u64)> {
    let head = |it: &InboxEntry| it.conversation.as_ref().unwrap().head_seq;
    entries
        .iter()
        .map(|it| (&*it.preview, it.unread, head(it)))
        .collect()
}

#[test]
fn no_note_reaches_a_visitors_summaries_whatever_the_callers_role() {
    run(async |cluster| {
        let tenant = &Tenant::new(cluster, "summaries");
        let platform = cluster.client(tenant.name).await;
        let id = open(tenant, "anna", "question").await;
        let reply = async |text: &str, private: bool| {
            let mut message = input::text_message(
                &id,
                input::participant(ParticipantKind::Agent, "ida"),
                "support",
                text,
            );
            message.private = private;
            platform.append(message).await.unwrap();
        };
        for (text, is_note) in [
            ("note", true),
            ("note", true),
            ("first", false),
            ("second", false),
        ] {
            reply(text, is_note).await;
        }
        tenant.run("conversation create --ref later --visitor anna").await;
        tenant.append("later", "support", "newer").await;
        let anna = tenant.client_of("subject", "anna").await;
        let ida = tenant.client_of("agent", "ida").await;
        let before = list(&anna, "").await.unwrap();
        assert_eq!(shown(&before), [("newer", 0, 1), ("second", 2, 3)]);
        reply("secret", true).await;
        assert!(list(&anna, "").await.unwrap() == before && list(&platform, "anna").await.unwrap() == before);
        assert_eq!(shown(&list(&ida, "").await.unwrap()), [("secret", 0, 6)]);

        let marker = MarkReadRequest {
            conversation: Some(input::by_id(&id)),
            purpose: "support".into(),
            seq: 2,
            ..Default::default()
        };
        anna.mark_read(marker).await.unwrap();
        assert_eq!(shown(&list(&anna, "").await.unwrap())[1], ("second", 1, 3));
        for (client, subject, reason) in [
            (&anna, "ida", "SUBJECT"),
            (&ida, "anna", "SUBJECT"),
            (&platform, "", "INVALID_FIELD"),
        ] {
            assert_eq!(list(client, subject).await.err().unwrap(), reason);
        }
        tenant.run("conversation remove --ref anna ida").await;
        assert!(list(&platform, "ida").await.unwrap().is_empty());
    });
}

#[test]
fn heads_have_no_content_and_omit_what_may_not_be_read() {
    run(async |cluster| {
        let tenant = &Tenant::with_policy(cluster, "heads").await;
        let platform = cluster.client(tenant.name).await;
        let start = platform.watch_heads("support", "").next().await.unwrap().unwrap();
        let anna = tenant.chat("anna").await;
        let carl = tenant.chat("carl").await;
        tenant.chat("bert").await;
        tenant.append("anna", "support", "more").await;
        tenant.run("subject restrict bert").await;
        tenant.run("subject erase carl").await;
        let mut watch = platform.watch_heads("support", start.position);
        let mut heads = Vec::new();
        let mut erased = Vec::new();
        while heads.is_empty() || erased.is_empty() {
            let response = tokio::time::timeout(WAIT_TIMEOUT, Box::pin(watch.next()))
                .await
                .unwrap()
                .unwrap()
                .unwrap();
            assert!(response.entries.is_empty() && response.removed_ids.is_empty() && !response.reload);
            heads.extend(
                response
                    .heads
                    .into_iter()
                    .map(|it| (it.conversation_id, it.head_seq)),
            );
            erased.extend(response.erased_ids);
        }
        assert_eq!(
            (heads, erased),
            (
                vec![(anna.replace("--id ", ""), 2)],
                vec![carl.replace("--id ", "")]
            )
        );
        let refused = tenant
            .client_of("agent", "ida")
            .await
            .watch_heads("support", "")
            .next()
            .await;
        assert_eq!(refused.unwrap().err().unwrap().reason, "ROLE");
    });
}

#[test]
fn the_ledger_records_only_the_people_of_the_preview() {
    run(async |cluster| {
        let shop = &Tenant::with_policy(cluster, "previewed").await;
        shop.run("conversation create --ref t --visitor anna --agent ida")
            .await;
        for (seq, person) in [(1, "wife"), (2, "son")] {
            shop.append("t", "support", "ill").await;
            shop.run(&format!("edit --ref t --seq {seq} --text ill --about {person}"))
                .await;
        }
        let reads = async |person: &str| {
            let entries = shop.lines(&format!("subject accesses {person}")).await;
            let conversations = entries.iter().filter(|it| it["kind"] == "CONVERSATION");
            conversations.map(|it| it["reads"].as_u64().unwrap()).sum::<u64>()
        };
        let before = [reads("wife").await, reads("son").await];
        shop.run("inbox").await;
        assert_eq!(
            [reads("wife").await, reads("son").await],
            [before[0], before[1] + 1]
        );
    });
}

#[test]
fn a_blank_message_is_not_the_preview() {
    run(async |cluster| {
        let tenant = &Tenant::new(cluster, "blank");
        let platform = cluster.client(tenant.name).await;
        let id = open(tenant, "anna", "question").await;
        let anna = input::participant(ParticipantKind::Visitor, "anna");
        // More than the first batch that is read.
        for text in ["", " \n"].repeat(10) {
            let message = input::text_message(&id, anna.clone(), "support", text);
            platform.append(message).await.unwrap();
        }
        assert_eq!(
            shown(&list(&platform, "anna").await.unwrap()),
            [("question", 0, 21)]
        );
    });
}
