//! `eunoe cluster …`: what operators see and change.

mod backup;
mod members;
mod rotate;
pub(crate) mod show;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{AddNodeRequest, DecommissionNodeRequest, EvidenceKind, RemoveNodeRequest};
use serde_json::json;

use super::residency::controls;
use crate::common::context::operator_client;
use crate::common::failure::Failure;
use crate::common::files::{self, digest_of};
use crate::common::options::Global;
use crate::common::output::{self, list};
pub(crate) use show::root_json;
use show::{node_json, node_text, or_nobody, print_node, status_json, status_text};

/// What shows that a node's vault and memory are gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Evidence {
    /// The medium of the vault was destroyed
    MediumDestroyed,
    /// The vault was reset, so that it holds no key
    VaultReset,
    /// Whoever runs the machine states that it is gone with its disks
    ProviderStatement,
}

impl Evidence {
    fn of_api(self) -> EvidenceKind {
        match self {
            Self::MediumDestroyed => EvidenceKind::MediumDestroyed,
            Self::VaultReset => EvidenceKind::VaultReset,
            Self::ProviderStatement => EvidenceKind::ProviderStatement,
        }
    }
}

/// The commands.
#[derive(Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show nodes, groups and versions as one node sees them
    Status,
    /// Admit a new node as a learner of every group
    Add(AddArgs),
    /// Make a caught-up learner a voter
    Promote {
        /// Which node
        id: u64,
    },
    /// Take a node out of every group for good, after it destroyed its keys
    Remove {
        /// Which node
        id: u64,
        /// It does not come back: remove it without its word that it destroyed its share of the root. What is erased of its
        /// time is destroyed by the others' word, and names it until it is decommissioned
        #[arg(long)]
        lost: bool,
        /// Remove it also if the cluster then stops as soon as one more voter fails. Nothing is lost by that
        #[arg(long)]
        allow_no_spare: bool,
    },
    /// Record evidence that vault and memory of a removed node are gone for good
    Decommission {
        /// Which node
        id: u64,
        /// A file that shows it, which you keep: its SHA-256 goes into the log
        #[arg(long, value_name = "FILE")]
        evidence: PathBuf,
        /// What the file shows
        #[arg(long, value_enum)]
        kind: Evidence,
        /// Who answers for it: an office or a firm, no person. Receipts name it, and the log has it for ever
        #[arg(long, value_name = "NAME")]
        recorded_by: String,
    },
    /// Give a node nothing any more, because it is in doubt where it stands: no data, no keys, no lead. `admit` ends it
    Suspend(controls::SuspendArgs),
    /// End the suspension of a node
    Admit(controls::AdmitArgs),
    /// Record whose law a node is under, for `eunoe residency report`; nothing is allowed or refused by it
    Declare(controls::DeclareArgs),
    /// Record that you have a document of somebody else about where a node is: `eunoe residency report` names it
    Document(controls::DocumentArgs),
    /// Record where on the ground a site is: nodes at such sites measure how soon they answer each other, and `eunoe residency
    /// report` has what that shows
    Site(controls::SiteArgs),
    /// Suspend nodes that most others no longer show to be within so many kilometres; 0 ends that
    Within(controls::WithinArgs),
    /// Let clients call from a country that neither the law of the EEA nor an adequacy decision covers, or end that
    Readers(controls::ReadersArgs),
    /// Make every node forget the root key, until `unseal`: nothing is lost, nobody can read or write
    Seal,
    /// Let nodes put the root key together again from the shares in their vaults
    Unseal,
    /// Save the data and the key trees to the backup destination, and say what the cluster survives with them
    Backup,
    /// List what is in the backup destination, and say what the cluster survives
    Backups {
        #[command(subcommand)]
        command: Option<BackupsCommand>,
    },
    /// Rehearse what must work on a bad day
    #[command(subcommand)]
    Drill(Drill),
    /// Replace the root key by a new one, because somebody may have a copy of a vault
    RotateRoot(rotate::RotateArgs),
    /// Move all leaderships off a node
    Drain {
        /// Which node
        id: u64,
    },
    /// Move the leadership of one group
    TransferLeader {
        /// Which group; 0 is the control group
        group: u32,
        /// The voter that should lead
        to: u64,
    },
}

/// `eunoe cluster backups …`
#[derive(Subcommand)]
pub(crate) enum BackupsCommand {
    /// Remove old data, key trees that nothing opens any more, and what broken backups left; what a restore would take now stays
    Prune {
        /// How many of the newest sets of each kind stay
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000))]
        keep: u32,
    },
}

/// `eunoe cluster drill …`
#[derive(Subcommand)]
pub(crate) enum Drill {
    /// Fetch the newest backups on one node, check every byte and row, and open the keys; the cluster is not touched
    Restore,
}

/// `eunoe cluster add`
#[derive(Args)]
pub(crate) struct AddArgs {
    /// Its certificate, as in its `tls.cert` (PEM). It names the node's id, which was never used, its site and its key. Most nodes must
    /// find it right
    #[arg(long, value_name = "FILE")]
    certificate: PathBuf,
    /// host:port of its client service
    #[arg(long, value_name = "HOST:PORT")]
    client: String,
    /// host:port that peers use
    #[arg(long, value_name = "HOST:PORT")]
    peer: String,
    /// It keeps a share of the root key and nothing else, for the day when the others' site is lost; its configuration says
    /// `recovery = true`
    #[arg(long)]
    recovery: bool,
}

