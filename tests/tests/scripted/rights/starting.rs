//! The start of a conversation: with its notice and consent, many in one call, and when its visitor joins.

use eunoe_client::types::{ListConsentsRequest, ParticipantKind, PurposeState, StartConversationRequest};
use eunoe_client::{Client, Outcome, input};
use futures::future::join_all;

use crate::cluster::run;
use crate::common::erasure::visitor;
use crate::common::rights::start_of;
use crate::common::tenant::Tenant;

async fn history(client: &Client, name: &str) -> Vec<(i32, String)> {
    let request = ListConsentsRequest {
        subject: visitor(name).subject,
        ..Default::default()
    };
    let history = client.list_consents(request).await.unwrap().history;
    history.into_iter().map(|it| (it.state, it.evidence)).collect()
}

#[test]
fn a_started_conversation_has_its_consent_until_that_is_withdrawn() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "starting").await;
        let client = cluster.client(tenant.name).await;
        let subject = visitor("anna").subject;
        let started = client.start_conversation(start_of("anna")).await.unwrap();
        assert_eq!(
            (started.created, started.shown.as_ref().unwrap().version),
            (true, 1)
        );
        let id = started.conversation.unwrap().id;
        for node in cluster.nodes() {
            let message = input::text_message(&id, visitor("anna"), "marketing", "offer");
            cluster
                .client_of(node, tenant.name)
                .await
                .append(message)
                .await
                .unwrap();
        }
        let again = client.start_conversation(start_of("anna")).await.unwrap();
        assert_eq!((again.created, &again.conversation.unwrap().id), (false, &id));
        assert!(again.shown == started.shown && again.decisions[0].time == started.decisions[0].time);
        assert_eq!(
            history(&client, "anna").await,
            [(PurposeState::Consented.into(), "form 7".to_owned())]
        );

        tenant
            .run(&format!("consent withdraw {subject} --purpose marketing"))
            .await;
        let mut without = start_of("anna");
        without.conversation.as_mut().unwrap().external_ref = "second".into();
        let with = without.clone();
        without.consented_purposes.clear();
        assert_eq!(
            client.start_conversation(without).await.err().unwrap().reason,
            "PURPOSE_ENDED"
        );
        assert!(client.start_conversation(with).await.unwrap().created);
        tenant.append("second", "marketing", "new").await;
        let export = tenant.export(&subject, "anna", "").await;
        assert!(export.contains("\"new\"") && !export.contains("\"offer\""));
    });
}

#[test]
fn a_refused_start_stores_nothing() {
    run(async |cluster| {
        type Change = fn(&mut StartConversationRequest);
        let tenant = Tenant::with_policy(cluster, "unstarted").await;
        let client = cluster.client(tenant.name).await;
        tenant.chat(&visitor("known").subject).await;
        let changes: [(Change, &str); 7] = [
            (|it| it.preselected = true, "preselected"),
            (|it| it.method = 0, "method"),
            (|it| it.notice_version = 9, "notice"),
            (
                |it| it.consented_purposes.push("support".into()),
                "consented_purposes[1]",
            ),
            (
                |it| it.consented_purposes.push("marketing".into()),
                "consented_purposes",
            ),
            (
                |it| it.conversation.as_mut().unwrap().purposes.push("x".into()),
                "conversation.purposes[1]",
            ),
            (|it| it.consented_purposes.clear(), ""),
        ];
        for (change, field) in changes {
            for name in ["new", "known"] {
                let mut request = start_of(name);
                request.conversation.as_mut().unwrap().external_ref = "refused".into();
                change(&mut request);
                let error = client.start_conversation(request).await.err().unwrap();
                assert_eq!(
                    (error.field.as_deref().unwrap_or(""), error.outcome),
                    (field, Outcome::NoEffect),
                    "{error}"
                );
            }
        }
        tenant
            .assert_refused(&format!("subject show {}", visitor("new").subject), "NOT_FOUND")
            .await;
        assert_eq!(history(&client, "known").await, []);
    });
}

