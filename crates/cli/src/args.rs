//! The command line as clap reads it. What the commands do is elsewhere.

use clap::{Parser, Subcommand};
use clap_complete::Shell;

use crate::commands::audit::AuditCommand;
use crate::commands::chat::args::{
    AppendArgs, AttachCommand, ConversationCommand, EditArgs, ReadArgs, RedactArgs, TailArgs,
};
use crate::commands::cluster::ClusterCommand;
use crate::commands::dev::DevArgs;
use crate::commands::erasure::args::{ErasureCommand, SubjectCommand, TenantCommand};
use crate::commands::import::ImportArgs;
use crate::commands::residency::ResidencyCommand;
use crate::commands::retention::RetentionCommand;
use crate::commands::verify::VerifyCommand;
use crate::commands::witness::WitnessArgs;
use crate::common::options::Global;

/// Command line of Eunoe, the chat store that can prove it forgot.
///
/// Exit codes: 0 done, 1 failed, 2 used wrongly, 3 what was to be verified is not valid, 4 it is valid only for whoever believes an
/// operator's evidence.
#[derive(Parser)]
#[command(name = "eunoe", version, max_term_width = 100)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The commands.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a whole local cluster for development
    Dev(DevArgs),
    /// Create, show, list, close or erase conversations
    #[command(subcommand)]
    Conversation(ConversationCommand),
    /// Add a message to a conversation
    Append(AppendArgs),
    /// Read the messages of a conversation
    Read(ReadArgs),
    /// Give a message another content, in the name of its author
    Edit(EditArgs),
    /// Take a message's content away for good; its place stays. To destroy the content, erase
    Redact(RedactArgs),
    /// Send a file with a message, and get it back
    #[command(subcommand)]
    Attach(AttachCommand),
    /// Follow a conversation
    Tail(TailArgs),
    /// Import conversations from a file; importing it again adds nothing
    Import(ImportArgs),
    /// Erase people
    #[command(subcommand)]
    Subject(SubjectCommand),
    /// Erase whole tenants
    #[command(subcommand)]
    Tenant(TenantCommand),
    /// Show how far erasures are
    #[command(subcommand)]
    Erasure(ErasureCommand),
    /// Set and show how long conversations and messages are kept
    #[command(subcommand)]
    Retention(RetentionCommand),
    /// Show and change the cluster's members (role operator)
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Get the transparency log and the verification policy (role auditor), and watch what was got
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Get a report of where nodes and copies of the data stand
    #[command(subcommand)]
    Residency(ResidencyCommand),
    /// Check evidence offline
    #[command(subcommand)]
    Verify(VerifyCommand),
    /// Run a witness of transparency logs, which cosigns what it saw to grow and never to fork
    Witness(WitnessArgs),
    /// Print a completion script for a shell
    Completions {
        /// Which shell
        shell: Shell,
    },
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn a_conversation_is_named_in_exactly_one_way() {
        let parse = |extra: &[&str]| {
            let base = ["eunoe", "read", "--tenant", "acme"];
            Arguments::try_parse_from(base.iter().chain(extra)).is_ok()
        };
        assert!(parse(&["--ref", "t-1"]));
        assert!(parse(&["--id", "00"]));
        assert!(!parse(&[]));
        assert!(!parse(&["--ref", "t-1", "--id", "00"]));
    }

    #[test]
    fn a_node_and_endpoints_exclude_each_other() {
        let arguments = ["eunoe", "read", "--ref", "t", "--node", "2", "--endpoint", "h:1"];
        assert!(Arguments::try_parse_from(arguments).is_err());
    }
}
