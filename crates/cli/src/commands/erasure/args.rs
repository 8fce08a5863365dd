//! The clap definitions for `eunoe subject|tenant|erasure …`, and the options that all erase commands share.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::options::{ConversationSelector, seconds};
use eunoe_client::erasure_types::{ErasureReason, ErasureState};
use eunoe_types::limits;

use super::brake::Selection;

/// `eunoe subject …`
#[derive(Subcommand)]
pub(crate) enum SubjectCommand {
    /// Erase a person: everything that they own, and the support conversations in which they were served
    Erase {
        /// The tenant's reference for the person
        subject: String,
        #[command(flatten)]
        options: EraseOptions,
    },
    /// Save everything about a person as JSON Lines, with their attachments and a page that they can read
    Export(crate::commands::export::ExportArgs),
}

/// `eunoe conversation erase`
#[derive(Args)]
pub(crate) struct EraseConversation {
    #[command(flatten)]
    pub(crate) which: ConversationSelector,
    #[command(flatten)]
    pub(crate) options: EraseOptions,
}

/// Options that all erase commands share.
#[derive(Args)]
pub(crate) struct EraseOptions {
    /// Wait until the erasure reaches this state [default: fenced; for a tenant, until it is recorded]
    #[arg(long, value_enum, value_name = "STATE")]
    pub(crate) wait: Option<Wait>,
    /// Destroy the keys as soon as possible instead of at the next scheduled re-key
    #[arg(long)]
    pub(crate) urgent: bool,
    /// Destroy nothing for this long after the fence, so that the erasure can be cancelled; at most 30 days
    #[arg(long, value_name = "SECONDS", default_value = "0", value_parser = hold)]
    pub(crate) hold: u32,
    /// Reason to record [default: subject-request; for a tenant, contract-ended]
    #[arg(long, value_enum)]
    pub(crate) reason: Option<Reason>,
    /// Idempotency key: the same id and target return the same erasure. Defaults to a random id
    #[arg(long, value_name = "ID", default_value = "")]
    pub(crate) request_id: String,
    /// Save the ticket that opens the receipt's commitment to this file, which must not exist. The ticket is
    /// personal data, and this is its only copy. Those of a person's linked visitors go to FILE.1 and so on
    #[arg(long, value_name = "FILE")]
    pub(crate) ticket: Option<PathBuf>,
    /// Send the 32 random bytes in this file as a nonce, creating the file if necessary. The transparency log
    /// commits to the nonce, so you can later prove that you made the request, even without the ticket. The
    /// nonce is not personal data
    #[arg(long, value_name = "FILE")]
    pub(crate) nonce: Option<PathBuf>,
    /// For an agent or a bot: also destroy the chats that they opened under an earlier release, which need their
    /// key, with the messages of the visitors who joined (role dpo)
    #[arg(long)]
    pub(crate) include_conversations_of_others: bool,
    /// For a person: their open case with a confirmed identity, which records the erasure
    #[arg(long, value_name = "ID")]
    pub(crate) case: Option<String>,
    /// Maximum number of seconds for --wait. The erasure continues after a timeout
    #[arg(long, value_name = "SECONDS", default_value = "900", value_parser = seconds)]
    pub(crate) timeout: Duration,
}

/// Parses the duration of a hold in seconds.
fn hold(text: &str) -> Result<u32, String> {
    match text.parse() {
        Ok(seconds @ 0..=limits::HOLD_S_MAX) => Ok(seconds),
        _ => Err(format!(
            "expected a number of seconds from 0 to {}",
            limits::HOLD_S_MAX
        )),
    }
}

/// The state to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Wait {
    /// No later read returns any of the data
    Fenced,
    /// The roots that could unwrap the erased keys are destroyed
    Destroyed,
}

impl Wait {
    /// Converts to the API's state.
    pub(crate) fn state(self) -> ErasureState {
        match self {
            Self::Fenced => ErasureState::Fenced,
            Self::Destroyed => ErasureState::Destroyed,
        }
    }
}

/// Why something is erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Reason {
    /// The data subject requested it (GDPR Art. 17)
    SubjectRequest,
    /// The purpose has ended or consent was withdrawn
    PurposeEnded,
    /// The contract with the controller ended (GDPR Art. 28(3)(g))
    ContractEnded,
    /// The data should never have been stored
    Unlawful,
}

impl From<Reason> for ErasureReason {
    fn from(reason: Reason) -> Self {
        match reason {
            Reason::SubjectRequest => Self::SubjectRequest,
            Reason::PurposeEnded => Self::PurposeEnded,
            Reason::ContractEnded => Self::ContractEnded,
            Reason::Unlawful => Self::Unlawful,
        }
    }
}

/// Identifies an erasure to read.
#[derive(Args)]
pub(crate) struct ErasureSelector {
    /// The erasure's id, 32 hex digits
    #[arg(value_name = "ERASURE")]
    pub(crate) request: String,
    /// File with the erasure's ticket. A subject needs it to read their own erasure from REKEYED onwards,
    /// when the cluster has discarded the requester's identity
    #[arg(long, value_name = "FILE")]
    pub(crate) ticket: Option<PathBuf>,
}

