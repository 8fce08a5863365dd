//! The top-level clap definitions. Each module in `commands` defines and implements its own subcommands.

use clap::{Parser, Subcommand};
use clap_complete::Shell;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::kubernetes::KubernetesCommand;
use eunoe_cli_common::options::Global;
use eunoe_console::ConsoleArgs;
use eunoe_import::ImportArgs;

use crate::commands::accountability::accesses::AccessCommand;
use crate::commands::accountability::breach::BreachCommand;
use crate::commands::accountability::doctor::DoctorArgs;
use crate::commands::accountability::document::DocumentCommand;
use crate::commands::accountability::evidence::EvidenceArgs;
use crate::commands::accountability::recipient::RecipientCommand;
use crate::commands::accountability::ropa::RopaArgs;
use crate::commands::audit::AuditCommand;
use crate::commands::chat::args::{
    AnnotateArgs, AppendArgs, AttachCommand, ConversationCommand, EditArgs, ReadArgs, RedactArgs, TailArgs,
};
use crate::commands::chat::inbox::InboxArgs;
use crate::commands::chat::search::SearchArgs;
use crate::commands::cluster::ClusterCommand;
use crate::commands::dev::DevArgs;
use crate::commands::erasure::args::{ErasureCommand, SubjectCommand};
use crate::commands::residency::ResidencyCommand;
use crate::commands::retention::RetentionCommand;
use crate::commands::rights::case::CaseCommand;
use crate::commands::rights::consent::ConsentCommand;
use crate::commands::rights::hold::HoldCommand;
use crate::commands::rights::notice::NoticeCommand;
use crate::commands::rights::policy::PolicyCommand;
use crate::commands::rights::subject::args::RightsCommand;
use crate::commands::setup::SetupCommand;
use crate::commands::tenant::TenantCommand;
use crate::commands::tenant_export::ExportArgs;
use crate::commands::tenant_move::MoveCommand;
use crate::commands::verify::VerifyCommand;
use crate::commands::witness::WitnessArgs;

/// Command-line client for Eunoe, the chat store that can prove it forgot.
///
/// Exit codes: 0 success, 1 failure, 2 usage error, 3 verification failed, 4 valid only if you trust an
/// operator's evidence.
#[derive(Parser)]
#[command(name = "eunoe", version, max_term_width = 100)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl Arguments {
    /// Uses the tenant from the environment unless `--tenant` is set. A forgotten variable must not select a
    /// tenant to erase or to give a quota, or limit a certificate or a revocation.
    pub(crate) fn default_tenant(&mut self, tenant: Option<String>) {
        let must_be_named = matches!(
            self.command,
            Command::Tenant(TenantCommand::Erase(_) | TenantCommand::Quota { .. })
                | Command::Move(MoveCommand::ExportRights { .. })
                | Command::Setup(_)
                | Command::Cluster(_)
        );
        if self.global.tenant.is_none() && !must_be_named {
            self.global.tenant = tenant.filter(|tenant| !tenant.is_empty());
            let is_filtered = matches!(&self.command, Command::Audit(audit) if audit.is_filtered_by_tenant());
            if is_filtered && self.global.tenant.is_some() {
                eunoe_cli_common::output::warn(
                    self.global.output,
                    "EUNOE_TENANT selects one tenant, so this leaves out other tenants and the operators' acts, and \
                     `eunoe verify events` cannot check it; unset the variable, or give --tenant",
                );
            }
        }
    }

    /// Sets the command's purpose from `--purpose`, which only `conversation create` may repeat.
    pub(crate) fn select_purpose(&mut self) -> Result<(), Failure> {
        let is_create = matches!(
            self.command,
            Command::Conversation(ConversationCommand::Create(_))
        );
        if self.global.purposes.len() > 1 && !is_create {
            return Err(Failure::usage(
                "--purpose may be repeated only on `conversation create`",
            ));
        }
        if let Some(first) = self.global.purposes.first() {
            self.global.purpose.clone_from(first);
        }
        Ok(())
    }
}

