//! The customers of a tenant with a policy. Each consents, chats with an agent through a feed and batched
//! appends, is found in the inbox and by a search, and gets an export. Most then use a right, after which
//! every node must hide exactly what that right covers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use eunoe_client::desk_types::{
    AssignConversationRequest, InboxFilter, ListInboxRequest, SearchMessagesRequest,
};
use eunoe_client::types::export_subject_response::Item;
use eunoe_client::types::{
    Attribute, ExportSubjectRequest, HoldGround, Message, PlaceHoldRequest, ReleaseHoldRequest,
    RestrictSubjectRequest, RestrictionGround, SetAttributesRequest, WithdrawConsentRequest, part,
    place_hold_request,
};
use eunoe_client::{Client, ClientError, MessageQuery, TailEvent, TailStart, input};
use eunoe_tests::cluster::{Cluster, connect};
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use futures::TryStreamExt as _;
use tokio::task::JoinHandle;

use crate::common::tenant::{Tenant, record_consent, until_upgraded};
use crate::erasure::{PURPOSE, erase, subject, visitor};
use crate::load::Anomalies;

const TENANT: &str = "shop";
const MARKETING: &str = "marketing";
const NOTICE: &str = "chat";
/// Attempts at one export.
const EXPORTS_MAX: usize = 5;
/// Time until the review of a hold.
const REVIEW_IN: Duration = Duration::from_hours(30 * 24);
/// Each customer's messages, with their purposes.
const MESSAGES: [(&str, &str); 2] = [(PURPOSE, "help"), (MARKETING, "offer")];

/// The right that a customer uses at the end.
#[derive(Clone, Copy, Debug)]
enum Right {
    None,
    Withdrawal,
    Restriction,
    Erasure,
    /// An erasure that a legal hold defers until the end of the round.
    HeldErasure,
}

pub(super) struct Customer {
    name: String,
    conversation: String,
    right: Right,
    hold: Option<String>,
}

/// Serves one customer after another.
pub(super) struct CustomerLoad {
    ended: Arc<AtomicBool>,
    task: JoinHandle<Vec<Customer>>,
}

pub(super) async fn apply_policy(cluster: &Cluster) {
    until_upgraded(cluster).await;
    Tenant::with_policy(cluster, TENANT).await;
}

/// Compares what a node shows of these customers with what their rights allow.
pub(super) async fn check(cluster: &Cluster, node: u64, customers: &[Customer]) -> Anomalies {
    let client = cluster.client_of(node, TENANT).await;
    let mut anomalies = Anomalies::default();
    let found = search_tenant(&client).await;
    for customer in customers {
        let differences = [customer.compare(&client).await, customer.compare_search(&found)];
        for difference in differences.into_iter().flatten() {
            anomalies.other.push(format!("node {node}: {difference}"));
        }
    }
    anomalies
}

/// Returns the conversations in which a search finds the first message. Unlike a search of one person, it uses
/// the index.
async fn search_tenant(client: &Client) -> BTreeSet<String> {
    let mut search = SearchMessagesRequest {
        query: "help".into(),
        purpose: PURPOSE.into(),
        page_size: 200,
        ..Default::default()
    };
    let mut found = BTreeSet::new();
    loop {
        let page = client.search_messages(search.clone()).await.unwrap();
        for hit in page.hits {
            assert!(found.insert(hit.conversation_id), "a message is found twice");
        }
        if page.next_page_token.is_empty() {
            return found;
        }
        search.page_token = page.next_page_token;
    }
}

/// Releases the holds of these customers, and waits until their deferred erasures have started.
pub(super) async fn release_holds(cluster: &Cluster, customers: &mut [Customer]) {
    let client = cluster.client(TENANT).await;
    let dpo = dpo(cluster).await;
    for customer in &mut *customers {
        if let Some(hold_id) = customer.hold.take() {
            let request = ReleaseHoldRequest {
                hold_id,
                ..Default::default()
            };
            dpo.release_hold(request).await.unwrap();
        }
    }
    for customer in customers {
        if matches!(customer.right, Right::HeldErasure) {
            customer.right = Right::Erasure;
            until_true("a deferred erasure starts", async || {
                customer.compare(&client).await.is_none()
            })
            .await;
        }
    }
}

