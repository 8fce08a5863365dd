//! The shortest call leaks no note, keeps nothing that was redacted, and drops no write.

use eunoe_client::types::{ConversationName, RedactionReason};
use eunoe_client::{Client, input};

use crate::cluster::{Cluster, run};
use crate::common::tenant::{POLICY, Tenant};

/// Stores anna's question, a note and the answer.
async fn with_note(cluster: &Cluster) -> (Tenant<'_>, Client) {
    let shop = Tenant::with_policy(cluster, "shop").await;
    shop.chat("anna").await;
    shop.run("conversation assign --ref anna ida").await;
    shop.run("append --ref anna --private --text note").await;
    shop.run("append --ref anna --from agent --text answer").await;
    (shop, cluster.client("shop").await)
}

fn seen_by(visitor: &str) -> ConversationName {
    ConversationName {
        as_visitor: visitor.to_owned(),
        ..input::by_ref("anna")
    }
}

#[test]
fn a_platform_gets_a_visitors_view_with_the_visitors_numbers() {
    run(async |cluster| {
        let (shop, platform) = with_note(cluster).await;
        let second = platform
            .get_message_by_seq(seen_by("anna"), 2, "support")
            .await
            .unwrap();
        assert_eq!((second.seq, second.private), (2, false));
        assert!(second.parts[0].content == input::text("answer").content);
        let conversation = platform
            .get_conversation(seen_by("anna"), "support")
            .await
            .unwrap();
        assert_eq!(conversation.head_seq, 2);
        let stranger = platform
            .get_conversation(seen_by("bert"), "support")
            .await
            .map(drop)
            .unwrap_err();
        assert_eq!(stranger.reason, "NOT_FOUND");
        for (word, found) in [("note", vec![]), ("answer", vec![2])] {
            let request = eunoe_client::desk_types::SearchMessagesRequest {
                query: word.to_owned(),
                purpose: "support".to_owned(),
                conversation: Some(ConversationName {
                    name: None,
                    ..seen_by("anna")
                }),
                ..Default::default()
            };
            let hits = platform.search_messages(request).await.unwrap().hits;
            assert_eq!(
                Vec::from_iter(hits.into_iter().map(|hit| hit.message.unwrap().seq)),
                found
            );
        }

        shop.append("anna", "support", "mine").await;
        let request = |seq| eunoe_client::types::RedactMessageRequest {
            conversation: Some(seen_by("anna")),
            message: Some(eunoe_client::types::redact_message_request::Message::Seq(seq)),
            reason: RedactionReason::Sensitive.into(),
            purpose: "support".to_owned(),
            ..Default::default()
        };
        let agents = platform.redact_message(request(2)).await;
        assert_eq!(agents.map(drop).unwrap_err().reason, "SUBJECT");
        assert_eq!(platform.redact_message(request(3)).await.unwrap().seq, 3);
        let stored = shop.lines("read --ref anna").await;
        assert_eq!([&stored[2]["state"], &stored[3]["state"]], ["OK", "REDACTED"]);
    });
}

#[test]
fn a_redaction_reaches_earlier_and_later_annotations() {
    run(async |cluster| {
        let (shop, _) = with_note(cluster).await;
        let annotate = "annotate --ref anna --seq 1 --from agent --name translation --value marzipan";
        shop.run(annotate).await;
        shop.run("redact --ref anna --seq 1 --reason sensitive").await;
        assert!(!format!("{:?}", shop.lines("read --ref anna").await).contains("marzipan"));
        shop.assert_refused(annotate, "MESSAGE_REDACTED").await;
    });
}

#[test]
fn a_request_id_takes_no_other_content_after_an_edit() {
    run(async |cluster| {
        let (shop, _) = with_note(cluster).await;
        let append = |text| format!("append --ref anna --from visitor --request-id r --text {text}");
        shop.run(&append("first")).await;
        shop.run("edit --ref anna --seq 4 --text second").await;
        shop.assert_refused(&append("third"), "EDITED_SINCE").await;
        assert_eq!(shop.run(&append("second")).await["replayed"], true);
    });
}

#[test]
fn a_member_cannot_close_a_group() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "shop");
        let policy = shop.write(
            "policy.toml",
            &format!("{POLICY}\n[tokens]\npurposes = ['support']\n"),
        );
        shop.run(&format!("policy apply {policy}")).await;
        shop.run("conversation create --ref group --visitor anna --visitor bert --purpose support")
            .await;
        shop.chat("bert").await;
        let bert = shop.client_of("subject", "bert").await;
        let refused = bert
            .close_conversation(input::by_ref("group"), "support")
            .await
            .map(drop)
            .unwrap_err();
        assert_eq!(refused.reason, "ROLE");
        let for_anna = ConversationName {
            as_visitor: "anna".to_owned(),
            ..input::by_ref("group")
        };
        let refused = cluster
            .client("shop")
            .await
            .close_conversation(for_anna, "support")
            .await;
        assert_eq!(refused.map(drop).unwrap_err().reason, "ROLE");
        bert.close_conversation(input::by_ref("bert"), "support")
            .await
            .unwrap();
    });
}

#[test]
fn an_erasure_finds_each_unicode_form_of_a_reference() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "shop");
        for (chat, visitor) in [("composed", "jos\u{e9}"), ("decomposed", "jose\u{301}")] {
            shop.run(&format!("conversation create --ref {chat} --visitor {visitor}"))
                .await;
        }
        assert_eq!(shop.run("subject erase jos\u{e9}").await["conversations"], 2);
    });
}
