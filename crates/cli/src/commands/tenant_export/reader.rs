//! Reads one conversation with its messages and attachments.

use std::collections::{BTreeSet, HashMap};

use eunoe_cli_common::failure::Failure;
use eunoe_client::types::part::Content;
use eunoe_client::types::{Attachment, Message, ParticipantKind, Profile};
use eunoe_client::{Client, ClientError, ErrorCode, MessageQuery, input};
use eunoe_import::RECORD_BYTES_MAX;
use eunoe_types::limits;
use serde_json::{Value, json};

use super::destination::Destination;
use super::exceptions::any_restricted;
use super::line::{Line, has_content};
use super::people::{Inventory, Link};
use super::summary::Counts;

/// How often a download continues after an erasure elsewhere in its conversation has aborted it.
const RESUMPTIONS_MAX: usize = 3;
/// Reasons why content may not be read, or not for one purpose.
const UNREADABLE_REASONS: [&str; 6] = [
    "CONSENT_REQUIRED",
    "ERASED",
    "PURPOSE_ENDED",
    "PURPOSE_NOT_ALLOWED",
    "PURPOSE_UNDECLARED",
    "RESTRICTED",
];

/// The result of reading a conversation.
pub(super) enum Outcome {
    Line(String, Counts, Vec<Link>),
    /// It was erased or became withheld after it was listed.
    Unreadable,
    /// It concerns a restricted person, and can be read only for this purpose, which would not withhold their data.
    NeedsException(String),
    /// It exceeds the longest line that an import accepts.
    TooLarge,
}

/// Reads a conversation for the first of `purposes` that is permitted. Those in `exempt` come last.
pub(super) async fn read(
    client: &Client,
    inventory: &Inventory,
    destination: &Destination,
    id: &str,
    purposes: &[String],
    exempt: &[String],
) -> Result<Outcome, Failure> {
    let mut purposes: Vec<&String> = purposes.iter().collect();
    purposes.sort_by_key(|purpose| exempt.contains(purpose));
    for purpose in purposes {
        let reader = Reader {
            client,
            inventory,
            destination,
            id,
            purpose,
            is_exempt: exempt.contains(purpose),
        };
        match Box::pin(reader.conversation()).await {
            Err(Failure::Client { error, .. }) if error.reason == "RESTRICTED" => break,
            Err(Failure::Client { error, .. }) if is_unreadable(&error) => {
                destination.discard_attachments(id)?
            }
            Err(Failure::Client { error, .. }) => {
                let prefix = format!("conversation {id}: ");
                return Err(Failure::Client { prefix, error });
            }
            outcome => return outcome,
        }
    }
    Ok(Outcome::Unreadable)
}

fn is_unreadable(error: &ClientError) -> bool {
    error.code == ErrorCode::NotFound || UNREADABLE_REASONS.contains(&&*error.reason)
}

struct Reader<'a> {
    client: &'a Client,
    inventory: &'a Inventory,
    destination: &'a Destination,
    id: &'a str,
    purpose: &'a str,
    /// Whether the nodes serve restricted people's data for the purpose, although the user did not name it.
    is_exempt: bool,
}

impl Reader<'_> {
    async fn conversation(&self) -> Result<Outcome, Failure> {
        let name = input::by_id(self.id);
        let conversation = self.client.get_conversation(name.clone(), self.purpose).await?;
        let Some(mut line) = Line::new(&conversation) else {
            return Ok(Outcome::Unreadable);
        };
        let everyone = conversation
            .participants
            .iter()
            .chain(&conversation.former_participants);
        let mut people: BTreeSet<String> = everyone.clone().map(|person| person.subject.clone()).collect();
        // Staff own nothing of a support conversation, so no erasure needs their links.
        let owners = everyone
            .filter(|it| it.kind() == ParticipantKind::Visitor || conversation.profile() == Profile::Peer);
        let mut owners: BTreeSet<String> = owners.map(|person| person.subject.clone()).collect();
        let mut pages = self.client.list_messages(MessageQuery {
            page_size: i32::try_from(limits::PAGE_MAX).unwrap_or(0),
            ..MessageQuery::all(name, self.purpose)
        });
        'pages: while let Some(page) = pages.next_page().await? {
            for message in page.messages {
                // Later messages could contradict the participants and the state that were read.
                if message.seq > conversation.head_seq {
                    break 'pages;
                }
                owners.extend(message.parts.iter().flat_map(|part| part.about.clone()));
                let files = Box::pin(self.attachments(&message)).await?;
                line.add(&message, files);
                if line.is_too_large() {
                    return Ok(Outcome::TooLarge);
                }
            }
        }
        people.extend(owners.iter().cloned());
        if self.is_exempt && any_restricted(self.client, people).await? {
            return Ok(Outcome::NeedsException(self.purpose.to_owned()));
        }
        let links = self.inventory.links_of(self.client, owners).await?;
        let (text, counts) = line.finish(&links);
        Ok(match text.len() > RECORD_BYTES_MAX {
            true => Outcome::TooLarge,
            false => Outcome::Line(text, counts, links),
        })
    }

    /// Stores a message's readable attachments, and describes each by the index of its part.
    async fn attachments(&self, message: &Message) -> Result<HashMap<usize, Value>, Failure> {
        let mut files = HashMap::new();
        if !has_content(message) {
            return Ok(files);
        }
        for (index, part) in message.parts.iter().enumerate() {
            let Some(Content::Attachment(attachment)) = &part.content else {
                continue;
            };
            let Attachment {
                id,
                name,
                content_type,
                // The content has this length.
                size: _,
            } = attachment;
            let content = match self.download(id).await {
                Err(error) if is_unreadable(&error) => continue,
                content => content?,
            };
            let file_name = format!("{}-{index}", message.seq);
            let (key, value) = self.destination.attach(self.id, &file_name, &content)?;
            let mut file = json!({"name": name, "media_type": content_type});
            file[key] = value.into();
            files.insert(index, file);
        }
        Ok(files)
    }

    async fn download(&self, attachment_id: &str) -> Result<Vec<u8>, ClientError> {
        let start = |offset: usize| {
            self.client
                .get_attachment(input::by_id(self.id), attachment_id, self.purpose, offset as u64)
        };
        let mut download = start(0);
        let mut content = Vec::new();
        let mut resumptions = 0;
        loop {
            match download.next().await {
                Ok(Some(chunk)) => content.extend_from_slice(&chunk),
                Ok(None) => return Ok(content),
                Err(error) if error.code == ErrorCode::Aborted && resumptions < RESUMPTIONS_MAX => {
                    resumptions += 1;
                    download = start(content.len());
                }
                Err(error) => return Err(error),
            }
        }
    }
}
