//! `eunoe audit …`: the transparency log and what a verifier may trust, as the cluster gives them. Nothing that it gives is
//! believed here; `eunoe verify` and the commands that watch the log check it.

mod convict;
mod fetch;
mod monitor;

use std::path::PathBuf;

use clap::Subcommand;
use eunoe_evidence::Policy;
use serde_json::json;

use crate::common::context::{auditor_client, operator_client};
use crate::common::failure::Failure;
use crate::common::files::{self, Access};
use crate::common::options::Global;
use crate::common::output;
use convict::ConvictArgs;
use monitor::MonitorArgs;

/// The commands.
#[derive(Subcommand)]
pub(crate) enum AuditCommand {
    #[command(flatten)]
    Cluster(ClusterAuditCommand),
    /// Read a copy of the whole log for what cannot be true: erased keys that come back, destruction that is stated too
    /// early, forged words, a fork. Asks no server
    Monitor(MonitorArgs),
    /// Have the log signed by another key from the next epoch on (role operator): for when somebody may have the present one.
    /// Witnesses have to be told of the new one
    ReplaceKey,
    /// Check a key or a root that has come to light against a log or a receipt that calls it destroyed. Asks no server
    Convict(ConvictArgs),
}

/// The commands that ask the cluster.
#[derive(Subcommand)]
pub(crate) enum ClusterAuditCommand {
    /// Get a checkpoint of the transparency log
    Checkpoint,
    /// Copy the transparency log into a folder, in the layout of C2SP tlog-tiles; what is there already stays
    Fetch {
        /// The folder
        folder: PathBuf,
        /// Fetch no more than so many new entries: a hostile node could go on for ever
        #[arg(long, value_name = "ENTRIES", default_value_t = 10_000_000)]
        new_max: u64,
    },
    /// Get the verification policy as the cluster says it; compare it with what another channel says
    Policy {
        /// Where to write it, in place of standard output
        #[arg(short, value_name = "FILE")]
        o: Option<PathBuf>,
    },
}

/// Does what was asked for.
pub(crate) async fn run(global: &Global, command: AuditCommand) -> Result<(), Failure> {
    let command = match command {
        AuditCommand::Monitor(args) => return monitor::monitor(global, &args),
        AuditCommand::Convict(args) => return convict::convict(global, &args),
        AuditCommand::ReplaceKey => {
            let client = operator_client(global, None).await?;
            client.audit().replace_log_key().await?;
            return output::result(global.output, &json!({"replaced": "with the next epoch"}), || {
                "the next epoch brings another key; `eunoe audit policy` has it then".to_owned()
            });
        }
        AuditCommand::Cluster(command) => command,
    };
    let client = auditor_client(global).await?;
    match command {
        ClusterAuditCommand::Checkpoint => output::bytes(client.audit().checkpoint().await?.as_bytes()),
        ClusterAuditCommand::Fetch { folder, new_max } => {
            fetch::fetch(global, &client, &folder, new_max).await
        }
        ClusterAuditCommand::Policy { o } => {
            let policy = client.audit().policy().await?;
            Policy::parse(policy.as_bytes())
                .map_err(|error| Failure::local(format!("the cluster's policy is none: {error}")))?;
            match o {
                Some(path) => files::write(&path, &policy, Access::Public),
                None => output::bytes(policy.as_bytes()),
            }
        }
    }
}