/// A node that joins is sent everything, and one that leaves waits for a new root: so long a node that is asked takes at most.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(240);

/// How long a command may take, if that is longer than usual.
fn patience(command: &ClusterCommand) -> Option<Duration> {
    let is_long = matches!(
        command,
        ClusterCommand::Add(_)
            | ClusterCommand::Promote { .. }
            | ClusterCommand::Remove { .. }
            | ClusterCommand::Drain { .. }
    );
    is_long.then_some(CHANGE_TIMEOUT)
}

async fn transfer(global: &Global, cluster: &Cluster<'_>, group: u32, to: u64) -> Result<(), Failure> {
    let leader = cluster.transfer_leader(group, to).await?;
    let json = json!({"group": group, "leader": leader});
    output::result(global.output, &json, || {
        format!("group {group} is led by {}", or_nobody(leader))
    })?;
    if leader == Some(to) {
        return Ok(());
    }
    let now = or_nobody(leader);
    Err(Failure::local(format!(
        "group {group} is led by {now}, not by {to}"
    )))
}

async fn drain(global: &Global, cluster: &Cluster<'_>, id: u64) -> Result<(), Failure> {
    let left = cluster.drain_node(id).await?;
    let json = json!({"id": id, "leader_of": left});
    output::result(global.output, &json, || match left.as_slice() {
        [] => format!("node {id} leads nothing"),
        left => format!("node {id} still leads {}", list(left)),
    })?;
    if left.is_empty() {
        Ok(())
    } else {
        Err(Failure::local(format!("node {id} still leads {}", list(&left))))
    }
}

/// Does what was asked.
pub(crate) async fn run(global: &Global, command: ClusterCommand) -> Result<(), Failure> {
    let client = operator_client(global, patience(&command)).await?;
    let cluster = client.cluster();
    match command {
        ClusterCommand::Status => {
            let status = cluster.status().await?;
            output::result(global.output, &status_json(&status), || status_text(&status))
        }
        ClusterCommand::Add(node) => members::add(global, &cluster, node.request()?).await,
        ClusterCommand::Promote { id } => members::promote(global, &cluster, id).await,
        ClusterCommand::Remove {
            id: node_id,
            lost,
            allow_no_spare,
        } => {
            let request = RemoveNodeRequest {
                node_id,
                lost,
                allow_no_spare,
            };
            members::remove(global, &cluster, request).await
        }
        ClusterCommand::Decommission {
            id,
            evidence,
            kind,
            recorded_by,
        } => {
            let request = DecommissionNodeRequest {
                node_id: id,
                evidence_sha256: digest_of(&evidence)?.to_vec().into(),
                kind: kind.of_api().into(),
                recorded_by,
            };
            print_node(global, &cluster.decommission_node(request).await?)
        }
        ClusterCommand::Suspend(asked) => controls::suspend(global, &cluster, &asked).await,
        ClusterCommand::Admit(asked) => controls::admit(global, &cluster, &asked).await,
        ClusterCommand::Declare(said) => controls::declare(global, &cluster, said).await,
        ClusterCommand::Document(said) => controls::record_document(global, &cluster, &said).await,
        ClusterCommand::Site(said) => controls::record_site(global, &cluster, said).await,
        ClusterCommand::Within(limit) => controls::limit_distance(global, &cluster, &limit).await,
        ClusterCommand::Readers(said) => controls::record_transfer(global, &cluster, said).await,
        ClusterCommand::Seal => {
            cluster.seal().await?;
            output::result(global.output, &json!({"sealed": true}), || {
                "sealed: every node forgets the root key; `eunoe cluster unseal` ends it".to_owned()
            })
        }
        ClusterCommand::Unseal => {
            cluster.unseal().await?;
            output::result(global.output, &json!({"sealed": false}), || {
                "unsealed: nodes put the root key together again".to_owned()
            })
        }
        ClusterCommand::Backup => backup::create(global, &cluster).await,
        ClusterCommand::Backups { command: None } => backup::list_all(global, &cluster).await,
        ClusterCommand::Backups {
            command: Some(BackupsCommand::Prune { keep }),
        } => backup::prune(global, &cluster, keep).await,
        ClusterCommand::Drill(Drill::Restore) => backup::drill(global, &cluster).await,
        ClusterCommand::RotateRoot(arguments) => rotate::run(global, &cluster, &arguments).await,
        ClusterCommand::Drain { id } => drain(global, &cluster, id).await,
        ClusterCommand::TransferLeader { group, to } => transfer(global, &cluster, group, to).await,
    }
}

impl AddArgs {
    fn request(self) -> Result<AddNodeRequest, Failure> {
        Ok(AddNodeRequest {
            client_address: self.client,
            peer_address: self.peer,
            recovery: self.recovery,
            certificate: files::read_certificate(&self.certificate)?,
        })
    }
}
