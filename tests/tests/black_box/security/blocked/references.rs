//! Calls every RPC that takes a reference, with each way in which a reference can relate to stored data.

use std::time::Duration;

use eunoe_proto::erasure::{ErasureState, GetErasureResponse};
use eunoe_tests::wait::WAIT_TIMEOUT;
use futures::future::join_all;
use prost::Message as _;
use prost_reflect::{DescriptorPool, Kind, MessageDescriptor};

use super::calls::{Node, Protocol};
use super::person::{Canary, Person};
use super::requests::Fill;
use super::states::State;
use Effect::{Blocks, Creates, Fails, Passes, Serves};
use Whom::{Agent, Visitor};

/// How the reference in a call relates to a participant of a conversation.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Relation {
    /// It is another spelling of theirs.
    Respelled,
    /// It is that of the person whom they are linked to.
    Linked,
    /// It is theirs, and they got it during an erasure that was then cancelled.
    Reused,
    Fenced,
    Erased,
}

const RELATIONS: [Relation; 5] = [
    Relation::Respelled,
    Relation::Linked,
    Relation::Reused,
    Relation::Fenced,
    Relation::Erased,
];

#[derive(Clone, Copy)]
enum Whom {
    Visitor,
    Agent,
}

/// The first of these that a call does.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Effect {
    /// It gives the reference a new key, or brings its fenced one back.
    Creates,
    /// It makes the conversation unreadable.
    Blocks,
    /// It returns the conversation's or its visitor's content.
    Serves,
    /// A batch also passes if it refuses each of its items.
    Passes,
    Fails,
}

/// A method, its field with the reference, and the effect for each relation.
type Row = (&'static str, &'static str, Whom, [Effect; 5]);

