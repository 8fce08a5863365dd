//! Arguments of the chat commands.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::options::{ConversationSelector, date_or_time};
use eunoe_client::input;
use eunoe_client::types::{Part, Timestamp};

use crate::commands::erasure::args::EraseConversation;

/// Roles in a conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum AuthorRole {
    /// The person being served
    Visitor,
    /// A person who serves visitors
    Agent,
    /// A program
    Bot,
}

/// Determines whose keys encrypt the messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ProfileName {
    /// The visitor's keys, regardless of the author
    Support,
    /// Each author's own keys
    Peer,
}

/// `eunoe conversation …`
#[derive(Subcommand)]
pub(crate) enum ConversationCommand {
    /// Create a conversation. With --ref, repeating the command has no effect
    Create(CreateArgs),
    /// Show a conversation without its messages
    Show(ConversationSelector),
    /// List the conversations that a data subject takes part in
    List {
        /// The tenant's reference for the person
        #[arg(long)]
        subject: String,
        /// Maximum number of conversations to list
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
    },
    /// Close a conversation. It stays readable but accepts only annotations
    Close(ConversationSelector),
    /// Erase a conversation. Its entry remains, but all its content becomes unreadable
    Erase(EraseConversation),
    #[command(flatten)]
    Desk(DeskCommand),
}

/// The changes of a conversation that a support desk makes.
#[derive(Subcommand)]
pub(crate) enum DeskCommand {
    /// Make a closed conversation accept messages again
    Reopen(ConversationSelector),
    /// Make an agent a participant and the assignee, or end the assignment
    Assign {
        #[command(flatten)]
        which: ConversationSelector,
        #[command(flatten)]
        assignee: Assignee,
        /// Also remove the previous assignee from the conversation
        #[arg(long)]
        remove_previous: bool,
    },
    /// Add a participant, who can then read the whole conversation
    Add {
        #[command(flatten)]
        which: ConversationSelector,
        #[command(flatten)]
        person: NewParticipant,
    },
    /// End a participant's access. Their messages stay
    Remove {
        #[command(flatten)]
        which: ConversationSelector,
        /// The participant's reference
        subject: String,
    },
    /// Change labels and custom fields
    Update {
        #[command(flatten)]
        which: ConversationSelector,
        #[command(flatten)]
        changes: DetailChanges,
    },
    /// Record how far a participant has read
    MarkRead {
        #[command(flatten)]
        which: ConversationSelector,
        /// The participant's reference. Defaults to the token's subject, or without a token to the assignee
        subject: Option<String>,
        /// The last message that they have read. Defaults to the newest
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
        seq: Option<u64>,
    },
}

/// The new assignee, or none.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Assignee {
    /// The agent's reference
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub(crate) agent: Option<String>,
    /// The agent's reference, as an option
    #[arg(
        long,
        value_name = "AGENT",
        visible_aliases = ["agent", "assignee"],
        value_parser = NonEmptyStringValueParser::new()
    )]
    pub(crate) to: Option<String>,
    /// End the assignment
    #[arg(long)]
    pub(crate) clear: bool,
}

/// A participant with exactly one role.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct NewParticipant {
    /// A person who serves visitors
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) agent: Option<String>,
    /// A person being served
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) visitor: Option<String>,
    /// A program
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) bot: Option<String>,
}

/// At least one change of labels or custom fields.
#[derive(Args)]
#[group(required = true, multiple = true)]
pub(crate) struct DetailChanges {
    /// A label to add; may be repeated
    #[arg(long)]
    pub(crate) label: Vec<String>,
    /// A label to remove; may be repeated
    #[arg(long, value_name = "LABEL")]
    pub(crate) unlabel: Vec<String>,
    /// A custom field to set. An empty value deletes it; may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) field: Vec<String>,
}