#[test]
fn concurrent_starts_make_one_person_and_one_conversation() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "racing").await;
        let clients = join_all(
            cluster
                .nodes()
                .into_iter()
                .map(|node| cluster.client_of(node, tenant.name)),
        )
        .await;
        for name in ["anna", "bert", "cleo", "dora"] {
            let started = join_all(
                clients
                    .iter()
                    .map(|client| client.start_conversation(start_of(name))),
            )
            .await;
            let ids = Vec::from_iter(started.into_iter().map(|it| it.unwrap().conversation.unwrap().id));
            assert!(ids.iter().all(|id| *id == ids[0]));
            tenant.append(name, "marketing", "offer").await;
            assert!(!history(&clients[0], name).await.is_empty());
        }
        // Of different people who ask for one name, only one gets a key, with their agent.
        for round in 0..4 {
            let names = Vec::from_iter((0..clients.len()).map(|node| format!("rival-{round}-{node}")));
            let creations = clients.iter().zip(&names).map(|(client, name)| {
                let mut new = input::support(format!("contested-{round}"), visitor(name), "support");
                new.participants.push(input::participant(
                    ParticipantKind::Agent,
                    format!("agent-{name}"),
                ));
                client.create_conversation(new)
            });
            let results = join_all(creations).await;
            assert_eq!(results.iter().flatten().count(), 1);
            for (name, _) in names.iter().zip(results).filter(|(_, result)| result.is_err()) {
                for subject in [visitor(name).subject, format!("agent-{name}")] {
                    tenant
                        .assert_refused(&format!("subject show {subject}"), "NOT_FOUND")
                        .await;
                }
            }
        }
    });
}

#[test]
fn each_of_many_creations_has_its_own_result() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "many").await;
        let client = cluster.client(tenant.name).await;
        // More than one call takes. Every hundredth lacks consent, and the last repeats the second.
        let request = |number: usize| {
            let purpose = if number.is_multiple_of(100) {
                "marketing"
            } else {
                "support"
            };
            input::support(format!("chat-{number}"), visitor(&format!("{number}")), purpose)
        };
        let numbers = Vec::from_iter((0..520).chain([1]));
        let results = client
            .create_conversations(numbers.iter().copied().map(request).collect())
            .await;
        assert_eq!(results.len(), numbers.len());
        for (at, (number, result)) in numbers.into_iter().zip(results).enumerate() {
            let result = result.map(|it| (it.conversation.external_ref, it.created));
            let expected = match number.is_multiple_of(100) {
                true => Err("CONSENT_REQUIRED".into()),
                false => Ok((format!("chat-{number}"), at == number)),
            };
            assert_eq!(result.map_err(|error| error.reason), expected);
        }
    });
}

#[test]
fn every_node_applies_the_rules_of_a_visitor_who_has_just_joined() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "joining").await;
        let clients = join_all(
            cluster
                .nodes()
                .into_iter()
                .map(|node| cluster.client_of(node, tenant.name)),
        )
        .await;
        let agent = input::participant(ParticipantKind::Agent, "bert");
        for (number, joined_at) in clients.iter().enumerate() {
            let mut opened = input::support(format!("chat-{number}"), agent.clone(), "support");
            opened.purposes.push("marketing".into());
            let id = joined_at
                .create_conversation(opened)
                .await
                .unwrap()
                .conversation
                .id;
            let offer_everywhere = async || {
                let offer = || input::text_message(&id, agent.clone(), "marketing", "offer");
                let acks = join_all(clients.iter().map(|client| client.append(offer()))).await;
                Vec::from_iter(acks.into_iter().map(|ack| ack.err().map(|error| error.reason)))
            };
            assert_eq!(offer_everywhere().await, [None, None, None]);
            joined_at
                .append(input::text_message(&id, visitor("anna"), "support", "help"))
                .await
                .unwrap();
            assert_eq!(offer_everywhere().await, vec![Some("CONSENT_REQUIRED".into()); 3]);
        }
    });
}
