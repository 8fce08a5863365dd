//! The commands of `eunoed` that take part in a restore.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use eunoe_cluster::config::{Config, VaultConfig};
use eunoe_server::restore::preview::preview;
use eunoe_server::restore::{self, RestoreError, hand_over};
use eunoe_types::NodeId;

use crate::{File, Outcome, SUCCESS, load, prepare};

#[derive(Args)]
pub(crate) struct Restore {
    #[command(flatten)]
    file: File,
    /// The data backup set to restore, as listed by `eunoe cluster backups`. Defaults to the newest.
    #[arg(long, value_name = "NAME")]
    data: Option<String>,
    /// Restore the newest data that was saved by this time, such as 2026-03-04T09:15:00Z. Without an offset it is in
    /// UTC. The key trees are still the newest, so no erased person returns.
    #[arg(long, value_name = "TIME", conflicts_with = "data", value_parser = parse_time)]
    at: Option<u64>,
    /// The key trees to restore. Defaults to the newest for which old-cluster nodes have shares.
    #[arg(long, value_name = "NAME")]
    keys: Option<String>,
    /// An old-cluster node that will never run again. Required if recovery holders substitute for most of the
    /// voters. If the node does run again, the realm has two incarnations.
    #[arg(long, value_name = "ID")]
    lost: Vec<u64>,
    /// Take the shares of the nodes named with --lost from the backup, which needs `backup.vault_copies`. This deletes
    /// their keys in the key server or token, so that they can never unseal again.
    #[arg(long, requires = "lost")]
    use_vault_copies: bool,
    /// A file whose `[vault]` table reaches the keys of this old node, such as its `eunoed.toml`. Defaults to this
    /// node's own `[vault]`.
    #[arg(long, value_name = "ID=FILE", requires = "use_vault_copies", value_parser = parse_old_vault)]
    old_vault: Vec<(NodeId, PathBuf)>,
    /// Only verify the data, one group at a time. The nodes that you add load it after `eunoe cluster set-replicas`, so
    /// that none needs space for all of it. Keep the backup set until they have.
    #[arg(long)]
    spread: bool,
    /// Read `eunoed.toml` and the node's certificates from this directory. They can then wait there while an old node on
    /// this machine still needs its own.
    #[arg(long, value_name = "DIR", conflicts_with = "config")]
    staged: Option<PathBuf>,
    /// Succeed without a restore if the node has been restored and has run since. For a command that precedes every start.
    #[arg(long)]
    unless_started: bool,
}

#[derive(Args)]
pub(crate) struct ReleaseShare {
    #[command(flatten)]
    file: File,
    /// The configuration file of the node that restores the realm, or of any other node from `eunoe setup restore`.
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
}

#[derive(Args)]
pub(crate) struct ListBackups {
    #[command(flatten)]
    file: File,
    /// Show only what `eunoed restore --at` would choose for this time.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<u64>,
}

/// Returns milliseconds since 1970.
fn parse_time(text: &str) -> Result<u64, &'static str> {
    let expected = "expected a time after 1970, such as 2026-03-04T09:15:00Z";
    let time: prost_types::Timestamp = text.parse().map_err(|_| expected)?;
    u64::try_from(time.seconds * 1_000 + i64::from(time.nanos / 1_000_000)).map_err(|_| expected)
}

fn parse_old_vault(text: &str) -> Result<(NodeId, PathBuf), &'static str> {
    let parsed = text
        .split_once('=')
        .and_then(|(id, file)| Some((NodeId(id.parse().ok()?), file.into())));
    parsed.ok_or("expected a node's id and a file, such as 1=old-1.toml")
}

fn old_vaults(args: &Restore) -> Result<BTreeMap<NodeId, VaultConfig>, Box<dyn std::error::Error>> {
    let mut vaults = BTreeMap::new();
    for (node, file) in &args.old_vault {
        let vault = VaultConfig::load(file, *node).map_err(|error| format!("--old-vault {node}: {error}"))?;
        if !args.lost.contains(&node.0) || vaults.insert(*node, vault).is_some() {
            return Err(
                format!("--old-vault {node} must be given once, and together with --lost {node}").into(),
            );
        }
    }
    Ok(vaults)
}

fn time(ms: u64) -> prost_types::Timestamp {
    prost_types::Timestamp {
        seconds: i64::try_from(ms / 1_000).unwrap_or_default(),
        nanos: 0,
    }
}

/// Loads a configuration whose certificates are still beside it, and not yet where it names them.
fn staged(dir: &Path) -> Result<Config, Box<dyn std::error::Error>> {
    let mut config = load(&dir.join("eunoed.toml"))?;
    for path in [&mut config.tls.ca, &mut config.tls.cert, &mut config.tls.key] {
        *path = dir.join(path.file_name().unwrap_or_default());
    }
    Ok(config)
}

pub(crate) fn list_backups(args: &ListBackups) -> Outcome {
    let config = load(&args.file.config)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let found = runtime.block_on(preview(&config, args.at))?;
    let shown = if args.at.is_some() { 1 } else { found.data.len() };
    let mut table = format!(
        "{:<22}{:<22}{:<13}--data\n",
        "--at", "complete up to", "incarnation"
    );
    for set in &found.data[..shown] {
        let at = time(set.finished().0.next_multiple_of(1_000)).to_string();
        let saved = time(set.saved().0).to_string();
        table += &format!(
            "{at:<22}{saved:<22}{:<13}{}\n",
            set.header.incarnation.0,
            set.header.name()
        );
    }
    match io::stdout().lock().write_all(table.as_bytes()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => return Err(error.into()),
        Ok(()) | Err(_) => {}
    }
    eprintln!(
        "a restore takes the first row, if the old nodes' shares decrypt the newest key trees, saved {}, and those have \
         its keys. Only the manifests were read",
        time(found.keys.header.created.0)
    );
    Ok(SUCCESS)
}

