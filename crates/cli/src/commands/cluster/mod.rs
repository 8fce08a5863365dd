//! `eunoe cluster …`: cluster administration.

mod backup;
mod clock;
mod finish_restore;
mod leaders;
mod members;
mod recover;
mod replicas;
mod revoke;
mod rotate;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::context::operator_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, digest_of};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, list};
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{AddNodeRequest, DecommissionNodeRequest, EvidenceKind, RemoveNodeRequest};
use eunoe_views::cluster::status::{node_json, node_text, print_node, status_json, status_text};
use serde_json::json;

use super::residency::controls;

/// The kind of evidence that a node's vault and memory are gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Evidence {
    /// The vault's storage medium was destroyed
    MediumDestroyed,
    /// The vault was reset, so that it holds no key
    VaultReset,
    /// The hosting provider states that the machine and its disks are gone
    ProviderStatement,
}

impl Evidence {
    fn to_api(self) -> EvidenceKind {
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
    /// Admit a new node as a learner. After `set-replicas`, it then receives its part of the data groups
    Add(AddArgs),
    /// Make a caught-up learner a voter, and wait for its share of the root key
    Promote {
        /// Id of the learner
        id: u64,
    },
    /// Permanently remove a node from every group, after it has destroyed its keys
    Remove {
        /// Id of the node
        id: u64,
        /// Remove a lost node without its attestation that it destroyed its root share. Erasures of keys from
        /// its time as a holder complete on the other holders' attestations, and list the node as missing
        /// until it is decommissioned
        #[arg(long)]
        lost: bool,
        /// Remove the node even if the next voter failure would then stop the cluster. This risks
        /// availability, not data
        #[arg(long = "allow-no-fault-tolerance")]
        allow_no_spare: bool,
        /// Remove a lost node even if the root key may need its share. This can make all data unreadable
        #[arg(long, requires = "lost")]
        allow_data_loss: bool,
    },
    /// Change the addresses at which a member is reached. Its id, key and site stay the same
    SetAddress(members::SetAddressArgs),
    /// Announce a member's new TLS key. The old key is retired once the node uses the new one
    ChangeKey {
        /// The node's certificate for the new key (PEM). It names the node and its site
        #[arg(long, value_name = "FILE")]
        certificate: PathBuf,
    },
    /// Refuse a stolen key or a subject's tokens on every node, and end their open calls
    Revoke(revoke::RevokeArgs),
    /// List the revoked keys and tokens
    Revocations,
    /// Record evidence that a removed node's vault and memory are permanently gone
    Decommission {
        /// Id of the removed node
        id: u64,
        /// Evidence file. You keep the file, and its SHA-256 is recorded in the transparency log
        #[arg(long, value_name = "FILE")]
        evidence: PathBuf,
        /// Kind of evidence
        #[arg(long, value_enum)]
        kind: Evidence,
        /// Department or company responsible for the evidence. Do not name a person: receipts include it, and
        /// the transparency log records it permanently
        #[arg(long, value_name = "NAME")]
        recorded_by: String,
    },
    /// Suspend a node whose location is in doubt. It gets no data, keys or leadership until you run `admit`
    Suspend(controls::SuspendArgs),
    /// Lift a node's suspension
    Admit(controls::AdmitArgs),
    /// Record the jurisdictions that a node is subject to, for `eunoe residency report`. This is not used to
    /// allow or deny anything
    Declare(controls::DeclareArgs),
    /// Record a third-party document about a node's location, for `eunoe residency report`
    Document(controls::DocumentArgs),
    /// Record a site's coordinates. Nodes at recorded sites measure their round-trip times to each other, and
    /// `eunoe residency report` includes the results
    Site(controls::SiteArgs),
    /// Set a distance limit. A node is suspended if a majority of nodes can no longer measure it to be within
    /// the limit; 0 removes the limit
    DistanceLimit(controls::DistanceLimitArgs),
    /// Allow or disallow clients in a country that is covered neither by EEA law nor by an adequacy decision
    TransferInstrument(controls::TransferInstrumentArgs),
    /// Make every node drop the root key until `unseal`. No data is lost, but nothing can be read or written
    Seal,
    /// Let nodes reconstruct the root key from the shares in their vaults
    Unseal,
    /// Back up the data and the key trees, and show the resulting fault tolerance
    Backup,
    /// List the backup sets in the backup destination, and show the cluster's fault tolerance
    Backups {
        #[command(subcommand)]
        command: Option<BackupsCommand>,
    },
    /// Rehearse disaster recovery
    #[command(subcommand)]
    Drill(Drill),
    /// Make a cluster of the nodes of `eunoe setup restore`, once they run: add them, promote the voters, load the data
    /// and back up. After a failure, run it again
    FinishRestore(finish_restore::FinishArgs),
    /// Replace the root key, for example because a vault may have been copied
    RotateRoot(rotate::RotateArgs),
    /// Confirm the time after a clock jump or a long stop, or take it back
    #[command(subcommand)]
    Clock(clock::ClockCommand),
    /// Exit with 0 if these nodes may stop together now, and otherwise with 1 and the reason. Every group must keep
    /// its quorum, and the root key enough shares
    OkToStop {
        /// Ids of the nodes
        #[arg(required = true, value_name = "ID")]
        ids: Vec<u64>,
    },
    /// Move all leaderships off a node, and with --replicas its data too
    Drain(replicas::DrainArgs),
    /// Keep each data group on 3 or 5 nodes instead of all, so that more nodes give more capacity. The cluster then
    /// balances itself. This cannot be turned off again
    SetReplicas(replicas::SetReplicasArgs),
    /// Move one replica of a data group to another node. It needs `set-replicas --manual`
    MoveReplica(replicas::MoveArgs),
    /// Split data groups until the cluster has this many. This cannot be undone. It needs `set-replicas`
    SplitGroups {
        /// Number of data groups, at most 64
        groups: u32,
    },
    /// Start a data group again that has lost most of its replicas. Without --accept-data-loss, only show what would be
    /// lost. It needs `set-replicas`
    RecoverGroup(recover::RecoverArgs),
    /// Make erasures beyond a budget wait before their keys are destroyed, so that a DPO can cancel a mistake
    SetErasureBrake(super::erasure::brake::SetArgs),
    /// Name the site whose voters should lead, usually where the chat platform runs. This ends all manual transfers
    SetLeaderSite(leaders::SiteArgs),
    /// Transfer the leadership of one group. It holds until that node restarts, or until `set-leader-site`
    TransferLeader {
        /// Id of the group; 0 is the control group
        group: u32,
        /// Id of the voter that should become leader
        to: u64,
    },
}

/// `eunoe cluster backups …`
#[derive(Subcommand)]
pub(crate) enum BackupsCommand {
    /// Delete old data backups, key trees that can no longer be decrypted, and the remains of failed backups.
    /// Scheduled backup sets, and those that a restore would use now, are always kept
    Prune {
        /// Number of newest backup sets of each kind to keep
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000))]
        keep: u32,
    },
    /// Turn backups off, after you have removed the backup destination from every node. Existing backup sets
    /// become permanently unusable
    Disable,
}