/// `eunoe conversation create`
#[derive(Args)]
pub(crate) struct CreateArgs {
    /// The tenant's own reference, unique within the tenant
    #[arg(long, value_name = "REF")]
    pub(crate) r#ref: Option<String>,
    /// The person being served. The first visitor owns a support conversation
    #[arg(long, value_name = "SUBJECT", required = true)]
    pub(crate) visitor: Vec<String>,
    /// A person who serves visitors; may be repeated
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) agent: Vec<String>,
    /// A program that takes part; may be repeated
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) bot: Vec<String>,
    /// Title of the conversation
    #[arg(long, default_value = "")]
    pub(crate) title: String,
    /// Whose keys encrypt the messages
    #[arg(long, value_enum, default_value = "support")]
    pub(crate) profile: ProfileName,
    /// Retention class; see `eunoe retention`
    #[arg(long, value_name = "CLASS", default_value = "")]
    pub(crate) retention_class: String,
}

/// `eunoe append`
#[derive(Args)]
pub(crate) struct AppendArgs {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    /// Role of the author. With --private, it defaults to agent
    #[arg(long, value_enum, required_unless_present = "private")]
    pub(crate) from: Option<AuthorRole>,
    /// The author's reference. Defaults to the assignee for an agent, or else to the first participant with
    /// that role
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) author: Option<String>,
    /// Text of the message
    #[arg(long, allow_hyphen_values = true, required_unless_present_any = ["react", "event"])]
    pub(crate) text: Option<String>,
    /// Make it a private note, which visitors never see
    #[arg(long)]
    pub(crate) private: bool,
    /// When the message was written. Its retention period counts from then. Defaults to now
    #[arg(long, value_parser = date_or_time)]
    pub(crate) time: Option<Timestamp>,
    /// Put it in the thread of the message with this id
    #[arg(long, value_name = "MESSAGE_ID", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) parent: Option<String>,
    /// The id of the message that it quotes or reacts to
    #[arg(long, value_name = "MESSAGE_ID")]
    pub(crate) reply_to: Option<String>,
    /// React to the message in --reply-to with a message of its own. Prefer `eunoe annotate`
    #[arg(
        long,
        value_name = "EMOJI",
        requires = "reply_to",
        conflicts_with_all = ["text", "event"],
        value_parser = NonEmptyStringValueParser::new()
    )]
    pub(crate) react: Option<String>,
    /// Make it a system event of this kind, which --text may describe
    #[arg(
        long,
        value_name = "KIND",
        conflicts_with = "reply_to",
        value_parser = NonEmptyStringValueParser::new()
    )]
    pub(crate) event: Option<String>,
    /// Idempotency key: the same id never appends a second message. Defaults to a random id
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) request_id: String,
}

/// `eunoe annotate`
#[derive(Args)]
pub(crate) struct AnnotateArgs {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    #[command(flatten)]
    pub(crate) message: MessageSelector,
    /// Role of the author. With --private, it defaults to agent
    #[arg(long, value_enum, required_unless_present = "private")]
    pub(crate) from: Option<AuthorRole>,
    /// The author's reference. Defaults to the assignee for an agent, or else to the first participant with
    /// that role
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) author: Option<String>,
    /// What it states, such as vote or reaction/👍. At most 64 bytes
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    pub(crate) name: String,
    /// Replaces the author's previous value of that name. At most 256 bytes
    #[arg(long, allow_hyphen_values = true, required_unless_present = "take_back")]
    pub(crate) value: Option<String>,
    /// Take back the author's value of that name
    #[arg(long, conflicts_with = "value")]
    pub(crate) take_back: bool,
    /// Make it a private note, which visitors never see
    #[arg(long)]
    pub(crate) private: bool,
    /// Idempotency key: the same id never stores a second annotation. Defaults to a random id
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) request_id: String,
}

/// Identifies a message by exactly one of its sequence number and its id.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct MessageSelector {
    /// The message's sequence number
    #[arg(long)]
    pub(crate) seq: Option<u64>,
    /// The message's id, 32 hex digits
    #[arg(long, value_name = "ID")]
    pub(crate) message_id: Option<String>,
}

/// The people whom the new text of a message is about.
#[derive(Args)]
pub(crate) struct AboutArgs {
    /// A further person whom the text is about, and whose erasure reaches it; may be repeated
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) about: Vec<String>,
    /// The text is no longer about the people whom the old content was about
    #[arg(long)]
    pub(crate) drop_about: bool,
}