pub(crate) fn restore(args: &Restore) -> Outcome {
    let config = match &args.staged {
        Some(dir) => staged(dir)?,
        None => load(&args.file.config)?,
    };
    let runtime = prepare(&config)?;
    let options = restore::RestoreOptions {
        data: args.data.clone(),
        at_ms: args.at,
        keys: args.keys.clone(),
        lost: args.lost.clone(),
        spread: args.spread,
        uses_vault_copies: args.use_vault_copies,
        old_vaults: old_vaults(args)?,
    };
    let is_set_up = config.restored;
    match runtime.block_on(restore::restore(config, &options)) {
        Err(RestoreError::HasRun(..)) if args.unless_started => {
            eprintln!("nothing was restored, because this node has run since its restore");
            return Ok(SUCCESS);
        }
        restored => report(&restored?),
    }
    if is_set_up {
        let install = args
            .staged
            .as_ref()
            .map(|_| "move the staged files into place and ");
        eprintln!(
            "next: {}run `systemctl enable --now eunoed` on all new nodes, and then `eunoe cluster finish-restore DIR`",
            install.unwrap_or_default()
        );
    }
    Ok(SUCCESS)
}

fn nodes(nodes: &[u64]) -> String {
    Vec::from_iter(nodes.iter().map(ToString::to_string)).join(", ")
}

fn report(restored: &restore::Restored) {
    eprintln!(
        "the restore is complete: data backup set {} in incarnation {} of the realm; start this node, then \
         add others",
        restored.data, restored.incarnation
    );
    if restored.spread {
        eprintln!(
            "the data is verified but not loaded: add all nodes with this backup destination, then run `eunoe cluster \
             set-replicas 3`; keep the backup set until a new `eunoe cluster backup` has succeeded"
        );
    }
    // A restore that an earlier release started has not recorded it.
    if restored.data_saved_ms > 0 {
        eprintln!(
            "the data is from {}: later messages and values are lost, and `eunoe policy confirm-restore` repeats the later \
             redactions, deletions and removals of participants",
            time(restored.data_saved_ms)
        );
    }
    eprintln!(
        "the key trees are {}, with every decision until {}: later erasures, withdrawals and revocations of keys and \
         tokens are unknown, and must be repeated",
        restored.keys,
        time(restored.keys_saved_ms)
    );
    if restored.is_archive_cut_short {
        eprintln!(
            "THERE WERE LATER DECISIONS: the archive has them, but behind a gap, damage or a root that is lost"
        );
    }
    if !restored.passed_over.is_empty() {
        eprintln!(
            "newer key trees were skipped, because no old-cluster node has a share that decrypts them: {}",
            restored.passed_over.join(", ")
        );
    }
    if !restored.skipped_data.is_empty() {
        eprintln!(
            "data backup sets with a later date were skipped: {}",
            restored.skipped_data.join(", ")
        );
    }
    report_old_nodes(restored);
}

fn report_old_nodes(restored: &restore::Restored) {
    if !restored.spoke.is_empty() || restored.claimed.is_empty() {
        eprintln!("shares destroyed by their nodes: {}", nodes(&restored.spoke));
    }
    for vault in &restored.emptied {
        let when = match vault.retained_until_ms {
            Some(0) => "this node records that as its decommissioning when it starts".to_owned(),
            Some(until) => format!(
                "the key server retains them until {}, when this node records the decommissioning",
                time(until)
            ),
            None => "vault.retention_days is not set, so record that with `eunoe cluster decommission` once the key \
                     server has no copies of them"
                .to_owned(),
        };
        eprintln!("the keys of node {} are deleted: {when}", vault.node);
    }
    if !restored.undeleted.is_empty() {
        eprintln!(
            "backups have copies of the vaults of nodes {}, so destroying their disks is not enough: delete their keys \
             in the key server or token before you decommission them",
            nodes(&restored.undeleted)
        );
    }
    if !restored.silent.is_empty() {
        eprintln!(
            "nodes {} handed over their shares but did not attest that they destroyed them: destroy their \
             disks, and record that with `eunoe cluster decommission`",
            nodes(&restored.silent)
        );
    }
    if !restored.in_the_way.is_empty() {
        eprintln!(
            "no later erasure reaches DESTROYED while old-cluster nodes {} may have shares of the root \
             key: destroy their disks, and record that with `eunoe cluster decommission`",
            nodes(&restored.in_the_way)
        );
    }
}

pub(crate) fn release_share(args: &ReleaseShare) -> Outcome {
    let bootstrap_config = load(&args.to)?;
    let config = load(&args.file.config)?;
    let runtime = prepare(&config)?;
    runtime.block_on(hand_over::hand_over(config, &bootstrap_config))?;
    eprintln!("this node holds nothing of the root key and can never run again");
    eprintln!("next: wait until `eunoed restore` is complete on the new node");
    Ok(SUCCESS)
}
