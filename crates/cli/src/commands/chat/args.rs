//! Arguments of the chat commands.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};

use crate::commands::erasure::args::EraseConversation;
use crate::common::options::Which;

/// Roles in a conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Writer {
    /// The person served
    Visitor,
    /// A person who serves
    Agent,
    /// A program
    Bot,
}

/// Whose keys the messages need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ProfileName {
    /// The visitor's, whoever wrote
    Support,
    /// The author's
    Peer,
}

/// `eunoe conversation …`
#[derive(Subcommand)]
pub(crate) enum ConversationCommand {
    /// Open a conversation; with --ref, doing it twice changes nothing
    Create(CreateArgs),
    /// Show a conversation without its messages
    Show(Which),
    /// List the conversations that a data subject takes part in
    List {
        /// The tenant's reference for the person
        #[arg(long)]
        subject: String,
        /// At most so many
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
    },
    /// Close a conversation: it can be read, and takes no messages
    Close(Which),
    /// Erase a conversation: its place stays, nothing of it can be read
    Erase(EraseConversation),
}

/// `eunoe conversation create`
#[derive(Args)]
pub(crate) struct CreateArgs {
    /// The tenant's own reference, unique in the tenant
    #[arg(long, value_name = "REF")]
    pub(crate) r#ref: Option<String>,
    /// The person served; the first one owns a support conversation
    #[arg(long, value_name = "SUBJECT", required = true)]
    pub(crate) visitor: Vec<String>,
    /// A person who serves; may be repeated
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) agent: Vec<String>,
    /// A program that takes part; may be repeated
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) bot: Vec<String>,
    /// Title
    #[arg(long, default_value = "")]
    pub(crate) title: String,
    /// Whose keys the messages need
    #[arg(long, value_enum, default_value = "support")]
    pub(crate) profile: ProfileName,
    /// How long it is kept: a class of `eunoe retention`
    #[arg(long, value_name = "CLASS", default_value = "")]
    pub(crate) retention_class: String,
}

/// `eunoe append`
#[derive(Args)]
pub(crate) struct AppendArgs {
    #[command(flatten)]
    pub(crate) which: Which,
    /// Who writes
    #[arg(long, value_enum)]
    pub(crate) from: Writer,
    /// Reference of the author; without it the first participant of that role
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) author: Option<String>,
    /// The message
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) text: String,
    /// The same id never adds a second message; without it a random one
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) request_id: String,
}

/// How a message of a conversation is named: exactly one of the two.
#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct WhichMessage {
    /// Its sequence number
    #[arg(long)]
    pub(crate) seq: Option<u64>,
    /// Its id, 32 hex digits
    #[arg(long, value_name = "ID")]
    pub(crate) message_id: Option<String>,
}

/// `eunoe edit`
#[derive(Args)]
pub(crate) struct EditArgs {
    #[command(flatten)]
    pub(crate) which: Which,
    #[command(flatten)]
    pub(crate) message: WhichMessage,
    /// The new text, in place of all that the message said
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) text: String,
    /// A file to upload and put beside the text, at most 64 MiB. It is kept for as long as the message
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
    /// The same id never edits twice; without it a random one
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) request_id: String,
}

/// Why a message is redacted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Reason {
    /// Its author took it back
    Withdrawn,
    /// It held what must not be here: a password, the number of a card
    Sensitive,
    /// It broke the rules of the place
    Abuse,
    /// Another one
    Other,
}

/// `eunoe redact`
#[derive(Args)]
pub(crate) struct RedactArgs {
    #[command(flatten)]
    pub(crate) which: Which,
    #[command(flatten)]
    pub(crate) message: WhichMessage,
    /// Why; it is kept in the clear
    #[arg(long, value_enum)]
    pub(crate) reason: Reason,
}

/// `eunoe attach …`
#[derive(Subcommand)]
pub(crate) enum AttachCommand {
    /// Upload a file of at most 64 MiB, and add a message with it
    Put(AttachPut),
    /// Write an attachment of a message to a file or to standard output
    Get(AttachGet),
}

/// `eunoe attach put`
#[derive(Args)]
pub(crate) struct AttachPut {
    #[command(flatten)]
    pub(crate) which: Which,
    /// Who writes
    #[arg(long, value_enum)]
    pub(crate) from: Writer,
    /// Reference of the author; without it the first participant of that role
    #[arg(long, value_name = "SUBJECT")]
    pub(crate) author: Option<String>,
    /// The file
    pub(crate) file: PathBuf,
    /// What people see as its name; without it the file's own
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Its media type
    #[arg(long, value_name = "TYPE", default_value = "application/octet-stream")]
    pub(crate) content_type: String,
    /// What the message says beside it
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) text: Option<String>,
    /// The same id goes on with the same upload, and never adds a second message; without it a random one
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) request_id: String,
}

/// `eunoe attach get`
#[derive(Args)]
pub(crate) struct AttachGet {
    #[command(flatten)]
    pub(crate) which: Which,
    /// The attachment's id, as `eunoe read --output json` shows it
    pub(crate) attachment: String,
    /// The file; standard output without it
    #[arg(short, long = "out", value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
}

/// `eunoe read`
#[derive(Args)]
pub(crate) struct ReadArgs {
    #[command(flatten)]
    pub(crate) which: Which,
    /// Newest first
    #[arg(long)]
    pub(crate) backward: bool,
    /// Begin at this sequence number
    #[arg(long, value_name = "SEQ")]
    pub(crate) from_seq: Option<u64>,
    /// At most so many; all without it
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<usize>,
}

/// `eunoe tail`
#[derive(Args)]
pub(crate) struct TailArgs {
    #[command(flatten)]
    pub(crate) which: Which,
    /// Begin at this sequence number; without it, after the present last message
    #[arg(long, value_name = "SEQ", conflicts_with = "position")]
    pub(crate) from_seq: Option<u64>,
    /// Resume after this position from an earlier tail
    #[arg(long)]
    pub(crate) position: Option<String>,
    /// End after so many messages
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<usize>,
}