/// `eunoe erasure …`
#[derive(Subcommand)]
pub(crate) enum ErasureCommand {
    /// Show the state of an erasure
    Show {
        #[command(flatten)]
        which: ErasureSelector,
    },
    /// Print an erasure's state and every change to it, until all holders have destroyed their shares
    Watch {
        #[command(flatten)]
        which: ErasureSelector,
    },
    /// Print or save the receipt for a DESTROYED erasure. Verify it with `eunoe verify receipt`
    Receipt {
        #[command(flatten)]
        which: ErasureSelector,
        /// Output file. Defaults to standard output. If recipients are notified, the receipt's annex is saved
        /// as FILE.annex
        #[arg(short = 'o', long = "out", value_name = "FILE")]
        file: Option<PathBuf>,
    },
    /// Show which recipients have acknowledged a DESTROYED erasure (GDPR Art. 19)
    Annex {
        #[command(flatten)]
        which: ErasureSelector,
        /// Also save the annex, for `eunoe verify receipt --annex`
        #[arg(short = 'o', long = "out", value_name = "FILE")]
        file: Option<PathBuf>,
    },
    /// Cancel an erasure that is REQUESTED or FENCED (role dpo, or platform for its own requests)
    Cancel {
        /// The erasure's id, 32 hex digits
        #[arg(value_name = "ERASURE")]
        request: String,
    },
    /// Show the tenant's budget of erasures, and how many beyond it are waiting
    Brake,
    /// Let erasures that the brake holds continue, except your own (role dpo)
    ReleaseBraked(Selection),
    /// Cancel a requester's erasures that the brake holds, and those that legal holds deferred meanwhile (role dpo)
    CancelBraked(Selection),
    /// List the tenant's erasures, newest first
    List {
        /// Maximum number of erasures to list
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
    },
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::args::{Arguments, Command, SubjectGroup};
    use crate::commands::chat::args::ConversationCommand;
    use crate::commands::tenant::TenantCommand;

    fn parse(line: &str) -> Result<Command, clap::Error> {
        Arguments::try_parse_from(line.split(' ')).map(|arguments| arguments.command)
    }

    #[test]
    fn subject_erase_parses_all_options() {
        let line = "eunoe subject erase --tenant acme visitor/1 --wait destroyed --urgent --hold 2592000 --reason purpose-ended --timeout 5 --request-id r";
        let Ok(Command::Subject(SubjectGroup::Erasure(SubjectCommand::Erase { subject, options }))) =
            parse(line)
        else {
            panic!("the command line must parse")
        };
        assert_eq!(
            (subject.as_str(), options.request_id.as_str()),
            ("visitor/1", "r")
        );
        assert_eq!(
            (
                options.wait,
                options.reason,
                options.urgent,
                options.timeout,
                options.hold
            ),
            (
                Some(Wait::Destroyed),
                Some(Reason::PurposeEnded),
                true,
                Duration::from_secs(5),
                limits::HOLD_S_MAX
            )
        );
    }

    #[test]
    fn the_default_timeout_is_15_minutes() {
        let Ok(Command::Tenant(TenantCommand::Erase(options))) = parse("eunoe tenant erase --tenant acme")
        else {
            panic!("the command line must parse")
        };
        assert_eq!(
            (options.wait, options.reason, options.urgent, options.timeout),
            (None, None, false, Duration::from_mins(15))
        );
    }

    #[test]
    fn the_ticket_is_optional_when_reading_an_erasure() {
        for (line, file) in [
            ("eunoe erasure show 0e --ticket t", Some("t")),
            ("eunoe erasure watch 0e", None),
            ("eunoe erasure receipt --ticket t 0e -o r", Some("t")),
        ] {
            let Ok(Command::Erasure(
                ErasureCommand::Show { which }
                | ErasureCommand::Watch { which }
                | ErasureCommand::Receipt { which, .. },
            )) = parse(line)
            else {
                panic!("the command line must parse")
            };
            assert_eq!(
                (which.request.as_str(), which.ticket),
                ("0e", file.map(PathBuf::from))
            );
        }
    }

    #[test]
    fn a_conversation_to_erase_is_named_in_exactly_one_way() {
        let erases = |line| {
            matches!(
                parse(line),
                Ok(Command::Conversation(ConversationCommand::Erase(_)))
            )
        };
        assert!(erases("eunoe conversation erase --ref t-1"));
        assert!(erases("eunoe conversation erase --id 00 --urgent"));
        for line in [
            "eunoe conversation erase",
            "eunoe conversation erase --ref t-1 --id 00",
            "eunoe subject erase",
            "eunoe subject erase s --wait rekeyed",
            "eunoe subject erase s --reason because",
            "eunoe subject erase s --timeout 0",
            "eunoe subject erase s --hold 2592001",
            "eunoe subject erase s --hold -1",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
