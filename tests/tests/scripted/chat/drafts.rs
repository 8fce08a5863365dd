//! A bot's drafts pass the checks of messages, and are not stored.

use std::time::Duration;

use eunoe_client::types::{MessageInput, ParticipantKind, SendDraftRequest};
use eunoe_client::{Client, input};
use eunoe_proto::chat::tail_conversation_response::Event;
use futures::future::join_all;
use tokio::time::sleep;

use super::notices::RawTail;
use crate::cluster::{Cluster, run};
use crate::common::tenant::{POLICY, Tenant};
use crate::links::until_leads_all;

const INTERVAL: Duration = Duration::from_millis(100);

/// Answers in the conversation of anna.
struct Bot {
    client: Client,
    conversation: String,
}

impl Bot {
    async fn joining(tenant: &Tenant<'_>, node: u64) -> Self {
        let option = tenant.chat("anna").await;
        Self {
            client: tenant.cluster.client_of(node, tenant.name).await,
            conversation: option.trim_start_matches("--id ").to_owned(),
        }
    }

    fn answer(&self, text: &str) -> MessageInput {
        let author = input::participant(ParticipantKind::Bot, "bot");
        MessageInput {
            request_id: "answer".to_owned(),
            ..input::text_message(&self.conversation, author, "support", text)
        }
    }

    /// Returns the reason and the field of a refusal.
    async fn send(&self, number: u64, message: MessageInput) -> Result<(), String> {
        let request = SendDraftRequest {
            message: Some(message),
            number,
            ..Default::default()
        };
        let sent = Box::pin(self.client.send_draft(request)).await;
        sleep(INTERVAL).await;
        sent.map(drop).map_err(|error| {
            let refusal = format!("{} {}", error.reason, error.field.as_deref().unwrap_or_default());
            refusal.trim_end().to_owned()
        })
    }
}

async fn visitors_tail(tenant: &Tenant<'_>, node: u64) -> RawTail {
    RawTail::open(tenant, "anna", "subject", "anna", node).await
}

#[test]
fn a_draft_reaches_every_node_until_its_message_is_stored() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "drafts").await;
        let bot = Bot::joining(&tenant, 2).await;
        let mut tails = join_all(cluster.nodes().into_iter().map(|it| visitors_tail(&tenant, it))).await;
        bot.send(1, bot.answer("Hel")).await.unwrap();
        let ack = bot.client.append(bot.answer("Hello")).await.unwrap();
        tenant.run("redact --ref anna --seq 2 --reason sensitive").await;
        bot.send(2, bot.answer("Hell")).await.unwrap();

        for tail in &mut tails {
            let Some(Ok(Event::Draft(draft))) = tail.event().await else {
                panic!("expected a draft");
            };
            assert_eq!((draft.number, &*draft.text), (1, "Hel"));
            assert_eq!(draft.message_id, ack.message_id);
            assert_eq!(draft.author.unwrap().subject, "bot");
            assert_eq!(tail.events().await, ["message Hello", "redacted"]);
        }
    });
}

async fn log_bytes(cluster: &Cluster) -> u64 {
    let groups = cluster.status_of(1).await.groups;
    groups.iter().map(|group| group.log_bytes).sum()
}

#[test]
fn an_answer_in_800_drafts_writes_as_much_log_as_one_append() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "log").await;
        let bot = Bot::joining(&tenant, 1).await;
        // It creates the bot's key, and the first ledger entry of the reader.
        let mut tail = visitors_tail(&tenant, 2).await;
        bot.send(1, bot.answer("Hi")).await.unwrap();
        assert_eq!(tail.events().await, ["draft Hi"]);
        sleep(Duration::from_secs(10)).await;
        let text = "word ".repeat(800);

        let before = log_bytes(cluster).await;
        let stream = async {
            for number in 1..=800 {
                let draft = bot.answer(&text[..5 * number]);
                bot.send(number as u64 + 1, draft).await.unwrap();
            }
        };
        let ((), events) = tokio::join!(stream, tail.events());
        assert_eq!(events.len(), 800);
        let streamed = log_bytes(cluster).await;
        bot.client.append(bot.answer(&text)).await.unwrap();
        let by_append = log_bytes(cluster).await - streamed;

        // The cluster writes its time and its ledger meanwhile.
        let by_drafts = streamed - before;
        assert!(by_drafts < by_append, "{by_drafts} and {by_append} bytes");
    });
}

#[test]
fn a_card_number_that_is_streamed_digit_by_digit_is_never_shown() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "masked");
        let policy = POLICY.replacen("basis = \"contract\"", "basis = \"contract\"\nmasking = true", 1);
        let file = tenant.write("policy.toml", &policy);
        tenant.run(&format!("policy apply {file}")).await;
        let bot = Bot::joining(&tenant, 1).await;
        let mut tail = visitors_tail(&tenant, 2).await;

        let text = "Card 4111 1111 1111 1111, ok";
        for end in "Card 4".len()..=text.len() {
            bot.send(end as u64, bot.answer(&text[..end])).await.unwrap();
        }
        let mut events = tail.events().await;
        events.dedup();
        let masked = ["", " ", " o", " ok"].map(|end| format!("draft Card **** **** **** 1111,{end}"));
        assert_eq!(events[0], "draft Card ");
        assert_eq!(events[1..], masked);
    });
}