/// `eunoe subject …`
#[derive(Subcommand)]
pub(crate) enum SubjectGroup {
    #[command(flatten)]
    Rights(RightsCommand),
    #[command(flatten)]
    Erasure(SubjectCommand),
    #[command(flatten)]
    Access(AccessCommand),
}

/// The commands.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Run a local cluster for development
    ///
    /// New nodes get free ports from 10000 to 29999, or from the range in EUNOE_DEV_PORTS.
    Dev(DevArgs),
    /// Create the certificates and configurations of a production cluster, and renew the certificates
    #[command(subcommand)]
    Setup(SetupCommand),
    /// Run a step of the Helm chart. The chart's own pods call these commands
    #[command(subcommand)]
    Kubernetes(KubernetesCommand),
    /// Create, show, list, assign, label, close, reopen or erase conversations
    #[command(subcommand)]
    Conversation(ConversationCommand),
    /// Append a message to a conversation
    Append(AppendArgs),
    /// Set or take back an author's state on a message, such as a reaction or a rating
    Annotate(AnnotateArgs),
    /// Read the messages of a conversation
    Read(ReadArgs),
    /// Replace the content of a message on behalf of its author
    Edit(EditArgs),
    /// Permanently remove the content of a message, keeping its position. To destroy the content, erase it
    /// instead
    Redact(RedactArgs),
    /// Upload and download attachments
    #[command(subcommand)]
    Attach(AttachCommand),
    /// Follow a conversation
    Tail(TailArgs),
    /// List conversations by last activity, newest first
    Inbox(InboxArgs),
    /// Post a signed webhook without content whenever a conversation gets messages, at least once
    Relay(eunoe_relay::ChangesArgs),
    /// Find the messages that contain all of the words, newest first
    Search(SearchArgs),
    /// Write the tenant's conversations in the format that `eunoe import` reads
    Export(ExportArgs),
    /// Import conversations from a file. Importing the same file again adds nothing
    Import(ImportArgs),
    /// Apply and show the processing policy: purposes, legal bases, notices and recipients
    #[command(subcommand)]
    Policy(PolicyCommand),
    /// Print privacy notices and record that they were shown
    #[command(subcommand)]
    Notice(NoticeCommand),
    /// Record, withdraw and list consents
    #[command(subcommand)]
    Consent(ConsentCommand),
    /// Serve the rights of data subjects, including erasure, and store their attributes
    #[command(subcommand)]
    Subject(SubjectGroup),
    /// Place, release and list legal holds (role dpo)
    #[command(subcommand)]
    Hold(HoldCommand),
    /// Track the requests of data subjects and their deadlines
    #[command(subcommand)]
    Case(CaseCommand),
    /// Deliver updates, restrictions, withdrawals and erasures to the recipients of personal data
    #[command(subcommand)]
    Recipient(RecipientCommand),
    /// Document a personal data breach and compute its extent (role dpo)
    #[command(subcommand)]
    Breach(BreachCommand),
    /// Register agreements, transfer instruments, impact assessments and other documents (role dpo)
    #[command(subcommand)]
    Document(DocumentCommand),
    /// Generate the record of processing activities (GDPR Art. 30) or its data-flow map
    Ropa(RopaArgs),
    /// Generate the evidence pack for an impact assessment or an audit
    Evidence(EvidenceArgs),
    /// Check the cluster, or a tenant's GDPR duties, and state how to fix each problem
    Doctor(DoctorArgs),
    /// Serve a web console for DPOs, operators and auditors, with an offline verifier
    Console(ConsoleArgs),
    /// List tenants, show and limit what they store, or erase one
    #[command(subcommand)]
    Tenant(TenantCommand),
    /// Move the tenant to another cluster, with everybody's rights
    #[command(subcommand)]
    Move(MoveCommand),
    /// Track and manage erasures
    #[command(subcommand)]
    Erasure(ErasureCommand),
    /// Set and show retention rules
    #[command(subcommand)]
    Retention(RetentionCommand),
    /// Inspect and administer the cluster (role operator)
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Fetch the transparency log and the verification policy (role auditor), and monitor the log
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Report where nodes and copies of the data are located
    #[command(subcommand)]
    Residency(ResidencyCommand),
    /// Verify evidence offline
    #[command(subcommand)]
    Verify(VerifyCommand),
    /// Run a witness, which cosigns transparency logs after checking that they are append-only
    Witness(WitnessArgs),
    /// Print a completion script for a shell
    Completions {
        /// Shell to generate the script for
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
    fn help_lists_global_options_apart_from_those_of_a_command() {
        let help = Arguments::try_parse_from(["eunoe", "append", "-h"])
            .err()
            .unwrap()
            .to_string();
        let (own, global) = help.split_once("Global options:").unwrap();
        assert!(own.contains("--text") && !own.contains("--tenant"), "{help}");
        assert!(
            global.contains("--tenant") && !global.contains("--text"),
            "{help}"
        );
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
    fn only_conversation_create_takes_several_purposes() {
        let select = |line: &str| {
            let mut arguments = Arguments::try_parse_from(line.split(' ')).unwrap();
            arguments.select_purpose().map(|()| arguments.global)
        };
        let default = select("eunoe read --ref t").unwrap();
        assert_eq!(default.purpose, "support");
        assert_eq!(default.explicit_purpose().unwrap_err().exit_code(), 2);
        let given = select("eunoe --purpose sales read --ref t").unwrap();
        assert_eq!(given.purpose, "sales");
        assert_eq!(given.explicit_purpose().unwrap(), "sales");
        let create = select("eunoe conversation create --visitor v --purpose a --purpose b").unwrap();
        assert_eq!(create.purposes, ["a", "b"]);
        let repeated = select("eunoe read --ref t --purpose a --purpose b");
        assert_eq!(repeated.err().unwrap().exit_code(), 2);
    }

    #[test]
    fn the_desk_commands_accept_only_complete_arguments() {
        for (line, is_valid) in [
            ("conversation assign --ref t a", true),
            ("conversation assign --ref t --assignee a --remove-previous", true),
            ("conversation assign --ref t --clear", true),
            ("conversation assign --ref t", false),
            ("conversation assign --ref t a --clear", false),
            ("conversation add --ref t --agent a --bot b", false),
            ("conversation update --ref t --label a --field b=c", true),
            ("conversation update --ref t", false),
            ("append --ref t --private --text x", true),
            ("append --ref t --text x", false),
            ("append --ref t --from agent --react x --reply-to 00", true),
            ("append --ref t --from agent --react x", false),
            (
                "append --ref t --from agent --react x --reply-to 00 --text x",
                false,
            ),
            ("append --ref t --from bot --event transfer", true),
            ("inbox --assignee a --unassigned", false),
            ("search two words --since 2026-01-01", true),
            ("search word --ref t --subject s", false),
        ] {
            let words = std::iter::once("eunoe").chain(line.split(' '));
            assert_eq!(Arguments::try_parse_from(words).is_ok(), is_valid, "{line}");
        }
    }

    #[test]
    fn a_node_and_endpoints_exclude_each_other() {
        let arguments = ["eunoe", "read", "--ref", "t", "--node", "2", "--endpoint", "h:1"];
        assert!(Arguments::try_parse_from(arguments).is_err());
    }

    #[test]
    fn the_environment_gives_the_tenant_unless_that_is_dangerous() {
        for (line, variable, expected) in [
            ("eunoe inbox", "acme", Some("acme")),
            ("eunoe inbox --tenant shop", "acme", Some("shop")),
            ("eunoe inbox", "", None),
            ("eunoe tenant erase", "acme", None),
        ] {
            let mut arguments = Arguments::try_parse_from(line.split(' ')).unwrap();
            arguments.default_tenant(Some(variable.to_owned()));
            assert_eq!(arguments.global.tenant.as_deref(), expected, "{line}");
        }
    }
}