async fn dpo(cluster: &Cluster) -> Client {
    connect(cluster.context("dpo", TENANT, None)).await
}

impl CustomerLoad {
    /// `prefix` starts the customers' names.
    pub(super) async fn start(cluster: &Cluster, prefix: String) -> Self {
        let client = cluster.client(TENANT).await.with_batched_appends();
        let dpo = dpo(cluster).await;
        let ended = Arc::new(AtomicBool::new(false));
        let has_ended = Arc::clone(&ended);
        let task = tokio::spawn(async move {
            let rights = [
                Right::None,
                Right::Withdrawal,
                Right::Restriction,
                Right::Erasure,
                Right::HeldErasure,
            ];
            let mut customers = Vec::new();
            while customers.len() < rights.len() || !has_ended.load(Ordering::Relaxed) {
                let number = customers.len();
                let served = serve(
                    &client,
                    &dpo,
                    format!("{prefix}-{number}"),
                    rights[number % rights.len()],
                );
                customers.push(Box::pin(served).await);
            }
            customers
        });
        Self { ended, task }
    }

    /// Stops, once every right has been used.
    pub(super) async fn end(self) -> Vec<Customer> {
        self.ended.store(true, Ordering::Relaxed);
        self.task.await.unwrap()
    }
}

async fn serve(client: &Client, dpo: &Client, name: String, right: Right) -> Customer {
    record_consent(client, &visitor(&name).subject, NOTICE, MARKETING, String::new()).await;
    let mut request = input::support(&name, visitor(&name), PURPOSE);
    request.purposes.push(MARKETING.into());
    let created = client.create_conversation(request).await.unwrap();
    let mut customer = Customer {
        name,
        conversation: created.conversation.id,
        right,
        hold: None,
    };
    Box::pin(customer.chat(client)).await;
    Box::pin(customer.is_found_by_the_desk(client)).await;
    Box::pin(customer.gets_an_export(client)).await;
    Box::pin(customer.use_right(client, dpo)).await;
    assert_eq!(customer.compare(client).await, None);
    assert_eq!(customer.compare_search(&search_tenant(client).await), None);
    customer
}

fn texts(messages: impl IntoIterator<Item = Message>) -> Vec<String> {
    let parts = messages.into_iter().flat_map(|message| message.parts);
    let texts = parts.filter_map(|part| match part.content {
        Some(part::Content::Text(text)) => Some(text),
        Some(_) | None => None,
    });
    texts.collect()
}

impl Customer {
    fn subject(&self) -> String {
        visitor(&self.name).subject
    }

    async fn chat(&self, client: &Client) {
        let mut feed = client.feed();
        feed.subscribe(input::by_id(&self.conversation), PURPOSE, TailStart::AfterSeq(0));
        for (purpose, text) in MESSAGES {
            let message = input::text_message(&self.conversation, visitor(&self.name), purpose, text);
            client.append(message).await.unwrap();
        }
        let first = tokio::time::timeout(WAIT_TIMEOUT, Box::pin(feed.next())).await;
        let (_, event) = first.expect("the feed delivers").unwrap();
        let TailEvent::Message(message) = event.unwrap() else {
            panic!("the first event of {} is not a message", self.name);
        };
        assert_eq!(texts([*message]), ["help"]);
        let email = Attribute {
            name: "email".into(),
            value: format!("{}@nord.example", self.name),
            ..Default::default()
        };
        let request = SetAttributesRequest {
            subject: self.subject(),
            purpose: PURPOSE.into(),
            attributes: vec![email],
            ..Default::default()
        };
        client.set_attributes(request).await.unwrap();
    }

    async fn is_found_by_the_desk(&self, client: &Client) {
        let assignment = AssignConversationRequest {
            conversation: Some(input::by_id(&self.conversation)),
            purpose: PURPOSE.into(),
            assignee: "agent/ute".into(),
            ..Default::default()
        };
        client.assign_conversation(assignment.clone()).await.unwrap();
        let filter = InboxFilter {
            purpose: PURPOSE.into(),
            assignee: assignment.assignee,
            ..Default::default()
        };
        let inbox = ListInboxRequest {
            filter: Some(filter),
            page_size: 1,
            ..Default::default()
        };
        let newest = client.list_inbox(inbox).await.unwrap().entries.remove(0);
        assert_eq!(newest.conversation.unwrap().id, self.conversation);
        let search = SearchMessagesRequest {
            query: "help".into(),
            purpose: PURPOSE.into(),
            subject: self.subject(),
            ..Default::default()
        };
        let hits = client.search_messages(search).await.unwrap().hits;
        assert_eq!(texts(hits.into_iter().filter_map(|hit| hit.message)), ["help"]);
    }

