//! Replies and annotations under erasures, notes and holds.

use eunoe_client::types::ParticipantKind;
use eunoe_client::{MessageQuery, TailEvent, TailStart, input};
use serde_json::json;

use crate::cluster::{Setup, run_with};
use crate::common::scenario::string;
use crate::common::tenant::{POLICY, Tenant, caught_up, next_event};
use crate::common::threads::{shown, write};

#[test]
fn an_erasure_keeps_the_replies_of_others_and_removes_the_persons_annotations() {
    run_with(Setup::one_node(), async |cluster| {
        let peers = &Tenant::new(cluster, "peers");
        peers
            .run("conversation create --ref t --profile peer --visitor anna --visitor bert --visitor carl")
            .await;
        let root = write(peers, "append --from visitor --author anna --text question").await;
        write(
            peers,
            &format!("append --from visitor --author bert --text answer --parent {root}"),
        )
        .await;
        for (seq, author, value) in [
            (1, "bert", "1"),
            (1, "carl", "2"),
            (1, "bert", "3"),
            (2, "anna", "4"),
            (2, "carl", "5"),
        ] {
            write(
                peers,
                &format!("annotate --seq {seq} --from visitor --author {author} --name vote --value {value}"),
            )
            .await;
        }
        let thread = format!("--thread {root}");
        assert_eq!(
            shown(peers, "--roots").await,
            ["question +1 carl:vote=2 bert:vote=3"]
        );
        assert_eq!(shown(peers, &thread).await, ["answer anna:vote=4 carl:vote=5"]);

        peers.run("subject restrict carl").await;
        assert_eq!(shown(peers, "--roots").await, ["question +1 bert:vote=3"]);
        peers.run("subject lift carl --informed").await;
        peers.run("subject erase anna").await;
        assert_eq!(shown(peers, "--roots").await, ["ERASED +1"]);
        assert_eq!(shown(peers, &thread).await, ["answer carl:vote=5"]);

        // An agent's answer belongs to the visitor, but their annotation is their own too.
        let desk = &Tenant::with_policy(cluster, "desk").await;
        desk.run("conversation create --ref t --visitor anna --agent ida")
            .await;
        write(desk, "append --from agent --text answer").await;
        for from in ["agent", "visitor"] {
            write(
                desk,
                &format!("annotate --seq 1 --from {from} --name like --value {from}"),
            )
            .await;
        }
        assert_eq!(
            shown(desk, "--roots").await,
            ["answer ida:like=agent anna:like=visitor"]
        );
        assert!(desk.export("ida", "ida", "").await.contains(r#""value":"agent""#));
        for (change, directory, is_included) in
            [("restrict ida", "a", false), ("lift ida --informed", "b", true)]
        {
            desk.run(&format!("subject {change}")).await;
            assert_eq!(
                desk.export("anna", directory, "")
                    .await
                    .contains(r#""value":"agent""#),
                is_included
            );
        }
        desk.run("subject erase ida").await;
        assert_eq!(shown(desk, "--roots").await, ["answer anna:like=visitor"]);
        assert_eq!(shown(desk, "").await[1], "ERASED");
    });
}

#[test]
fn a_visitor_learns_nothing_of_notes_and_of_what_is_under_them() {
    run_with(Setup::one_node(), async |cluster| {
        let tenant = &Tenant::new(cluster, "notes");
        let policy = tenant.write(
            "policy.toml",
            &format!("{POLICY}[tokens]\npurposes = ['support']"),
        );
        tenant.run(&format!("policy apply {policy}")).await;
        let id = string(
            &tenant
                .run("conversation create --ref t --visitor anna --agent ida")
                .await,
            "id",
        );
        let note = write(tenant, "append --private --text note").await;
        let root = write(tenant, "append --from visitor --text question").await;
        for parent in [&note, &root] {
            write(
                tenant,
                &format!("append --private --text aside --parent {parent}"),
            )
            .await;
            write(
                tenant,
                &format!("annotate --private --message-id {parent} --name pin --value 1"),
            )
            .await;
        }
        let ida = input::participant(ParticipantKind::Agent, "ida");
        let mut pin = input::annotation(&id, ida, "support", &root, ("pin", "1"));
        pin.annotation.as_mut().unwrap().private = true;
        cluster.client(tenant.name).await.append(pin).await.unwrap();
        let anna = tenant.token("subject", "anna").await;
        let vote = tenant
            .run(&format!(
                "annotate --ref t --seq 1 --from visitor --name vote --value up {anna}"
            ))
            .await;
        assert_eq!(vote["seq"], 2);
        assert_eq!(
            shown(tenant, "--roots").await,
            ["note +1 ida:pin=1", "question +1 ida:pin=1 anna:vote=up"]
        );
        assert_eq!(
            shown(tenant, &format!("--roots {anna}")).await,
            ["question anna:vote=up"]
        );
        assert_eq!(shown(tenant, &format!("--thread {root} {anna}")).await, [""; 0]);
        let client = tenant.client_of("subject", "anna").await;
        let mut pages = client
            .list_messages(MessageQuery::all(input::by_id(&id), "support"))
            .roots_only();
        let page = pages.next_page().await.unwrap().unwrap();
        assert_eq!((page.head_seq, page.messages[0].annotations[0].seq), (2, 2));
        let mut tail =
            Box::pin(client.tail(input::by_id(&id), "support", TailStart::Position(page.position)))
                .await
                .unwrap();
        let answer = write(
            tenant,
            &format!("append --from agent --text answer --parent {root}"),
        )
        .await;
        let event = next_event(&mut tail).await;
        assert!(
            matches!(event, Ok(TailEvent::Message(it)) if it.seq == 3 && it.id == answer && it.parent_message_id == root)
        );
        assert_refused_parents(tenant, &anna, &note, &answer).await;
    });
}

async fn assert_refused_parents(tenant: &Tenant<'_>, anna: &str, note: &str, answer: &str) {
    for line in [
        "read --thread",
        "append --from visitor --text x --parent",
        "annotate --from visitor --name x --value x --message-id",
    ] {
        let error = async |parent: &str| tenant.error(&format!("{line} {parent} --ref t {anna}")).await;
        let hidden = error(note).await;
        let missing = error(&"0".repeat(32)).await;
        assert_eq!((&hidden["reason"], &hidden), (&json!("NOT_FOUND"), &missing));
    }
    for (parent, reason) in [(note, "PARENT_IS_PRIVATE"), (answer, "PARENT_NESTED")] {
        tenant
            .assert_refused(
                &format!("append --ref t --from agent --author new --text x --parent {parent}"),
                reason,
            )
            .await;
    }
    // No key was created for the refused author.
    tenant.assert_refused("subject show new", "NOT_FOUND").await;
}

#[test]
fn an_annotation_is_live_is_no_activity_and_works_after_closing_and_under_a_hold() {
    run_with(Setup::one_node(), async |cluster| {
        let tenant = &Tenant::with_policy(cluster, "quiet").await;
        let id = string(
            &tenant
                .run("conversation create --ref t --visitor anna --agent ida")
                .await,
            "id",
        );
        let root = write(tenant, "append --from visitor --text question").await;
        tenant.chat("bert").await;
        let client = cluster.client(tenant.name).await;
        let before = tenant.lines("inbox").await;
        let mut tail = caught_up(&client, "t", "support", 1).await;
        let status = |number: u32| {
            let author = input::participant(ParticipantKind::Visitor, "anna");
            input::annotation(&id, author, "support", &root, ("status", number.to_string()))
        };
        assert!(
            client
                .append_many((1..=300).map(status).collect())
                .await
                .iter()
                .all(Result::is_ok)
        );
        let Ok(TailEvent::Message(first)) = next_event(&mut tail).await else {
            panic!("no message")
        };
        let own = first.annotation.unwrap();
        assert_eq!(
            (&*first.parent_message_id, &*own.name, &*own.value),
            (&*root, "status", "1")
        );
        let mut after = tenant.lines("inbox").await;
        after[1]["head_seq"] = 1.into();
        assert_eq!(after, before);
        assert_eq!(
            (&after[1]["preview"], &after[1]["unread"]),
            (&json!("question"), &json!(1))
        );
        assert_eq!(tenant.run("read --ref t --roots").await["more_annotations"], true);

        tenant.run("conversation close --ref t").await;
        tenant
            .run("hold place --ref t --ground legal-claims --review 2099-01-31")
            .await;
        let rating = "annotate --seq 1 --from agent --author new --name rating --value 5 --request-id r";
        assert_eq!(write(tenant, rating).await, write(tenant, rating).await);
        write(
            tenant,
            "annotate --seq 1 --from visitor --name status --take-back",
        )
        .await;
        assert_eq!(shown(tenant, "--roots").await, ["question new:rating=5"]);
        for (line, reason) in [
            (
                format!("append --from visitor --text x --parent {root}"),
                "CONVERSATION_CLOSED",
            ),
            (rating.replace("--value 5", "--value 4"), "REQUEST_ID_REUSED"),
            (
                "subject rectify --seq 2 --text x".to_owned(),
                "MESSAGE_IS_ANNOTATION",
            ),
        ] {
            tenant.assert_refused(&format!("{line} --ref t"), reason).await;
        }
    });
}
