//! `eunoe audit …`: fetches the transparency log and the verification policy from the cluster. The fetched
//! data is untrusted until `eunoe verify` or the monitor has checked it.

mod disproof;
mod events;
mod fetch;
mod monitor;
mod trust;

use std::path::PathBuf;

use clap::Subcommand;
use eunoe_cli_common::context::{auditor_client, operator_client};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_evidence::Policy;
use serde_json::json;

use disproof::DisproofArgs;
use monitor::MonitorArgs;

/// The commands.
#[derive(Subcommand)]
pub(crate) enum AuditCommand {
    #[command(flatten)]
    Cluster(ClusterAuditCommand),
    /// Check a local copy of the whole transparency log for violations: erased keys that reappear, premature
    /// destruction claims, forged attestations and forks. Works offline
    Monitor(MonitorArgs),
    /// Rotate the transparency log's signing key with the next epoch (role operator). Use this if the current
    /// key may be compromised. Witnesses must be reconfigured with the new key
    ReplaceKey,
    /// Check a leaked key or root against a log or receipt that claims it was destroyed. Works offline
    Disprove(DisproofArgs),
}

/// The commands that contact the cluster.
#[derive(Subcommand)]
pub(crate) enum ClusterAuditCommand {
    /// Fetch a checkpoint of the transparency log
    Checkpoint,
    /// Print the privileged calls and the refusals as JSON lines, oldest first (role auditor, or dpo). With
    /// --tenant, or with a credential for one tenant, only that tenant's
    Events(events::EventsArgs),
    /// Print which issuers and authorities the nodes trusted, for which roles, and when (role auditor, or dpo). With
    /// --tenant, only those that could issue for that tenant
    Trust(trust::TrustArgs),
    /// Copy the transparency log into a directory, in C2SP tlog-tiles layout. Existing tiles are kept
    Fetch {
        /// Destination directory
        directory: PathBuf,
        /// Maximum number of new entries to fetch, which stops a malicious node from serving an endless log
        #[arg(long, value_name = "ENTRIES", default_value_t = 10_000_000)]
        new_max: u64,
    },
    /// Fetch the verification policy as the cluster reports it. Compare it with a copy obtained through
    /// another channel
    Policy {
        /// Output file. Defaults to standard output
        #[arg(short, value_name = "FILE")]
        o: Option<PathBuf>,
    },
}

impl AuditCommand {
    /// Whether a tenant narrows its output.
    pub(crate) fn is_filtered_by_tenant(&self) -> bool {
        matches!(
            self,
            Self::Cluster(ClusterAuditCommand::Events(_) | ClusterAuditCommand::Trust(_))
        )
    }
}

/// Runs the command.
pub(crate) async fn run(global: &Global, command: AuditCommand) -> Result<(), Failure> {
    let command = match command {
        AuditCommand::Monitor(args) => return monitor::monitor(global, &args),
        AuditCommand::Disprove(args) => return disproof::run(global, &args),
        AuditCommand::ReplaceKey => {
            let client = operator_client(global, None).await?;
            client.audit().replace_log_key().await?;
            return output::result(global.output, &json!({"replaced": "with the next epoch"}), || {
                "the log key changes with the next epoch; run `eunoe audit policy` then to get the new key"
                    .to_owned()
            });
        }
        AuditCommand::Cluster(command) => command,
    };
    let client = auditor_client(global).await?;
    match command {
        ClusterAuditCommand::Checkpoint => output::bytes(client.audit().checkpoint().await?.as_bytes()),
        ClusterAuditCommand::Events(args) => events::print(global, &client, args).await,
        ClusterAuditCommand::Trust(args) => trust::print(global, &client, args).await,
        ClusterAuditCommand::Fetch { directory, new_max } => {
            fetch::fetch(global, &client, &directory, new_max).await
        }
        ClusterAuditCommand::Policy { o } => {
            let policy = client.audit().policy().await?;
            Policy::parse(policy.as_bytes()).map_err(|error| {
                Failure::local(format!("the cluster returned an invalid policy: {error}"))
            })?;
            match o {
                Some(path) => files::write(&path, &policy, Access::Public),
                None => output::bytes(policy.as_bytes()),
            }
        }
    }
}
