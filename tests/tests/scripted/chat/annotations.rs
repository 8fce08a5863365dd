//! Whom an annotation belongs to, and which value counts.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;

use crate::cluster::{Setup, run, run_with};
use crate::common::scenario::string;
use crate::common::tenant::Tenant;
use crate::common::threads::{shown, write};

#[test]
fn an_annotation_ends_with_everyone_whom_its_parent_is_about() {
    run(async |cluster| {
        let shop = &Tenant::with_policy(cluster, "derived").await;
        shop.run("conversation create --ref t --visitor anna").await;
        write(shop, "append --from visitor --text diagnosis").await;
        write(shop, "edit --seq 1 --text diagnosis --about wife").await;
        for node in cluster.nodes() {
            let annotate =
                format!("annotate --seq 1 --from bot --author bot --name n{node} --value x --node {node}");
            write(shop, &annotate).await;
        }
        let late = "annotate --ref t --seq 1 --from bot --author bot --name late --value x";
        shop.run("subject restrict wife").await;
        assert_eq!(shown(shop, "").await, ["WITHHELD"; 4]);
        shop.assert_refused(late, "RESTRICTED").await;
        shop.run("subject lift wife --informed").await;
        shop.run("subject erase wife").await;
        assert_eq!(shown(shop, "").await, ["ERASED"; 4]);
        shop.assert_refused(late, "ERASED").await;
    });
}

#[test]
fn an_agents_annotations_do_not_end_with_their_own_purposes() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::with_policy(cluster, "staff").await;
        shop.marketing_chat("ida").await;
        shop.consent("anna").await;
        shop.run(
            "conversation create --ref t --visitor anna --agent ida --purpose support --purpose marketing",
        )
        .await;
        let annotate = async |name: &str| {
            for (seq, purpose) in [(1, "support"), (2, "marketing")] {
                let line = format!(
                    "annotate --seq {seq} --purpose {purpose} --from agent --name {name} --value yes"
                );
                write(shop, &line).await;
            }
        };
        shop.append("t", "support", "help").await;
        shop.append("t", "marketing", "offer").await;
        annotate("before").await;
        shop.run("subject complete ida --purpose support").await;
        shop.run("consent withdraw ida --purpose marketing").await;
        annotate("after").await;
        assert_eq!(
            shown(shop, "--roots").await,
            [
                "help ida:before=yes ida:after=yes",
                "offer ida:before=yes ida:after=yes"
            ]
        );
        let export = shop.export("anna", "copy", "").await;
        assert_eq!(export.matches(r#""value":"yes""#).count(), 4);
    });
}

#[test]
fn redacting_an_annotation_brings_no_earlier_value_back() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::new(cluster, "redacted");
        shop.run("conversation create --ref t --visitor anna --agent ida")
            .await;
        write(shop, "append --from visitor --text hi").await;
        for (from, name, value) in [
            ("visitor", "vote", "1"),
            ("visitor", "mood", "2"),
            ("agent", "vote", "3"),
            ("visitor", "vote", "4"),
            ("visitor", "vote", "5"),
        ] {
            write(
                shop,
                &format!("annotate --seq 1 --from {from} --name {name} --value {value}"),
            )
            .await;
        }
        // A superseded value goes alone.
        shop.run("redact --ref t --seq 5 --reason other").await;
        let redacted = shown(shop, "").await.into_iter().filter(|it| it == "REDACTED");
        assert_eq!(redacted.count(), 1);
        shop.run("redact --ref t --seq 6 --reason other").await;
        assert_eq!(shown(shop, "--roots").await, ["hi anna:mood=2 ida:vote=3"]);
    });
}

#[test]
fn the_ack_says_when_an_annotation_gives_its_author_access() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::new(cluster, "joined");
        shop.run("conversation create --ref t --visitor anna --agent ida")
            .await;
        write(shop, "append --from visitor --text hi").await;
        for (author, joins) in [("ida", false), ("otto", true), ("otto", false)] {
            let line =
                format!("annotate --ref t --seq 1 --from agent --author {author} --name like --value 1");
            assert_eq!(
                shop.run(&line).await["annotator_joined"] == true,
                joins,
                "{author}"
            );
        }
    });
}

#[test]
fn a_toggled_reaction_displaces_no_other_authors_annotation() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::new(cluster, "toggled");
        let created = shop
            .run("conversation create --ref t --visitor anna --agent ida")
            .await;
        let root = write(shop, "append --from visitor --text insult").await;
        write(
            shop,
            "annotate --seq 1 --from agent --private --name flag --value abuse",
        )
        .await;
        let client = cluster.client_of(1, shop.name).await;
        for turn in 0..300 {
            let anna = input::participant(ParticipantKind::Visitor, "anna");
            let like = ("like", ["", "1"][turn % 2]);
            let toggle = input::annotation(string(&created, "id"), anna, "support", &root, like);
            client.append(toggle).await.unwrap();
        }
        assert_eq!(
            shown(shop, "--roots").await,
            ["insult ida:flag=abuse anna:like=1"]
        );
    });
}

#[test]
fn an_author_with_two_keys_has_one_current_value() {
    run_with(Setup::one_node(), async |cluster| {
        let shop = &Tenant::new(cluster, "reused");
        shop.run("conversation create --ref t --visitor anna --agent ida")
            .await;
        write(shop, "append --from visitor --text hi").await;
        let annotate = "annotate --seq 1 --from agent --author ida --name vote";
        write(shop, &format!("{annotate} --value old")).await;
        let erasure = shop.run("subject erase ida --hold 86400").await;
        write(shop, &format!("{annotate} --value new")).await;
        shop.run(&format!("erasure cancel {}", string(&erasure, "request")))
            .await;
        assert_eq!(shown(shop, "--roots").await, ["hi ida:vote=new"]);
        write(shop, &format!("{annotate} --take-back")).await;
        assert_eq!(shown(shop, "--roots").await, ["hi"]);
    });
}
