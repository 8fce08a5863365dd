//! The clap definitions for `eunoe recipient …`.

use clap::{Args, Subcommand, ValueEnum};
use eunoe_client::accountability_types::WaiverGround;
use eunoe_relay::RelayArgs;

/// `eunoe recipient …`
#[derive(Subcommand)]
pub(crate) enum RecipientCommand {
    /// Print the notifications that a recipient has not acknowledged
    Pull(PullArgs),
    /// Acknowledge notifications that the recipient has acted on, which removes them from its outbox
    Ack {
        /// The recipient's name in the policy
        #[arg(long, value_name = "NAME")]
        recipient: String,
        /// The notifications' ids
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
    },
    /// Deliver a recipient's notifications as signed webhooks, at least once and in order for each person
    Relay(RelayArgs),
    /// List the recipients with the state of their outboxes (role dpo)
    List,
    /// Print the handle by which each recipient knows a person
    Handles {
        /// The tenant's reference for the person
        subject: String,
    },
    /// Store attributes of the purpose that a recipient has changed. Only the other recipients are notified
    Set(WriteBackArgs),
    /// Record that a recipient need not acknowledge an erasure (role dpo)
    Waive(WaiveArgs),
}

/// `eunoe recipient pull`
#[derive(Args)]
pub(crate) struct PullArgs {
    /// The recipient's name in the policy
    #[arg(long, value_name = "NAME")]
    pub(super) recipient: String,
    /// Acknowledge the notifications once they are printed
    #[arg(long)]
    pub(super) ack: bool,
    /// Maximum number of notifications to print
    #[arg(long, value_name = "N")]
    pub(super) limit: Option<usize>,
}

/// `eunoe recipient set`
#[derive(Args)]
pub(crate) struct WriteBackArgs {
    /// The recipient's name in the policy
    #[arg(long, value_name = "NAME")]
    pub(super) recipient: String,
    /// The recipient's handle for the person, 64 hex digits
    #[arg(long)]
    pub(super) handle: String,
    /// Attributes to store. An empty value deletes the attribute
    #[arg(required = true, value_name = "NAME=VALUE")]
    pub(super) attributes: Vec<String>,
}

/// `eunoe recipient waive`
#[derive(Args)]
pub(crate) struct WaiveArgs {
    /// The recipient's name when the erasure was requested
    #[arg(long, value_name = "NAME")]
    pub(super) recipient: String,
    /// The erasure's id, 32 hex digits
    #[arg(long, value_name = "ID")]
    pub(super) erasure: String,
    /// Why the recipient need not acknowledge it. The receipt's annex shows the ground
    #[arg(long, value_enum)]
    pub(super) ground: Ground,
}

/// Why a recipient need not acknowledge an erasure.
#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Ground {
    /// Notifying it is impossible (GDPR Art. 19)
    Impossible,
    /// Notifying it takes disproportionate effort (GDPR Art. 19)
    Disproportionate,
    /// It never received the data
    NotDisclosed,
    /// It was notified in another way
    NotifiedOtherwise,
}

impl From<Ground> for WaiverGround {
    fn from(ground: Ground) -> Self {
        match ground {
            Ground::Impossible => Self::Impossible,
            Ground::Disproportionate => Self::Disproportionate,
            Ground::NotDisclosed => Self::NotDisclosed,
            Ground::NotifiedOtherwise => Self::NotifiedOtherwise,
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use crate::args::Arguments;

    #[test]
    fn only_complete_commands_parse() {
        for (line, is_complete) in [
            ("pull --recipient crm --ack --limit 5", true),
            ("ack --recipient crm A1 B2", true),
            ("relay --recipient crm --url u --secret-file s --drain", true),
            ("handles v/1", true),
            ("set --recipient crm --handle 0a --purpose sales a=b", true),
            ("waive --recipient crm --erasure 0e --ground not-disclosed", true),
            ("pull", false),
            ("ack --recipient crm", false),
            ("relay --recipient crm --url u", false),
            ("waive --recipient crm --erasure 0e", false),
        ] {
            let parsed = Arguments::try_parse_from(format!("eunoe recipient {line}").split(' '));
            assert_eq!(parsed.is_ok(), is_complete, "{line}");
        }
    }
}
