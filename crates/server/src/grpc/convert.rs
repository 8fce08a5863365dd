//! Conversions from the node's results to protocol messages.

use eunoe_chat::messaging::{
    Ack, Annotation, ConversationView, EditAck, MaybeErased, MessageView, PartContent, PartView,
    ParticipantView, Piece, RedactionAck,
};
use eunoe_core::data::{ConversationState, Parent, ParticipantKind, Profile, RedactionReason, RevisionState};

pub(super) use eunoe_chat::wire::timestamp;
use eunoe_proto::chat as proto;
use eunoe_types::TimeMs;

fn kind(kind: ParticipantKind) -> proto::ParticipantKind {
    match kind {
        ParticipantKind::Visitor => proto::ParticipantKind::Visitor,
        ParticipantKind::Agent => proto::ParticipantKind::Agent,
        ParticipantKind::Bot => proto::ParticipantKind::Bot,
    }
}

/// The state of an item that has no content.
fn unavailable(is_withheld: bool) -> proto::ContentState {
    match is_withheld {
        true => proto::ContentState::Withheld,
        false => proto::ContentState::Erased,
    }
}

/// A participant.
pub(super) fn participant(view: ParticipantView) -> proto::Participant {
    let (subject, state) = match view.subject {
        MaybeErased::Ok(subject) => (subject, proto::ContentState::Ok),
        MaybeErased::Erased => (String::new(), unavailable(view.withheld)),
    };
    proto::Participant {
        subject,
        kind: kind(view.kind).into(),
        state: state.into(),
    }
}

fn part(view: PartView) -> proto::Part {
    let content = view.content.ok().map(|content| match content {
        PartContent::Text(text) => proto::part::Content::Text(text),
        PartContent::Data { content_type, value } => {
            proto::part::Content::Data(proto::Data { content_type, value })
        }
        PartContent::Quote(id) => proto::part::Content::QuotedMessageId(id.to_string()),
        PartContent::Attachment {
            id,
            name,
            content_type,
            size,
        } => proto::part::Content::Attachment(proto::Attachment {
            id: id.to_string(),
            name,
            content_type,
            size,
        }),
    });
    let state = match content {
        Some(_) => proto::ContentState::Ok,
        None => unavailable(view.withheld),
    };
    proto::Part {
        content,
        about: view.about,
        state: state.into(),
    }
}

/// A message.
pub(super) fn message(view: MessageView) -> proto::Message {
    let erased = view
        .parts
        .iter()
        .filter(|part| matches!(part.content, MaybeErased::Erased))
        .count();
    let state = match erased {
        _ if matches!(view.revision_state, RevisionState::Redacted { .. }) => proto::ContentState::Redacted,
        // A message has at least one part, so one without any has had them all erased.
        _ if erased == view.parts.len() => unavailable(view.withheld),
        0 => proto::ContentState::Ok,
        _ => proto::ContentState::PartlyErased,
    };
    let own = Parent::is_annotated(view.parent).then(|| annotation(&view));
    let children = view.children.map(|it| *it).unwrap_or_default();
    proto::Message {
        parent_message_id: view.parent.map(|it| it.id.to_string()).unwrap_or_default(),
        annotation: own,
        replies: children.replies,
        annotations: children.annotations.iter().map(annotation).collect(),
        more_annotations: children.has_more_annotations,
        id: view.id.to_string(),
        seq: view.seq.0,
        time: Some(timestamp(view.time)),
        author: Some(participant(view.author)),
        parts: view.parts.into_iter().map(part).collect(),
        state: state.into(),
        private: view.is_private,
        purpose_index: view.purpose.into(),
        edits: view.revision_state.edits(),
        edit_time: match view.revision_state {
            RevisionState::Edited { time, .. } => Some(timestamp(time)),
            RevisionState::Original | RevisionState::Redacted { .. } => None,
        },
        redaction: match view.revision_state {
            RevisionState::Redacted { reason, time, .. } => Some(redaction(reason, time)),
            RevisionState::Original | RevisionState::Edited { .. } => None,
        },
    }
}

fn annotation(view: &MessageView) -> proto::Annotation {
    let Annotation { name, value } = view.annotation().unwrap_or_default();
    proto::Annotation {
        name,
        value,
        author: Some(participant(view.author.clone())),
        seq: view.seq.0,
        private: view.is_private,
    }
}

