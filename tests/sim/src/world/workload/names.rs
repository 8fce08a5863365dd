//! Converts between the numbers in a history and the names that the servers use.

use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::messaging::{
    MaybeErased, MessageView, NewConversation, PartContent, PartInput, ParticipantView, Person as Named,
};
use eunoe_core::control::DEFAULT_CLASS;
use eunoe_core::data::{ParticipantKind, Profile as Owner, RevisionState};
use eunoe_types::{AttachmentId, Role, TenantId, limits};
use rand::rngs::SmallRng;
use rand::{Rng as _, SeedableRng as _};

use crate::history::{Content, Create, Person, Profile, Request, Row, Tenant, Text};

/// The purpose for all writes and reads.
pub(super) const PURPOSE: &str = "support";
/// The caller who cancels erasures.
pub(super) const DPO: Caller = Caller {
    as_visitor: None,
    role: Role::Dpo,
    name: None,
    country: None,
};
/// The tenant whose conversations expire some days after their messages, or after they are closed.
pub(super) const EXPIRING_TENANT: Tenant = Tenant(100);
/// The retention class of its SUPPORT conversations, whose messages expire by day.
pub(super) const CLASS_BY_DAY: &str = "days";
/// The retention class of its peer conversations, which expire after they are closed.
pub(super) const CLASS_AFTER_CLOSE: &str = "closed";

/// The base size of a file. One file in four is enlarged so that it does not fit in one chunk.
const FILE_BYTES: usize = 2_000;

/// A tenant's id.
pub(super) fn tenant(tenant: Tenant) -> TenantId {
    TenantId::new(&format!("t{}", tenant.0)).expect("a valid tenant name")
}

/// A person's reference.
pub(super) fn reference(person: Person) -> String {
    format!("person-{}", person.0)
}

/// A person as a caller identifies them.
pub(super) fn person(person: Person) -> Named {
    Named {
        subject: reference(person),
        kind: ParticipantKind::Visitor,
    }
}

/// A person who requests and cancels erasures.
pub(super) fn requester(name: &str) -> RequesterIdentity {
    RequesterIdentity {
        name: name.to_owned(),
        by_token: false,
    }
}

fn number(text: &str, prefix: &str) -> u32 {
    let number = text.strip_prefix(prefix).and_then(|digits| digits.parse().ok());
    number.expect("a server returns what it was sent")
}

/// A request id.
pub(super) fn request(request: Request) -> String {
    format!("request-{}", request.0)
}

/// A message's content.
pub(super) fn part(text: Text, about: &[Person]) -> PartInput {
    PartInput {
        content: PartContent::Text(format!("text-{}", text.0)),
        about: about.iter().map(|person| reference(*person)).collect(),
    }
}

/// A message's file, derived from its text so that it cannot be confused with another message's file.
pub(super) fn file(text: Text) -> Vec<u8> {
    let is_large = text.0.is_multiple_of(4);
    let mut bytes = vec![0; FILE_BYTES + if is_large { limits::CHUNK_BYTES_MAX } else { 0 }];
    SmallRng::seed_from_u64(text.0.into()).fill_bytes(&mut bytes);
    bytes
}

/// A file as a part of its message.
pub(super) fn attached(id: AttachmentId, about: &[Person]) -> PartInput {
    PartInput {
        content: PartContent::Attachment {
            id,
            name: "file".into(),
            content_type: "application/octet-stream".into(),
            size: 0,
        },
        about: about.iter().map(|person| reference(*person)).collect(),
    }
}

fn retention_class(create: &Create) -> &'static str {
    match (create.tenant == EXPIRING_TENANT, create.profile) {
        (false, _) => DEFAULT_CLASS,
        (true, Profile::Support(_)) => CLASS_BY_DAY,
        (true, Profile::Peer) => CLASS_AFTER_CLOSE,
    }
}

/// A request to create a conversation with a unique name.
pub(super) fn conversation(create: &Create) -> NewConversation {
    let (profile, participants) = match create.profile {
        Profile::Support(principal) => (Owner::Support, vec![person(principal)]),
        Profile::Peer => (Owner::Peer, Vec::new()),
    };
    NewConversation {
        time: None,
        profile,
        external_ref: format!("chat-{}", create.chat.0),
        request_id: String::new(),
        title: String::new(),
        participants,
        purposes: vec![PURPOSE.into()],
        retention_class: retention_class(create).into(),
        origin: Vec::new(),
        origin_file: None,
        visitor_generation: None,
    }
}

fn author(author: &ParticipantView) -> Option<Person> {
    match &author.subject {
        MaybeErased::Ok(subject) => Some(Person(number(subject, "person-"))),
        MaybeErased::Erased => None,
    }
}

/// Converts the server's view of a message for the history.
pub(super) fn row(message: &MessageView) -> Row {
    let content = message.parts.first().map(|part| part.content.clone());
    let shown = match (message.revision_state, content) {
        (RevisionState::Redacted { .. }, None) => Content::Redacted,
        (RevisionState::Original, Some(MaybeErased::Ok(PartContent::Text(text)))) => {
            Content::Text(Text(number(&text, "text-")))
        }
        (RevisionState::Edited { number: edit, .. }, Some(MaybeErased::Ok(PartContent::Text(text)))) => {
            Content::Edited(edit, Text(number(&text, "text-")))
        }
        (_, Some(MaybeErased::Ok(_))) => panic!("a server returns what it was sent"),
        (_, Some(MaybeErased::Erased) | None) => Content::Erased,
    };
    Row {
        seq: message.seq.0,
        time: message.time.0,
        author: author(&message.author),
        content: shown,
    }
}
