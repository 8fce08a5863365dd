//! The clap definitions for the subcommands of `eunoe subject` that serve a person's rights and attributes.

use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::options::ConversationSelector;

use crate::commands::chat::args::{AboutArgs, MessageSelector};

/// `eunoe subject …`
#[derive(Subcommand)]
pub(crate) enum RightsCommand {
    /// Find people by their reference or by an attribute that the policy marks as identifying (role dpo)
    Find {
        /// The whole reference or value
        query: String,
        /// Scan messages, titles, references, labels and fields for this e-mail address or phone number instead
        #[arg(long)]
        in_messages: bool,
    },
    /// Show a person's decisions, restriction, links, holds and open cases
    Show {
        /// The tenant's reference for the person
        subject: String,
    },
    /// Store attributes that the purpose declares. Addresses and locations are minimised first
    Set(SetArgs),
    /// Print the attributes that are stored for the purpose
    Get {
        /// The tenant's reference for the person
        subject: String,
    },
    /// Correct a message on behalf of the controller, also in a closed conversation (GDPR Art. 16)
    Rectify(RectifyArgs),
    /// Restrict processing: the person's data is kept, but neither served nor added to (GDPR Art. 18)
    Restrict(RestrictArgs),
    /// Lift a restriction
    Lift {
        /// The tenant's reference for the person
        subject: String,
        /// Confirm that the person was informed (GDPR Art. 18(3)). Required
        #[arg(long)]
        informed: bool,
    },
    /// Record an objection to the purpose given by --purpose, which blocks it and opens a case (GDPR Art. 21)
    Object(NoteArgs),
    /// End the purpose given by --purpose for a person, and remove the data stored for it
    Complete {
        /// The tenant's reference for the person
        subject: String,
        /// Start a completed purpose again instead, for new data only
        #[arg(long)]
        resume: bool,
    },
    /// Record an automated decision about a person (GDPR Art. 22)
    Decision(DecisionArgs),
    /// Open a case for the human review of automated decisions. It blocks further ones until it is closed
    Review(NoteArgs),
    /// Record that an anonymous visitor is a known person. This cannot be undone
    Link {
        /// The tenant's reference for the anonymous visitor
        visitor: String,
        /// The tenant's reference for the known person, whose export and erasure then include the visitor
        person: String,
    },
}

/// `eunoe subject set`
#[derive(Args)]
pub(crate) struct SetArgs {
    /// The tenant's reference for the person
    pub(super) subject: String,
    /// Attributes to store. An empty value deletes the attribute
    #[arg(required = true, value_name = "NAME=VALUE")]
    pub(super) attributes: Vec<String>,
    /// The values are text that the person typed into a form. The cluster rejects them without --submitted
    #[arg(long)]
    pub(super) form_text: bool,
    /// The person submitted the form
    #[arg(long)]
    pub(super) submitted: bool,
}

/// `eunoe subject rectify`
#[derive(Args)]
pub(crate) struct RectifyArgs {
    #[command(flatten)]
    pub(super) which: ConversationSelector,
    #[command(flatten)]
    pub(super) message: MessageSelector,
    /// Corrected text, which replaces all the message's content
    #[arg(long, allow_hyphen_values = true)]
    pub(super) text: String,
    #[command(flatten)]
    pub(super) people: AboutArgs,
    /// Open case that records the rectification
    #[arg(long, value_name = "ID")]
    pub(super) case: Option<String>,
    /// Idempotency key: the same id never applies a rectification twice. Defaults to a random id
    #[arg(long, value_name = "ID")]
    pub(super) request_id: Option<String>,
}

/// `eunoe subject restrict`
#[derive(Args)]
pub(crate) struct RestrictArgs {
    /// The tenant's reference for the person
    pub(super) subject: String,
    /// The ground of GDPR Art. 18(1) that applies
    #[arg(long, value_enum)]
    pub(super) ground: Option<Ground>,
    /// Open case of this person that records the restriction
    #[arg(long, value_name = "ID")]
    pub(super) case: Option<String>,
}

/// A ground of GDPR Art. 18(1).
#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Ground {
    /// Point (a): the person contests the data's accuracy
    Accuracy,
    /// Point (b): the processing is unlawful
    Unlawful,
    /// Point (c): the person needs the data for legal claims
    LegalClaims,
    /// Point (d): an objection is pending
    Objection,
}

/// `eunoe subject object` and `eunoe subject review`
#[derive(Args)]
pub(crate) struct NoteArgs {
    /// The tenant's reference for the person
    pub(super) subject: String,
    /// The person's grounds or point of view
    #[arg(long, value_name = "TEXT")]
    pub(super) note: Option<String>,
}

/// `eunoe subject decision`
#[derive(Args)]
pub(crate) struct DecisionArgs {
    /// The tenant's reference for the person
    pub(super) subject: String,
    /// What was decided
    #[arg(long, value_name = "TEXT")]
    pub(super) outcome: String,
    /// The logic involved (GDPR Art. 15(1)(h))
    #[arg(long, value_name = "TEXT")]
    pub(super) logic: String,
    /// Idempotency key: the same id never records a second decision. Defaults to a random id
    #[arg(long, value_name = "ID")]
    pub(super) request_id: Option<String>,
}
