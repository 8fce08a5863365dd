//! Builds one conversation's line in the native import format.
//!
//! Messages with personal data are destructured without `..`, so that a new field does not compile until it
//! is exported or left out with a reason.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_cli_common::json::{insert_text, object, short, time_text};
use eunoe_cli_common::output::json_line;
use eunoe_client::types::part::Content;
use eunoe_client::types::{
    Annotation, ContentState, Conversation, ConversationState, Data, DetailPurpose, Message, Part,
    Participant, ParticipantKind, Profile,
};
use eunoe_import::RECORD_BYTES_MAX;
use serde_json::{Value, json};

use super::people::Link;
use super::summary::Counts;

/// What closes the list of turns and the object.
const END: &str = "]}\n";

/// A line whose list of turns is still open.
pub(super) struct Line {
    text: String,
    purposes: Vec<String>,
    /// The index of each turn, by the id of its message.
    indexes: HashMap<String, usize>,
    counts: Counts,
}

impl Line {
    /// Returns `None` if the people to whom the conversation belongs are erased or withheld.
    pub(super) fn new(conversation: &Conversation) -> Option<Self> {
        let Conversation {
            id,
            profile,
            external_ref,
            title,
            participants,
            state,
            purposes,
            create_time,
            close_time,
            content_state,
            retention_class,
            assignee,
            former_participants,
            labels,
            fields,
            detail_purposes,
            // Only a creation returns them.
            lost_removals: _,
            after_loss: _,
            // An import renumbers the messages, and its format has no read markers.
            head_seq: _,
            read_markers: _,
        } = conversation;
        let current = people(participants);
        let former = people(former_participants);
        let is_peer = *profile == i32::from(Profile::Peer);
        let is_readable = *content_state == i32::from(ContentState::Ok);
        let listed = current.len() + former.len();
        if !is_readable || listed == 0 || !(is_peer || has_principal(participants)) {
            return None;
        }
        let id = match external_ref.as_str() {
            "" => format!("eunoe/{id}"),
            reference => reference.to_owned(),
        };
        let is_closed = *state == i32::from(ConversationState::Closed);
        let mut head = object([
            ("id", json!(id)),
            ("profile", json!(if is_peer { "peer" } else { "support" })),
            ("status", json!(if is_closed { "closed" } else { "open" })),
            ("purposes", json!(purposes)),
            ("participants", json!(current)),
            ("former_participants", json!(former)),
            ("labels", json!(labels)),
            ("fields", json!(fields)),
            ("detail_purposes", purposes_json(detail_purposes, purposes)),
        ]);
        head.retain(|_, value| *value != json!([]) && *value != json!({}));
        insert_text(&mut head, "title", title);
        insert_text(&mut head, "retention_class", retention_class);
        insert_text(&mut head, "created_at", &time_text(create_time.as_ref()));
        insert_text(&mut head, "closed_at", &time_text(close_time.as_ref()));
        if let Some(assignee) = assignee {
            insert_text(&mut head, "assignee", &assignee.subject);
        }
        let mut text = json_line(&head.into());
        text.pop();
        text.push_str(r#","turns":["#);
        let everyone = participants.len() + former_participants.len();
        Some(Self {
            text,
            purposes: purposes.clone(),
            indexes: HashMap::new(),
            counts: Counts {
                lost_participants: (everyone - listed) as u64,
                lost_details: detail_purposes.iter().filter(|it| it.withheld).count() as u64,
                ..Counts::default()
            },
        })
    }

    /// Adds a message, or counts it as left out. `files` has the attachments by the index of their parts.
    pub(super) fn add(&mut self, message: &Message, files: HashMap<usize, Value>) {
        let Message {
            id,
            time,
            author,
            parts,
            state,
            private,
            purpose_index,
            parent_message_id,
            annotation,
            // An import renumbers the messages.
            seq: _,
            // The format has only the current content.
            edits: _,
            edit_time: _,
            redaction: _,
            // The export reads the replies and annotations themselves.
            replies: _,
            annotations: _,
            more_annotations: _,
        } = message;
        if !has_content(message) {
            return self
                .counts
                .leave_out(ContentState::try_from(*state).unwrap_or_default());
        }
        // A reply whose root is left out becomes a root.
        let parent = self.indexes.get(parent_message_id).copied();
        let content = match annotation {
            None => self.content(parts, files),
            Some(it) if it.name.is_empty() => None,
            Some(_) if parent.is_none() => return self.counts.lost_annotations += 1,
            Some(Annotation {
                name,
                value,
                author: _,
                seq: _,
                private: _,
            }) => Some(("annotation", json!({"name": name, "value": value}))),
        };
        let Some(content) = content else {
            return self.counts.leave_out(ContentState::Erased);
        };
        let author = author.clone().unwrap_or_default();
        let mut turn = object([("from", json!(role(author.kind))), content]);
        insert_text(&mut turn, "author", &author.subject);
        insert_text(&mut turn, "time", &time_text(time.as_ref()));
        if let Some(purpose) = self.purposes.get(*purpose_index as usize) {
            insert_text(&mut turn, "purpose", purpose);
        }
        if *private {
            turn.insert("private".to_owned(), true.into());
        }
        turn.extend(parent.map(|index| ("parent_turn".to_owned(), index.into())));
        let index = self.counts.messages as usize;
        if index > 0 {
            self.text.push(',');
        }
        self.text.push_str(&json_line(&turn.into()));
        self.indexes.insert(id.clone(), index);
        self.counts.messages += 1;
        self.counts.lost_authors += u64::from(author.subject.is_empty());
    }

    /// Returns the key and value of a turn's content, unless no part is left.
    fn content(
        &mut self,
        stored: &[Part],
        mut files: HashMap<usize, Value>,
    ) -> Option<(&'static str, Value)> {
        self.counts.attachments += files.len() as u64;
        let parts = stored.iter().enumerate();
        let parts = Vec::from_iter(parts.filter_map(|(index, part)| self.part(part, files.remove(&index))));
        self.counts.lost_parts += (stored.len() - parts.len()) as u64;
        match &parts[..] {
            [] => None,
            [only] if only["text"].is_string() && only["about"].is_null() => {
                Some(("text", only["text"].clone()))
            }
            _ => Some(("parts", parts.into())),
        }
    }

    fn part(&self, part: &Part, file: Option<Value>) -> Option<Value> {
        let Part {
            content,
            about,
            // Only states why the content is absent.
            state: _,
        } = part;
        let mut json = match content.as_ref()? {
            Content::Text(text) => json!({"text": text}),
            Content::Data(Data { content_type, value }) => {
                json!({"data": STANDARD.encode(value), "media_type": content_type})
            }
            Content::QuotedMessageId(id) => self.indexes.get(id).map(|index| json!({"quote": index}))?,
            Content::Attachment(_) => Value::from(object([("attachment", file?)])),
        };
        if !about.is_empty() {
            json["about"] = json!(about);
        }
        Some(json)
    }

    /// Returns whether an import would reject the line.
    pub(super) fn is_too_large(&self) -> bool {
        self.text.len() + END.len() > RECORD_BYTES_MAX
    }

    /// Returns the line with its line feed.
    pub(super) fn finish(mut self, links: &[Link]) -> (String, Counts) {
        let links = links
            .iter()
            .map(|(visitor, person)| json!({"visitor": visitor, "person": person}));
        match links.len() {
            0 => self.text.push_str(END),
            _ => self
                .text
                .push_str(&format!("],\"links\":{}}}\n", json_line(&links.collect()))),
        }
        (self.text, self.counts)
    }
}

/// Returns whether a message can be exported. An import would attribute the message of a visitor without a
/// reference to another visitor.
pub(super) fn has_content(message: &Message) -> bool {
    let is_attributable = |who: &Participant| {
        !who.subject.is_empty() || matches!(who.kind(), ParticipantKind::Agent | ParticipantKind::Bot)
    };
    matches!(message.state(), ContentState::Ok | ContentState::PartlyErased)
        && message.author.as_ref().is_some_and(is_attributable)
}

/// Whether the person whom a support conversation is about has a readable reference.
fn has_principal(participants: &[Participant]) -> bool {
    let visitor = participants
        .iter()
        .find(|who| who.kind() == ParticipantKind::Visitor);
    visitor
        .or(participants.first())
        .is_some_and(|who| !who.subject.is_empty())
}

/// A conversation with one purpose needs no list.
fn purposes_json(details: &[DetailPurpose], purposes: &[String]) -> Value {
    let served = details
        .iter()
        .filter(|it| it.title || !it.labels.is_empty() || !it.fields.is_empty());
    served.filter(|_| purposes.len() > 1).map(purpose_json).collect()
}

fn purpose_json(details: &DetailPurpose) -> Value {
    let DetailPurpose {
        purpose,
        labels,
        fields,
        title,
        // It then names nothing.
        withheld: _,
    } = details;
    json!({"purpose": purpose, "labels": labels, "fields": fields, "title": title})
}

fn role(kind: i32) -> String {
    let kind = ParticipantKind::try_from(kind).unwrap_or_default();
    short(kind.as_str_name(), "PARTICIPANT_KIND_").to_lowercase()
}

fn people(participants: &[Participant]) -> Vec<Value> {
    let readable = participants.iter().filter_map(|who| {
        let Participant {
            subject,
            kind,
            // Only states why the reference is empty.
            state: _,
        } = who;
        (!subject.is_empty()).then(|| json!({"subject": subject, "kind": role(*kind)}))
    });
    readable.collect()
}

#[cfg(test)]
mod tests {
    use eunoe_client::input;