#[rustfmt::skip]
const TABLE: &[Row] = &[
    ("CreateConversation", "subject", Visitor, [Serves, Fails, Serves, Creates, Creates]),
    ("CreateConversations", "subject", Visitor, [Serves, Passes, Serves, Creates, Creates]),
    ("StartConversation", "subject", Visitor, [Serves, Fails, Serves, Creates, Creates]),
    ("ListConversations", "subject", Visitor, [Serves, Passes, Serves, Fails, Fails]),
    ("ListSummaries", "subject", Visitor, [Serves, Passes, Serves, Fails, Fails]),
    ("AppendMessage", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("AppendMessage", "about", Agent, [Passes, Passes, Passes, Creates, Creates]),
    ("AppendMessages", "subject", Visitor, [Passes, Passes, Passes, Passes, Passes]),
    ("AppendAtomically", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("StreamAppend", "subject", Visitor, [Passes, Passes, Passes, Passes, Passes]),
    ("EditMessage", "subject", Visitor, [Passes, Fails, Passes, Fails, Fails]),
    ("PutAttachment", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("Typing", "subject", Visitor, [Passes, Fails, Passes, Fails, Fails]),
    ("SendDraft", "about", Agent, [Passes, Passes, Passes, Fails, Fails]),
    ("MarkRead", "subject", Visitor, [Serves, Fails, Serves, Fails, Fails]),
    ("SearchMessages", "subject", Visitor, [Serves, Serves, Serves, Passes, Passes]),
    ("ListInbox", "assignee", Agent, [Serves, Passes, Serves, Passes, Passes]),
    ("WatchInbox", "assignee", Agent, [Serves, Passes, Serves, Passes, Passes]),
    ("AssignConversation", "assignee", Agent, [Serves, Serves, Serves, Creates, Creates]),
    ("AddParticipant", "subject", Agent, [Serves, Serves, Serves, Creates, Creates]),
    ("RemoveParticipant", "subject", Agent, [Serves, Fails, Serves, Fails, Fails]),
    ("RectifyMessage", "about", Agent, [Passes, Passes, Passes, Creates, Creates]),
    ("RectifyAttribute", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("RecordNoticeShown", "subject", Visitor, [Passes, Passes, Passes, Creates, Creates]),
    ("RecordConsent", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("WithdrawConsent", "subject", Visitor, [Passes, Passes, Passes, Passes, Fails]),
    ("ImportConsents", "subject", Visitor, [Passes, Passes, Passes, Passes, Creates]),
    ("ListConsents", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("GetSubject", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("DescribeSubject", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("FindSubjects", "query", Visitor, [Passes, Passes, Passes, Passes, Passes]),
    ("ExportSubject", "subject", Visitor, [Serves, Serves, Serves, Fails, Fails]),
    ("ListAccesses", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("GetAttributes", "subject", Visitor, [Serves, Passes, Serves, Fails, Fails]),
    ("SetAttributes", "subject", Visitor, [Passes, Passes, Passes, Creates, Creates]),
    ("RecordDecision", "subject", Visitor, [Passes, Passes, Passes, Creates, Creates]),
    ("RequestReview", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("RestrictSubject", "subject", Visitor, [Blocks, Blocks, Blocks, Passes, Fails]),
    ("LiftRestriction", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("ObjectToPurpose", "subject", Visitor, [Blocks, Blocks, Blocks, Passes, Fails]),
    ("CompletePurpose", "subject", Visitor, [Blocks, Blocks, Blocks, Fails, Fails]),
    ("RequestErasure", "subject", Visitor, [Blocks, Blocks, Blocks, Passes, Fails]),
    ("LinkSubject", "visitor", Visitor, [Passes, Fails, Passes, Fails, Fails]),
    ("CreatePrivacyLink", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("OpenCase", "subject", Visitor, [Passes, Passes, Passes, Creates, Creates]),
    ("PlaceHold", "subject", Visitor, [Passes, Passes, Passes, Creates, Fails]),
    ("GetHandles", "subject", Visitor, [Passes, Passes, Passes, Fails, Fails]),
    ("OpenBreach", "target", Agent, [Passes, Passes, Passes, Fails, Fails]),
];

fn has_reference(message: &MessageDescriptor) -> bool {
    let names = [
        "subject", "person", "visitor", "assignee", "about", "target", "query",
    ];
    message.fields().any(|field| {
        (field.kind() == Kind::String && names.contains(&field.name()))
            || field.kind().as_message().is_some_and(has_reference)
    })
}

#[test]
fn every_method_with_a_reference_has_a_row() {
    for service in DescriptorPool::decode(eunoe_proto::DESCRIPTORS)
        .unwrap()
        .services()
    {
        for method in service.methods().filter(|it| has_reference(&it.input())) {
            // These need no tenant. `rights::identity` covers the first, and `rights::values` the second.
            // A move resolves no reference: it names people by their keys.
            let is_covered = ["RevokeTokens", "ListAuditEvents", "ImportMove"].contains(&method.name());
            assert!(
                is_covered || TABLE.iter().any(|row| row.0 == method.name()),
                "{}",
                method.name()
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_method_resolves_a_reference_as_its_row_states() {
    let (_cluster, node, _keys) = super::start(Protocol::Grpc).await;
    let tenant = Person::without_data(&node, State::Unblocked, 0);
    tenant.run("PutProcessingPolicy", &[]).await;
    let rule = eunoe_proto::policy::ReferenceRule::CaseFolded;
    tenant
        .run("PutReferenceRule", &[("rule", Fill::Number(rule as u64))])
        .await;
    let mut failures = Vec::new();
    for (at, row) in TABLE.iter().enumerate() {
        let calls = RELATIONS.map(|it| Box::pin(effect(&node, at * RELATIONS.len() + it as usize, row, it)));
        let effects = join_all(calls).await;
        if effects != row.3 {
            failures.push(format!("{} {}: {effects:?}", row.0, row.1));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Stores a conversation, and returns it with a reference that has a relation to one of its participants.
async fn prepare(node: &Node, number: usize, whom: Whom, relation: Relation) -> (Person<'_>, String) {
    let before = Person::without_data(node, State::Unblocked, number);
    let mut name = match whom {
        Visitor => before.canary(Canary::Name),
        Agent => before.agent(),
    };
    let subject = ("subject", Fill::text(&name));
    let erase = async |seconds| {
        let fields = [
            subject.clone(),
            ("hold_seconds", Fill::Number(seconds)),
            ("urgent", Fill::Yes),
        ];
        [(
            "erasure_id",
            Fill::Text(before.run("RequestErasure", &fields).await.text("id")),
        )]
    };
    let mut earlier = None;
    if relation == Relation::Reused {
        before.run("SetAttributes", std::slice::from_ref(&subject)).await;
        earlier = Some(erase(3_600).await);
    }
    let person = Box::pin(Person::with_data(node, State::Unblocked, number)).await;
    match relation {
        Relation::Respelled => name.make_ascii_uppercase(),
        Relation::Linked => {
            name = format!("known-{number}");
            person
                .run(
                    "LinkSubject",
                    &[("visitor", subject.1.clone()), ("person", Fill::text(&name))],
                )
                .await;
        }
        Relation::Reused => drop(person.run("CancelErasure", &earlier.unwrap()).await),
        Relation::Fenced => drop(erase(3_600).await),
        Relation::Erased => {
            let id = erase(0).await;
            let rekeyed = async {
                loop {
                    let response =
                        GetErasureResponse::decode(&person.run("GetErasure", &id).await.frames[0][..])
                            .unwrap();
                    if response.erasure.unwrap().state() != ErasureState::Fenced {
                        break;
                    }
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            };
            tokio::time::timeout(WAIT_TIMEOUT, rekeyed).await.unwrap();
        }
    }
    (person, name)
}

async fn effect(node: &Node, number: usize, (method, field, whom, _): &Row, relation: Relation) -> Effect {
    let (person, name) = prepare(node, number, *whom, relation).await;
    let observe = async || {
        let handles = person
            .attempt("GetHandles", &[("subject", Fill::text(&name))])
            .await
            .frames;
        (
            handles,
            person
                .attempt("ListMessages", &[])
                .await
                .canaries
                .contains(&Canary::Note),
        )
    };
    let mut fields = vec![
        (*field, Fill::text(&name)),
        ("person", Fill::Text(format!("other-{number}"))),
        ("scope", Fill::Number(1)),
    ];
    fields.extend((*method == "SearchMessages").then_some(("conversation", Fill::Unset)));
    if *method == "RectifyAttribute" {
        let opened = person.run("OpenCase", &[("subject", Fill::text(&name))]).await;
        let case = ("case_id", Fill::Text(opened.text("id")));
        person.run("ConfirmIdentity", std::slice::from_ref(&case)).await;
        fields.push(case);
    }
    let (key, was_readable) = observe().await;
    let response = person.attempt(method, &fields).await;
    match observe().await {
        (new, _) if !new.is_empty() && new != key => Creates,
        (_, false) if was_readable => Blocks,
        _ if response.canaries.iter().any(|it| *it != Canary::Name) => Serves,
        _ if response.error.is_none() => Passes,
        _ => Fails,
    }
}