/// `eunoe cluster drill …`
#[derive(Subcommand)]
pub(crate) enum Drill {
    /// Fetch the newest backup sets on one node, check every byte and row, and unwrap the keys. The cluster
    /// is not affected
    Restore,
}

/// `eunoe cluster add`
#[derive(Args)]
pub(crate) struct AddArgs {
    /// The node's certificate (PEM), as in its `tls.cert`. It contains the node's key, site and id, which
    /// must be unused. A majority of nodes must approve it
    #[arg(long, value_name = "FILE")]
    certificate: PathBuf,
    /// Address of the node's client service
    #[arg(long, value_name = "HOST:PORT")]
    client: String,
    /// Address that peers use to reach the node
    #[arg(long, value_name = "HOST:PORT")]
    peer: String,
    /// Add a recovery holder, which stores only a share of the root key in case the other nodes' site is
    /// lost. Its configuration must set `recovery = true`
    #[arg(long)]
    recovery: bool,
}

/// The longest time that a node spends on a membership change. A joining node must receive all data, and a
/// leaving node waits for a new root.
const CHANGE_TIMEOUT: Duration = Duration::from_mins(4);

/// Returns the timeout for commands that take longer than usual.
fn timeout_for(command: &ClusterCommand) -> Option<Duration> {
    let is_long = matches!(
        command,
        ClusterCommand::Add(_)
            | ClusterCommand::ChangeKey { .. }
            | ClusterCommand::Promote { .. }
            | ClusterCommand::Remove { .. }
            | ClusterCommand::Drain(_)
    );
    let is_recovery = matches!(command, ClusterCommand::RecoverGroup(_));
    is_long
        .then_some(CHANGE_TIMEOUT)
        .or(is_recovery.then_some(recover::TIMEOUT))
}

async fn unseal(global: &Global, cluster: &Cluster<'_>) -> Result<(), Failure> {
    cluster.unseal().await?;
    output::result(global.output, &json!({"sealed": false}), || {
        "unsealed: the nodes are reconstructing the root key".to_owned()
    })
}

async fn ok_to_stop(global: &Global, cluster: &Cluster<'_>, ids: Vec<u64>) -> Result<(), Failure> {
    let checked = cluster.check_stop(ids.clone()).await?;
    let nodes = list(&ids);
    let json = json!({"ids": ids, "ok": checked.ok, "reasons": checked.reasons});
    output::result(global.output, &json, || match checked.ok {
        true => format!("ok to stop {nodes}: every group keeps its quorum, and the root key enough shares"),
        false => Vec::from_iter(checked.reasons.iter().map(|it| output::printable(it))).join("\n"),
    })?;
    checked
        .ok
        .then_some(())
        .ok_or_else(|| Failure::local(format!("not ok to stop {nodes}")))
}

