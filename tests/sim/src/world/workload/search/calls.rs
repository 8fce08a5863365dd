//! Performs the calls of the search workload on a node.

use std::collections::BTreeSet;

use eunoe_chat::messaging::{
    Caller, ConversationName, EditInput, MessageInput, MessageRef, NewConversation, PartContent, PartInput,
};
use eunoe_chat::retention_rules::NewRetention;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::ErasureState;
use eunoe_core::data::RedactionReason;
use eunoe_node::node::Node;
use eunoe_node::services::Services;
use eunoe_proto::desk::SearchMessagesRequest;
use eunoe_rights::erasure::cancel::ErasureCanceller;
use eunoe_rights::erasure::request::{ErasureRequest, ErasureTarget, ErasureView, ErasureViewer};
use eunoe_search::Condition;
use eunoe_types::words::Words;
use eunoe_types::{ConversationId, ErasureId, RetentionPeriods, Seq, TimeMs};
use futures::future::try_join_all;

use crate::history::{Chat, Create, Person, Profile, Request, Tenant};
use crate::world::workload::names::{self, PURPOSE};

/// The tenant of this workload.
const TENANT: Tenant = Tenant(400);
/// A word of every message.
pub(super) const COMMON: &str = "common";

/// Returns a word that no other number has.
pub(super) fn word(start: &str, number: u32) -> String {
    let letters = number.to_string().into_bytes().into_iter();
    String::from_iter(
        start
            .chars()
            .chain(letters.map(|digit| char::from(digit - b'0' + b'a'))),
    )
}

/// Returns words that only one person writes. A filter seems to have all three by chance less than once in a billion.
pub(super) fn secret(person: Person) -> String {
    ["first", "second", "third"]
        .map(|start| word(start, person.0))
        .join(" ")
}

fn parts(author: Person, text: u32) -> Vec<PartInput> {
    let text = format!("{COMMON} {} {} 77 {text:04}", secret(author), word("text", text));
    vec![PartInput {
        content: PartContent::Text(text),
        about: Vec::new(),
    }]
}

/// A call that can be repeated without a further effect.
#[derive(Clone, Copy, Debug)]
pub(super) enum Call {
    PutRule,
    /// Creates a conversation, whose messages may expire by day.
    Create(Chat, Profile, bool),
    /// Appends this many texts, from a number on.
    Append(ConversationId, Person, u32, u32),
    Edit(ConversationId, Seq, Person, u32),
    Redact(ConversationId, Seq),
    /// Requests an erasure, with a hold in seconds.
    Erase(Person, Request, u32),
    Cancel(ErasureId),
    GetErasure(ErasureId),
}

/// What a call returned.
pub(super) enum Done {
    Nothing,
    Created(ConversationId),
    Erasure(ErasureId, ErasureState),
}

fn erasure(view: ErasureView) -> Done {
    Done::Erasure(view.id, view.row.state)
}

fn conversation(chat: Chat, profile: Profile, expires: bool) -> NewConversation {
    let tenant = TENANT;
    let mut new = names::conversation(&Create {
        chat,
        tenant,
        profile,
    });
    if expires {
        new.retention_class = names::CLASS_BY_DAY.into();
    }
    new
}

fn message(conversation: ConversationId, author: Person, text: u32) -> MessageInput {
    MessageInput {
        conversation,
        request_id: Some(names::request(Request(text))),
        author: names::person(author),
        parts: parts(author, text),
        purpose: PURPOSE.into(),
        time: None,
        is_private: false,
        masked: 0,
        parent: None,
    }
}

fn erasure_request(person: Person, request: Request, hold_s: u32) -> ErasureRequest {
    ErasureRequest {
        target: ErasureTarget::Subject(names::reference(person)),
        request_id: names::request(request),
        reason: 1,
        urgent: hold_s == 0,
        hold_s,
        nonce: None,
        includes_others: false,
        may_start: true,
        own_ids: false,
        person: names::requester("clerk"),
    }
}