    async fn gets_an_export(&self, client: &Client) {
        // An export cannot be resumed, so an interrupted one starts again.
        let mut attempts = 1..EXPORTS_MAX;
        let items = loop {
            match self.export(client).await {
                Err(error) if error.is_retryable() && attempts.next().is_some() => {}
                result => break result.unwrap(),
            }
        };
        let mut messages = Vec::new();
        let mut attributes = Vec::new();
        for item in items {
            if let Item::Message(message) = item {
                messages.push(message);
            } else if let Item::Attribute(attribute) = item {
                attributes.push(attribute.value);
            }
        }
        assert_eq!(texts(messages), ["help", "offer"]);
        assert_eq!(attributes, [format!("{}@nord.example", self.name)]);
    }

    async fn export(&self, client: &Client) -> Result<Vec<Item>, ClientError> {
        let request = ExportSubjectRequest {
            subject: self.subject(),
            ..Default::default()
        };
        let responses = client.export_subject(request).await?.into_stream();
        let responses: Vec<_> = responses.try_collect().await?;
        Ok(responses.into_iter().filter_map(|it| it.item).collect())
    }

    async fn use_right(&mut self, client: &Client, dpo: &Client) {
        match self.right {
            Right::None => {}
            Right::Withdrawal => {
                let request = WithdrawConsentRequest {
                    subject: self.subject(),
                    purpose: MARKETING.into(),
                    ..Default::default()
                };
                client.withdraw_consent(request).await.unwrap();
            }
            Right::Restriction => {
                let request = RestrictSubjectRequest {
                    subject: self.subject(),
                    ground: RestrictionGround::Accuracy.into(),
                    ..Default::default()
                };
                client.restrict_subject(request).await.unwrap();
            }
            Right::Erasure => drop(erase(client, subject(&self.name, false)).await),
            Right::HeldErasure => {
                let request = PlaceHoldRequest {
                    target: Some(place_hold_request::Target::Subject(self.subject())),
                    ground: HoldGround::LegalClaims.into(),
                    review_time: Some((SystemTime::now() + REVIEW_IN).into()),
                    ..Default::default()
                };
                self.hold = Some(dpo.place_hold(request).await.unwrap().hold.unwrap().id);
                let erasure = client.erasures().request(subject(&self.name, false)).await;
                assert_eq!(erasure.err().unwrap().reason, "LEGAL_HOLD");
            }
        }
    }

    /// Describes the difference between what a search of the tenant found and what it should find.
    fn compare_search(&self, found: &BTreeSet<String>) -> Option<String> {
        let is_found = found.contains(&self.conversation);
        let is_readable = matches!(self.right, Right::None | Right::Withdrawal);
        (is_found != is_readable).then(|| format!("{} found: {is_found} after {:?}", self.name, self.right))
    }

    /// Describes the difference between what reads return and what they should return. A read for each purpose
    /// gives the readable texts, or the reason for its refusal.
    async fn compare(&self, client: &Client) -> Option<String> {
        let mut seen = Vec::new();
        for (purpose, _) in MESSAGES {
            let query = MessageQuery::all(input::by_id(&self.conversation), purpose);
            match client.list_messages(query).next_page().await {
                Err(error) if !error.is_retryable() => seen.push(error.reason.into_owned()),
                page => seen.extend(texts(page.unwrap().unwrap().messages)),
            }
        }
        seen.sort();
        seen.dedup();
        let expected: &[&str] = match self.right {
            Right::None => &["help", "offer"],
            Right::Withdrawal => &["PURPOSE_ENDED", "help"],
            // A fence would leave tombstones instead.
            Right::Restriction | Right::HeldErasure => &["RESTRICTED"],
            // The messages remain as tombstones, without text.
            Right::Erasure => &[],
        };
        (seen != expected).then(|| format!("{} shows {seen:?} after {:?}", self.name, self.right))
    }
}