async fn drain(global: &Global, cluster: &Cluster<'_>, args: &replicas::DrainArgs) -> Result<(), Failure> {
    let id = args.id;
    if args.cancel {
        return replicas::cancel_drain(global, cluster, id).await;
    } else if args.replicas {
        replicas::empty(global, cluster, id).await?;
    }
    let left = cluster.drain_node(id).await?;
    let json = json!({"id": id, "leader_of": left});
    output::result(global.output, &json, || match left.as_slice() {
        [] if args.replicas => format!("node {id} stores no data groups and leads no groups"),
        [] => format!("node {id} leads no groups"),
        left => format!("node {id} still leads {}", list(left)),
    })?;
    if left.is_empty() {
        Ok(())
    } else {
        Err(Failure::local(format!("node {id} still leads {}", list(&left))))
    }
}

async fn seal(global: &Global, cluster: &Cluster<'_>) -> Result<(), Failure> {
    cluster.seal().await?;
    output::result(global.output, &json!({"sealed": true}), || {
        "sealed: every node drops the root key; run `eunoe cluster unseal` to resume".to_owned()
    })
}

async fn backups(
    global: &Global,
    cluster: &Cluster<'_>,
    command: Option<BackupsCommand>,
) -> Result<(), Failure> {
    match command {
        None => backup::list_all(global, cluster).await,
        Some(BackupsCommand::Prune { keep }) => backup::prune(global, cluster, keep).await,
        Some(BackupsCommand::Disable) => backup::disable(global, cluster).await,
    }
}

/// Runs the command.
pub(crate) async fn run(global: &Global, command: ClusterCommand) -> Result<(), Failure> {
    if let ClusterCommand::FinishRestore(args) = &command {
        return Box::pin(finish_restore::run(global, args)).await;
    }
    Box::pin(run_connected(global, command)).await
}

async fn run_connected(global: &Global, command: ClusterCommand) -> Result<(), Failure> {
    let client = operator_client(global, timeout_for(&command)).await?;
    let cluster = client.cluster();
    match command {
        ClusterCommand::Status => {
            let status = cluster.status().await?;
            output::result(global.output, &status_json(&status), || status_text(&status))
        }
        ClusterCommand::Add(node) => members::add(global, &cluster, node.request()?).await,
        ClusterCommand::SetAddress(args) => members::set_address(global, &cluster, args).await,
        ClusterCommand::ChangeKey { certificate } => {
            members::change_key(global, &cluster, &certificate).await
        }
        ClusterCommand::Revoke(args) => revoke::run(global, &cluster, args).await,
        ClusterCommand::Revocations => revoke::list_all(global, &cluster).await,
        ClusterCommand::Promote { id } => members::promote(global, &cluster, id).await,
        ClusterCommand::Remove {
            id: node_id,
            lost,
            allow_no_spare,
            allow_data_loss,
        } => {
            let request = RemoveNodeRequest {
                node_id,
                lost,
                allow_no_spare,
                allow_data_loss,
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
                kind: kind.to_api().into(),
                recorded_by,
            };
            print_node(global, &cluster.decommission_node(request).await?)
        }
        ClusterCommand::Suspend(node_args) => controls::suspend(global, &cluster, &node_args).await,
        ClusterCommand::Admit(node_args) => controls::admit(global, &cluster, &node_args).await,
        ClusterCommand::Declare(args) => controls::declare(global, &cluster, args).await,
        ClusterCommand::Document(args) => controls::record_document(global, &cluster, &args).await,
        ClusterCommand::Site(args) => controls::record_site(global, &cluster, args).await,
        ClusterCommand::DistanceLimit(limit) => controls::limit_distance(global, &cluster, &limit).await,
        ClusterCommand::TransferInstrument(args) => controls::record_transfer(global, &cluster, args).await,
        ClusterCommand::FinishRestore(_) => unreachable!("it chooses its own node"),
        ClusterCommand::Seal => seal(global, &cluster).await,
        ClusterCommand::Unseal => unseal(global, &cluster).await,
        ClusterCommand::Backup => backup::create(global, &cluster).await,
        ClusterCommand::Backups { command } => backups(global, &cluster, command).await,
        ClusterCommand::Drill(Drill::Restore) => backup::drill(global, &cluster).await,
        ClusterCommand::RotateRoot(arguments) => rotate::run(global, &cluster, &arguments).await,
        ClusterCommand::Clock(command) => clock::run(global, &cluster, command).await,
        ClusterCommand::OkToStop { ids } => ok_to_stop(global, &cluster, ids).await,
        ClusterCommand::Drain(args) => drain(global, &cluster, &args).await,
        ClusterCommand::SetReplicas(args) => replicas::set(global, &cluster, &args).await,
        ClusterCommand::MoveReplica(args) => replicas::start_move(global, &cluster, &args).await,
        ClusterCommand::SplitGroups { groups } => replicas::split(global, &cluster, groups).await,
        ClusterCommand::RecoverGroup(args) => recover::run(global, &cluster, args).await,
        ClusterCommand::TransferLeader { group, to } => leaders::transfer(global, &cluster, group, to).await,
        ClusterCommand::SetErasureBrake(args) => super::erasure::brake::set(global, &args).await,
        ClusterCommand::SetLeaderSite(args) => leaders::set_site(global, &cluster, &args).await,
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