fn redaction(reason: RedactionReason, time: TimeMs) -> proto::Redaction {
    let reason = match reason {
        RedactionReason::Withdrawn => proto::RedactionReason::Withdrawn,
        RedactionReason::Sensitive => proto::RedactionReason::Sensitive,
        RedactionReason::Abuse => proto::RedactionReason::Abuse,
        RedactionReason::Other => proto::RedactionReason::Other,
    };
    proto::Redaction {
        reason: reason.into(),
        time: Some(timestamp(time)),
    }
}

/// A piece of an attachment.
pub(super) fn draft(view: MessageView, number: u64) -> proto::Draft {
    let mut message = message(view);
    let text = match message.parts.pop().and_then(|part| part.content) {
        Some(proto::part::Content::Text(text)) => text,
        Some(_) | None => String::new(),
    };
    proto::Draft {
        message_id: message.id,
        author: message.author,
        number,
        text,
        private: message.private,
        parent_message_id: message.parent_message_id,
    }
}

pub(super) fn piece(piece: Piece) -> proto::GetAttachmentResponse {
    proto::GetAttachmentResponse {
        size: piece.size,
        offset: piece.offset,
        chunk: piece.bytes,
    }
}

/// The result of an edit.
pub(super) fn edited(edited: &EditAck) -> proto::EditMessageResponse {
    proto::EditMessageResponse {
        message_id: edited.id.to_string(),
        seq: edited.seq.0,
        edit: edited.number,
        time: Some(timestamp(edited.time)),
        replayed: edited.replayed,
        masked: edited.masked,
        state: if edited.erased || edited.withheld {
            unavailable(edited.withheld)
        } else {
            proto::ContentState::Ok
        }
        .into(),
    }
}

/// The result of a redaction.
pub(super) fn redacted(redacted: &RedactionAck) -> proto::RedactMessageResponse {
    proto::RedactMessageResponse {
        message_id: redacted.id.to_string(),
        seq: redacted.seq.0,
        redaction: Some(redaction(redacted.reason, redacted.time)),
        replayed: redacted.replayed,
    }
}

/// A conversation.
pub(super) fn conversation(view: ConversationView) -> proto::Conversation {
    let (state, close_time) = match view.state {
        ConversationState::Open => (proto::ConversationState::Open, None),
        ConversationState::Closed(time) => (proto::ConversationState::Closed, Some(timestamp(time))),
    };
    let profile = match view.profile {
        Profile::Support => proto::Profile::Support,
        Profile::Peer => proto::Profile::Peer,
    };
    let content_state = match &view.naming {
        MaybeErased::Ok(_) => proto::ContentState::Ok,
        MaybeErased::Erased => unavailable(view.withheld),
    };
    let naming = view.naming.ok().unwrap_or_default();
    let desk = view.desk;
    let people = Vec::from_iter(view.participants.into_iter().map(participant));
    let marker = |(at, seq): (usize, eunoe_types::Seq)| proto::ReadMarker {
        participant: people.get(at).cloned(),
        seq: seq.0,
    };
    let read_markers = desk.read_markers.into_iter().map(marker).collect();
    let assignee = desk.assignee.and_then(|at| people.get(at).cloned());
    let lost_removals = desk
        .lost_removals
        .iter()
        .filter_map(|at| people.get(*at).cloned());
    let lost_removals = lost_removals.collect();
    let mut participants = Vec::with_capacity(people.len());
    let mut former_participants = Vec::new();
    for (at, person) in people.into_iter().enumerate() {
        match desk.removed.contains(&at) {
            true => former_participants.push(person),
            false => participants.push(person),
        }
    }
    proto::Conversation {
        assignee,
        former_participants,
        lost_removals,
        after_loss: desk.after_loss,
        read_markers,
        labels: desk.details.labels,
        fields: desk.details.fields,
        detail_purposes: desk.detail_purposes,
        id: view.id.to_string(),
        profile: profile.into(),
        external_ref: naming.external_ref,
        title: naming.title,
        participants,
        state: state.into(),
        purposes: view.purposes,
        create_time: Some(timestamp(view.created)),
        close_time,
        head_seq: view.head.0,
        content_state: content_state.into(),
        retention_class: view.retention_class,
    }
}

/// An ack.
pub(super) fn ack(ack: &Ack) -> proto::Ack {
    proto::Ack {
        message_id: ack.id.to_string(),
        seq: ack.seq.0,
        time: Some(timestamp(ack.time)),
        position: ack.position.encode(),
        replayed: ack.replayed,
        masked: ack.masked,
        annotator_joined: ack.annotator_joined,
        state: match (ack.redacted, ack.erased || ack.withheld) {
            (true, _) => proto::ContentState::Redacted,
            (false, true) => unavailable(ack.withheld),
            (false, false) => proto::ContentState::Ok,
        }
        .into(),
    }
}