    use super::*;

    #[test]
    fn quotes_count_only_the_exported_turns_and_what_is_left_out_is_counted() {
        let visitor = input::participant(ParticipantKind::Visitor, "v");
        let conversation = Conversation {
            id: "0c".to_owned(),
            participants: vec![visitor.clone(), input::participant(ParticipantKind::Agent, "")],
            purposes: vec!["support".to_owned()],
            content_state: ContentState::Ok.into(),
            ..Default::default()
        };
        let mut line = Line::new(&conversation).unwrap();
        for (id, state, parts) in [
            ("01", ContentState::Redacted, vec![]),
            ("02", ContentState::Ok, vec![input::text("Hi")]),
            (
                "03",
                ContentState::PartlyErased,
                vec![input::quote("01"), input::quote("02"), Part::default()],
            ),
        ] {
            let message = Message {
                id: id.to_owned(),
                author: Some(visitor.clone()),
                state: state.into(),
                parts,
                ..Default::default()
            };
            line.add(&message, HashMap::new());
        }
        let (text, counts) = line.finish(&[]);
        let expected = json!({
            "id": "eunoe/0c", "profile": "support", "status": "open", "purposes": ["support"],
            "participants": [{"subject": "v", "kind": "visitor"}],
            "turns": [
                {"from": "visitor", "author": "v", "purpose": "support", "text": "Hi"},
                {"from": "visitor", "author": "v", "purpose": "support", "parts": [{"quote": 0}]},
            ],
        });
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), expected);
        assert_eq!(
            (
                counts.messages,
                counts.redacted,
                counts.lost_parts,
                counts.lost_participants
            ),
            (2, 1, 2, 1)
        );
    }
}