/// The reader's node learns of the change late, and gets the draft from a node that learns of it even later.
fn assert_stops_drafts(command: &str, about: Option<&str>) {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "stopped").await;
        until_leads_all(cluster, 1).await;
        let bot = Bot::joining(&tenant, 2).await;
        tenant.chat("bert").await;
        tenant.run("conversation assign --ref anna ida").await;
        let mut tail = RawTail::open(&tenant, "anna", "agent", "ida", 3).await;
        let draft = |text| {
            let mut draft = bot.answer(text);
            draft.parts[0].about.extend(about.map(str::to_owned));
            draft
        };
        bot.send(1, draft("before")).await.unwrap();
        assert_eq!(tail.events().await, ["draft before"]);

        // Node 2 makes the majority. It has each entry half a second before it learns of the commit.
        let slow = Duration::from_millis(250);
        cluster.world.set_delay(1, 2, slow).await;
        cluster.world.set_delay(1, 3, 2 * slow).await;
        tenant.run(&format!("{command} --node 1")).await;
        let _sent_or_refused = bot.send(2, draft("after")).await;

        let events = tail.events().await;
        assert!(events.iter().all(|it| !it.starts_with("draft")), "{events:?}");
        assert_eq!(events.len(), 1, "the tail ends");
    });
}

#[test]
fn no_draft_arrives_after_the_visitor_is_fenced() {
    assert_stops_drafts("subject erase anna", None);
}

#[test]
fn no_draft_arrives_after_a_restriction() {
    assert_stops_drafts("subject restrict anna", None);
}

#[test]
fn no_draft_arrives_after_the_restriction_of_a_person_whom_only_drafts_are_about() {
    assert_stops_drafts("subject restrict bert", Some("bert"));
}

#[test]
fn no_draft_arrives_after_the_erasure_of_a_person_whom_only_drafts_are_about() {
    assert_stops_drafts("subject erase bert", Some("bert"));
}

#[test]
fn a_draft_does_not_store_an_erased_person_again() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "mentioned").await;
        let bot = Bot::joining(&tenant, 1).await;
        tenant.chat("bert").await;
        tenant.run("subject erase bert --node 1").await;
        let mut tail = visitors_tail(&tenant, 2).await;

        let mut draft = bot.answer("Bert lives in");
        draft.parts[0].about = vec!["bert".to_owned()];
        let refusal = bot.send(1, draft).await.unwrap_err();

        assert_eq!(refusal, "ABOUT_UNKNOWN message.parts[0].about");
        assert_eq!(tail.events().await, [""; 0]);
        tenant.assert_refused("subject show bert", "NOT_FOUND").await;
    });
}

#[test]
fn no_draft_arrives_after_the_readers_removal() {
    assert_stops_drafts("conversation remove --ref anna ida", None);
}

#[test]
fn a_visitor_gets_no_draft_of_a_note() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "notes").await;
        let bot = Bot::joining(&tenant, 1).await;
        tenant.run("conversation assign --ref anna ida").await;
        let note = tenant.run("append --ref anna --private --text note").await;
        let mut visitor = visitors_tail(&tenant, 2).await;
        let mut agent = RawTail::open(&tenant, "anna", "agent", "ida", 3).await;

        let mut draft = bot.answer("Suggest a refund");
        draft.parent_message_id = note["message_id"].as_str().unwrap().to_owned();
        let refusal = bot.send(1, draft.clone()).await.unwrap_err();
        assert!(refusal.starts_with("PARENT_IS_PRIVATE"), "{refusal}");
        draft.private = true;
        bot.send(2, draft).await.unwrap();

        assert_eq!(agent.events().await, ["draft Suggest a refund"]);
        assert_eq!(visitor.events().await, [""; 0]);
    });
}

type Change = fn(&mut MessageInput);

#[test]
fn a_bad_draft_is_refused() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "refused").await;
        let bot = Bot::joining(&tenant, 1).await;
        let changes: [(Change, &str); 6] = [
            (|it| it.request_id.clear(), "request_id"),
            (|it| it.time = Some(Default::default()), "time"),
            (|it| it.parts.push(input::text("second")), "parts"),
            (|it| it.parts[0] = input::text("x".repeat(32 * 1024 + 1)), "parts"),
            (
                |it| it.author = Some(input::participant(ParticipantKind::Agent, "ida")),
                "author.kind",
            ),
            (
                |it| it.author = Some(input::participant(ParticipantKind::Bot, "anna")),
                "author.kind",
            ),
        ];
        for (change, field) in changes {
            let mut draft = bot.answer("text");
            change(&mut draft);
            let refusal = bot.send(1, draft).await.unwrap_err();
            assert_eq!(refusal, format!("INVALID_FIELD message.{field}"));
        }
        bot.send(1, bot.answer(&"x".repeat(32 * 1024))).await.unwrap();

        let mut marketing = bot.answer("offer");
        marketing.purpose = "marketing".to_owned();
        let refusal = bot.send(2, marketing).await.unwrap_err();
        assert!(refusal.starts_with("CONSENT_REQUIRED"), "{refusal}");
        tenant.run("conversation close --ref anna").await;
        let refusal = bot.send(3, bot.answer("late")).await.unwrap_err();
        assert!(refusal.starts_with("CONVERSATION_CLOSED"), "{refusal}");
    });
}