impl AboutArgs {
    /// Returns a text part about these people.
    pub(crate) fn text(&self, text: String) -> Part {
        Part {
            about: self.about.clone(),
            ..input::text(text)
        }
    }
}

/// `eunoe edit`
#[derive(Args)]
pub(crate) struct EditArgs {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    #[command(flatten)]
    pub(crate) message: MessageSelector,
    /// New text, which replaces all the message's content
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) text: String,
    #[command(flatten)]
    pub(crate) people: AboutArgs,
    /// File to upload and attach alongside the text, at most 64 MiB. It is retained as long as the message
    #[arg(long, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    /// The file's media type
    #[arg(
        long,
        value_name = "TYPE",
        default_value = "application/octet-stream",
        requires = "file"
    )]
    pub(crate) content_type: String,
    /// Idempotency key: the same id never applies an edit twice. Defaults to a random id
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) request_id: String,
}

/// Why a message is redacted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Reason {
    /// The author withdrew the message
    Withdrawn,
    /// The message contained data that must not be stored, such as a password or a card number
    Sensitive,
    /// The message violated the rules of conduct
    Abuse,
    /// Another reason
    Other,
}

/// `eunoe redact`
#[derive(Args)]
pub(crate) struct RedactArgs {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    #[command(flatten)]
    pub(crate) message: MessageSelector,
    /// Reason for the redaction, which is stored unencrypted
    #[arg(long, value_enum)]
    pub(crate) reason: Reason,
}

/// `eunoe attach …`
#[derive(Subcommand)]
pub(crate) enum AttachCommand {
    /// Upload a file of at most 64 MiB and append a message that references it
    Put(AttachPut),
    /// Download an attachment to a file or to standard output
    Get(AttachGet),
}

/// `eunoe attach put`
#[derive(Args)]
pub(crate) struct AttachPut {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    /// Role of the author
    #[arg(long, value_enum)]
    pub(crate) from: AuthorRole,
    /// The author's reference. Defaults to the assignee for an agent, or else to the first participant with
    /// that role
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) author: Option<String>,
    /// File or pipe to upload, or - for standard input
    pub(crate) file: PathBuf,
    /// Display name of the attachment. Defaults to the file name
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// The file's media type
    #[arg(long, value_name = "TYPE", default_value = "application/octet-stream")]
    pub(crate) content_type: String,
    /// Text to send with the attachment
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) text: Option<String>,
    /// Idempotency key: the same id resumes the same upload and never appends a second message. Defaults to a
    /// random id
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) request_id: String,
}

/// `eunoe attach get`
#[derive(Args)]
pub(crate) struct AttachGet {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    /// The attachment's id, as shown by `eunoe read --output json`
    pub(crate) attachment: String,
    /// Output file. Defaults to standard output
    #[arg(short, long = "out", value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
}

/// `eunoe read`
#[derive(Args)]
pub(crate) struct ReadArgs {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    /// Read the newest messages first
    #[arg(long)]
    pub(crate) backward: bool,
    /// Start at this sequence number
    #[arg(long, value_name = "SEQ")]
    pub(crate) from_seq: Option<u64>,
    /// Read only the messages without a parent, each with its count of replies and its annotations
    #[arg(long)]
    pub(crate) roots: bool,
    /// Read only the replies to the message with this id, each with its annotations
    #[arg(long, value_name = "MESSAGE_ID", conflicts_with = "roots")]
    pub(crate) thread: Option<String>,
    /// Maximum number of messages to read. Defaults to all
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<usize>,
}

/// `eunoe tail`
#[derive(Args)]
pub(crate) struct TailArgs {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    /// Start at this sequence number. By default, start after the current last message
    #[arg(long, value_name = "SEQ", conflicts_with = "position")]
    pub(crate) from_seq: Option<u64>,
    /// Resume after this position from an earlier tail
    #[arg(long)]
    pub(crate) position: Option<String>,
    /// Exit after this many messages
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<usize>,
}