impl Call {
    pub(super) async fn perform(self, services: &Services) -> ApiResult<Done> {
        let tenant = &names::tenant(TENANT);
        let by = &Caller::PLATFORM;
        let chat = &services.chat;
        match self {
            Self::PutRule => {
                let rule = NewRetention {
                    name: names::CLASS_BY_DAY.into(),
                    periods: RetentionPeriods {
                        message_days: 5,
                        closed_days: None,
                    },
                    after: None,
                };
                services.retention.put_retention(tenant, rule).await?;
            }
            Self::Create(number, profile, expires) => {
                let created = chat.create_conversation(tenant, by, conversation(number, profile, expires));
                return Ok(Done::Created(Box::pin(created).await?.0.id));
            }
            Self::Append(id, author, first, count) => {
                let append = |text| Box::pin(chat.append(tenant, message(id, author, text)));
                try_join_all(Vec::from_iter((first..first + count).map(append))).await?;
            }
            Self::Edit(id, seq, author, text) => {
                let input = EditInput {
                    request_id: Some(names::request(Request(text))),
                    author: names::person(author),
                    parts: parts(author, text),
                    drops_about: true,
                    expected_edits: None,
                };
                let name = ConversationName::Id(id);
                let message = MessageRef::Seq(seq);
                Box::pin(chat.edit(tenant, by, &name, &message, PURPOSE, &input)).await?;
            }
            Self::Redact(id, seq) => {
                let name = ConversationName::Id(id);
                let message = MessageRef::Seq(seq);
                Box::pin(chat.redact(tenant, by, &name, &message, PURPOSE, RedactionReason::Withdrawn))
                    .await?;
            }
            Self::Erase(person, request, hold_s) => {
                let erased = services
                    .erasure
                    .erase(tenant, by, erasure_request(person, request, hold_s));
                return Ok(erasure(Box::pin(erased).await?.view));
            }
            Self::Cancel(id) => {
                let by = ErasureCanceller {
                    caller: names::DPO,
                    person: names::requester("dpo"),
                };
                return services
                    .erasure
                    .cancel_erasure(tenant, &id, &by)
                    .await
                    .map(erasure);
            }
            Self::GetErasure(id) => {
                return Box::pin(services.erasure.erasure(None, &id, &ErasureViewer::AnyTenant))
                    .await
                    .map(erasure);
            }
        }
        Ok(Done::Nothing)
    }
}

type Place = (TimeMs, ConversationId, u64);

/// Reads all pages of a search.
async fn search(
    services: &Services,
    query: &str,
    id: Option<ConversationId>,
    size: i32,
) -> ApiResult<Vec<Place>> {
    let mut request = SearchMessagesRequest {
        query: query.to_owned(),
        purpose: PURPOSE.into(),
        page_size: size,
        ..Default::default()
    };
    let tenant = names::tenant(TENANT);
    let mut places = Vec::new();
    loop {
        let name = id.map(ConversationName::Id);
        let page = match Box::pin(services.desk.search(&tenant, &Caller::PLATFORM, name, &request)).await {
            Err(error) if id.is_some() && ["ERASED", "NOT_FOUND"].contains(&error.reason) => {
                return Ok(Vec::new());
            }
            page => page?,
        };
        places.extend(
            page.hits
                .iter()
                .map(|it| (it.message.time, it.conversation, it.message.seq.0)),
        );
        if page.next_token.is_empty() {
            return Ok(places);
        }
        request.page_token = page.next_token;
    }
}

/// Searches each conversation by itself, which never uses the index.
async fn scan(services: &Services, query: &str, ids: &[ConversationId]) -> ApiResult<BTreeSet<Place>> {
    let each = Vec::from_iter(
        ids.iter()
            .map(|id| Box::pin(search(services, query, Some(*id), 200))),
    );
    Ok(BTreeSet::from_iter(try_join_all(each).await?.concat()))
}

/// Returns how a search of the tenant differs from scans before and after it, between which data may have expired.
pub(super) async fn compare(
    services: &Services,
    query: &str,
    ids: &[ConversationId],
    size: i32,
) -> ApiResult<Option<String>> {
    let before = scan(services, query, ids).await?;
    let mut found = search(services, query, None, size).await?;
    let after = scan(services, query, ids).await?;
    found.retain(|place| ids.contains(&place.1));
    let missing = before
        .intersection(&after)
        .filter(|it| !found.contains(it))
        .count();
    let extra = found
        .iter()
        .filter(|it| !before.contains(it) && !after.contains(it))
        .count();
    let is_ordered = found.is_sorted_by(|newer, older| newer > older);
    Ok((missing + extra > 0 || !is_ordered)
        .then(|| format!("{missing} missing, {extra} too many, in order: {is_ordered}")))
}

/// Whether a node's search index can confirm a person's secret.
pub(super) fn confirms(node: &Node, person: Person) -> bool {
    let condition = Words::parse(&secret(person)).and_then(|words| Condition::of_words(&words));
    let condition = condition.expect("the words are terms");
    let confirms = node.shared.keyring.with_search_index(|index| {
        let probe = index.probe(&condition);
        index
            .tables()
            .iter()
            .any(|table| !table.read().confirmed(&probe).is_empty())
    });
    confirms.unwrap_or_default()
}
