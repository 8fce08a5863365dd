//! Tokens, notes and cases follow a person through their spellings and links.

use eunoe_client::{Token, input};
use eunoe_proto::rights::CreatePrivacyLinkRequest;
use eunoe_tests::cluster::connect;

use super::answering::open;
use super::privacy_link::holder;
use crate::cluster::run;
use crate::common::tenant::{POLICY, Tenant, caught_up, next_event};

#[test]
fn a_revocation_covers_spellings_and_visitors() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "revoking").await;
        let exact = Tenant::with_policy(cluster, "revoking-exact").await;
        shop.run("policy references case-folded").await;
        let mut links = Vec::new();
        for (tenant, subject) in [
            (&shop, "rita"),
            (&shop, "tablet"),
            (&shop, "phone"),
            (&shop, "rolf"),
            (&shop, "kiosk"),
            (&exact, "rita"),
        ] {
            tenant.chat(subject).await;
            let request = CreatePrivacyLinkRequest {
                subject: subject.into(),
                ..Default::default()
            };
            links.push((
                tenant,
                cluster
                    .client(tenant.name)
                    .await
                    .create_privacy_link(request)
                    .await
                    .unwrap()
                    .token,
            ));
        }
        for pair in ["tablet rita", "phone rita", "kiosk rolf"] {
            shop.run(&format!("subject link {pair}")).await;
        }
        let erasure = shop.run("subject erase phone --hold 3600").await;
        for subject in ["RITA", "kiosk"] {
            shop.run(&format!(
                "cluster revoke --token-subject {subject} --role operator"
            ))
            .await;
        }
        shop.run(&format!(
            "erasure cancel {}",
            erasure["request"].as_str().unwrap()
        ))
        .await;
        let mut holders = Vec::new();
        for (tenant, link) in links {
            holders.push(holder(tenant, &link).await.unwrap_or_else(|reason| reason));
        }
        let revoked = "TOKEN_REVOKED";
        assert_eq!(holders, [revoked, revoked, revoked, "rolf", revoked, "rita"]);
    });
}

#[test]
fn staff_read_no_notes_about_their_own_visitor() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "own-notes").await;
        shop.run("conversation create --ref hr --visitor guest --agent boss --purpose support")
            .await;
        shop.append("hr", "support", "help").await;
        shop.run("conversation assign --ref hr staff").await;
        let agent = shop.client_of("agent", "staff").await;
        let token = shop.token("agent", "staff").await;
        let mut tail = caught_up(&agent, "hr", "support", 1).await;
        assert_eq!(shop.lines(&format!("inbox {token}")).await.len(), 1);

        shop.run("subject link guest staff").await;
        shop.run("append --ref hr --private --text secret").await;
        shop.append("hr", "support", "thanks").await;
        shop.assert_texts(&format!("--ref hr {token}"), &["help", "thanks"])
            .await;
        assert_eq!(shop.lines(&format!("inbox {token}")).await.len(), 0);
        loop {
            if let eunoe_client::TailEvent::Message(message) = next_event(&mut tail).await.unwrap() {
                return assert_eq!((message.seq, message.private), (2, false));
            }
        }
    });
}

#[test]
fn a_tail_has_no_notes_once_the_readers_visitor_joins() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "late-visitor").await;
        shop.chat("guest").await;
        shop.run("subject link guest staff").await;
        shop.chat("anna").await;
        shop.run("conversation assign --ref anna staff").await;
        let mut tail = caught_up(&shop.client_of("agent", "staff").await, "anna", "support", 1).await;
        shop.run("conversation add --ref anna --visitor guest").await;
        shop.run("append --ref anna --private --text secret").await;
        shop.append("anna", "support", "thanks").await;
        loop {
            if let eunoe_client::TailEvent::Message(message) = next_event(&mut tail).await.unwrap() {
                return assert_eq!((message.seq, message.private), (2, false));
            }
        }
    });
}

#[test]
fn an_old_token_does_not_store_an_erased_agent() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "old-token");
        let policy = shop.write(
            "policy.toml",
            &format!("{POLICY}\n[tokens]\npurposes = [\"support\"]\n"),
        );
        shop.run(&format!("policy apply {policy}")).await;
        let guest_of = async |agent: &str| {
            let call = format!("token --tenant old-token --role subject --subject guest --agent {agent}");
            let printed = cluster.dev(&Vec::from_iter(call.split(' '))).await;
            let mut context = cluster.context("platform", shop.name, None);
            context.token = Some(Token::Text(printed["token"].as_str().unwrap().to_owned()));
            connect(context).await
        };
        let participants = async |guest: &eunoe_client::Client, request_id: &str| {
            let mut new = input::support("", Default::default(), "support");
            new.request_id = request_id.into();
            guest
                .create_conversation(new)
                .await
                .unwrap()
                .conversation
                .participants
                .len()
        };
        let of_ola = guest_of("ola").await;
        let of_pia = guest_of("pia").await;
        assert_eq!(participants(&of_ola, "first").await, 2);
        shop.run("subject erase ola --hold 3600").await;
        assert_eq!(participants(&of_ola, "second").await, 1);
        // An issuer whose clock is ahead would have dated an older token like this.
        assert_eq!(participants(&guest_of("ola").await, "third").await, 1);
        shop.assert_refused("subject show ola", "NOT_FOUND").await;
        assert_eq!(participants(&of_pia, "fourth").await, 2);

        shop.run("subject erase pia --urgent --wait destroyed").await;
        assert_eq!(participants(&of_pia, "fifth").await, 1);
    });
}

#[test]
fn a_case_rectifies_only_its_persons_messages() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "own-case").await;
        for subject in ["anna", "guest", "bert"] {
            shop.chat(subject).await;
        }
        shop.run("subject link guest anna").await;
        let of_person = open(&shop, "anna").await;
        let of_visitor = open(&shop, "guest").await;
        let rectify = |chat, case| {
            format!("subject rectify --ref {chat} --seq 1 --purpose support --text right --case {case}")
        };
        shop.assert_refused(&rectify("bert", &of_person), "NOT_FOUND")
            .await;
        shop.assert_refused(&rectify("anna", &of_visitor), "NOT_FOUND")
            .await;
        shop.run(&rectify("guest", &of_person)).await;
        for (chat, text) in [("bert", "help"), ("anna", "help"), ("guest", "right")] {
            shop.assert_texts(&format!("--ref {chat}"), &[text]).await;
        }
    });
}
