//! `eunoed`: runs a node, checks a configuration, checks a node's files.

use std::path::{Path, PathBuf};

use clap::{Args, Parser, Subcommand};
use eunoe_node::backup::space;
use eunoe_node::config::Config;
use eunoe_node::error;
use eunoe_node::residency::policy;
use eunoe_server::oidc::Issuer;
use eunoe_server::restore::{self, hand_over};
use eunoe_server::runtime::{self, fsck};
use eunoe_server::tls::TlsMaterial;
use eunoe_server::{process, telemetry};
use eunoe_store::fsck::Condition;
use mimalloc::MiMalloc;

/// What one thread takes another one often gives back, which costs the C library's allocator up to a fifth of a node's CPU time.
/// RocksDB uses this one, too.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// The exit code of what was done.
const DONE: i32 = 0;
/// Of what could not be, and of a node that must not go on.
const FAILED: i32 = 1;
/// Of a node that was removed from its cluster, or gave its share to a new life of its realm: starting it again is useless.
const REMOVED: i32 = 4;

/// A node of Eunoe.
///
/// It ends with 0 when it was asked to, with 1 when it must not go on, with 2 when its arguments are wrong, and with 4 when it
/// was removed from its cluster for good, or gave its share to a new life of its realm: then it must not be started again.
#[derive(Parser)]
#[command(version, args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    run: File,
}

#[derive(Subcommand)]
enum Command {
    /// Reads a configuration file and its certificates, and says what is wrong with them.
    CheckConfig(File),
    /// Checks every file of a stopped node, its vault too: checksums, hashes, formats, and what the rows say. Changes nothing
    /// and shows no secret.
    Fsck(File),
    /// Restores a realm into this node's empty data directory, from the backup destination of its configuration and the
    /// shares of former nodes that `hand-over` offers. Whatever ends it, run it again until it says that it is complete.
    /// Started after that, the node is a cluster of one.
    Restore(Restore),
    /// Gives this stopped node's share of the root key to the first node of a restored realm, and destroys what is left. The
    /// node never runs again.
    HandOver(HandOver),
}

#[derive(Args)]
struct Restore {
    #[command(flatten)]
    file: File,
    /// The data set to restore, as `eunoe cluster backups` names it; the newest if none is named.
    #[arg(long, value_name = "NAME")]
    data: Option<String>,
    /// The key trees to restore; the newest that former nodes have shares for if none are named.
    #[arg(long, value_name = "NAME")]
    keys: Option<String>,
    /// A former node that will never run again. Asked for where recovery holders stand in for most of the voters: if it runs all
    /// the same, the realm has two lives.
    #[arg(long, value_name = "ID")]
    lost: Vec<u64>,
}

#[derive(Args)]
struct HandOver {
    #[command(flatten)]
    file: File,
    /// The configuration file of the node that restores the realm.
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
}

#[derive(Args)]
struct File {
    /// The configuration file.
    #[arg(long, default_value = "/etc/eunoe/eunoed.toml")]
    config: PathBuf,
}

fn main() {
    let cli = Cli::parse();
    let ended = match &cli.command {
        None => run(&cli.run.config),
        Some(Command::CheckConfig(file)) => check_config(&file.config),
        Some(Command::Fsck(file)) => check_files(&file.config),
        Some(Command::Restore(restore)) => self::restore(restore),
        Some(Command::HandOver(hand_over)) => self::hand_over(hand_over),
    };
    let code = ended.unwrap_or_else(|error| {
        eprintln!("eunoed: {error}");
        FAILED
    });
    // What still runs may be in the middle of a database, which an orderly exit would take apart under it: the process then ended by a
    // signal, and nobody learned its code.
    signal_hook::low_level::exit(code)
}

/// An exit code.
type Outcome = Result<i32, Box<dyn std::error::Error>>;

fn load(path: &Path) -> Result<Config, Box<dyn std::error::Error>> {
    Ok(Config::load(path)?)
}

/// Certificates, the placement and the issuer's keys are part of it: peers would refuse wrong ones, each with a line that
/// only its own log has.
fn check_config(path: &Path) -> Outcome {
    let config = load(path)?;
    policy::of_config(&config)?;
    if let Some(over) = policy::given_up(config.placement, &config).next() {
        return Err(over.into());
    }
    TlsMaterial::load(&config)?;
    config.oidc.as_ref().map(Issuer::load).transpose()?;
    Ok(DONE)
}

const SWAP: &str = "swap is on, and messages that were opened and parts of the root key could be written to it: turn it off \
                    (swapoff -a), or keep this service out of it (MemorySwapMax=0 in its systemd unit). With `development = true` \
                    a node runs all the same, and receipts say that its vault is for tests";

/// What everything that holds keys begins with.
fn prepare(path: &Path) -> Result<(Config, tokio::runtime::Runtime), Box<dyn std::error::Error>> {
    let config = load(path)?;
    policy::of_config(&config)?;
    telemetry::init(&config.log)?;
    if let Err(error) = process::use_small_pages() {
        tracing::warn!(%error, "the kernel does not take back huge pages: this node uses more memory");
    }
    if !config.development {
        process::protect_memory()?;
        if process::may_be_swapped() {
            return Err(SWAP.into());
        }
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    Ok((config, runtime))
}

fn restore(asked: &Restore) -> Outcome {
    let (config, runtime) = prepare(&asked.file.config)?;
    let wanted = restore::Wanted {
        data: asked.data.clone(),
        keys: asked.keys.clone(),
        lost: asked.lost.clone(),
    };
    let restored = runtime.block_on(restore::restore(config, &wanted))?;
    let nodes = |nodes: &[u64]| {
        let ids: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        ids.join(", ")
    };
    eprintln!(
        "the restore is complete: data set {} in life {} of the realm; start this node, then add others",
        restored.data, restored.incarnation
    );
    let saved = prost_types::Timestamp {
        seconds: i64::try_from(restored.keys_saved_ms / 1_000).unwrap_or_default(),
        nanos: 0,
    };
    eprintln!(
        "the key trees are {}, saved {saved}: erasures that were asked for later are not known, ask for them again",
        restored.keys
    );
    if !restored.passed_over.is_empty() {
        eprintln!(
            "newer ones were passed over, because no former node has a share that opens them: {}",
            restored.passed_over.join(", ")
        );
    }
    eprintln!("shares destroyed by their nodes: {}", nodes(&restored.spoke));
    if !restored.silent.is_empty() {
        eprintln!(
            "nodes {} gave their shares and did not say that they are destroyed: destroy their disks, and record that with \
             `eunoe cluster decommission`",
            nodes(&restored.silent)
        );
    }
    if !restored.in_the_way.is_empty() {
        eprintln!(
            "no later erasure is DESTROYED while former nodes {} may have shares of the root key: destroy their disks, and record \
             that with `eunoe cluster decommission`",
            nodes(&restored.in_the_way)
        );
    }
    Ok(DONE)
}

fn hand_over(asked: &HandOver) -> Outcome {
    let founder = load(&asked.to)?;
    let (config, runtime) = prepare(&asked.file.config)?;
    runtime.block_on(hand_over::hand_over(config, &founder))?;
    eprintln!("this node has nothing left of the root key, and never runs again");
    Ok(DONE)
}

fn run(path: &Path) -> Outcome {
    let (config, runtime) = prepare(path)?;
    let data_dir = config.data_dir.clone();
    let ended = runtime.block_on(runtime::run(config));
    // Nothing that still runs may hold the process: what had to be done in order is done.
    runtime.shutdown_timeout(std::time::Duration::from_secs(2));
    if let Err(error) = ended {
        let causes = causes(&error);
        let full = space::full_disk(&data_dir, &format!("{error}: {causes}"));
        let full = full.map_or_else(String::new, |full| format!("; {full}"));
        tracing::error!(causes, "the node stops: {error}{full}");
        let is_removed = matches!(
            error,
            error::NodeError::Removed(_) | error::NodeError::HandedOver(_)
        );
        return Ok(if is_removed { REMOVED } else { FAILED });
    }
    Ok(DONE)
}

fn causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |cause| cause.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

fn check_files(path: &Path) -> Outcome {
    let config = load(path)?;
    if !config.development {
        // It opens the shares in the vault.
        process::protect_memory()?;
    }
    let mut damaged = false;
    for finding in fsck::check_files(&config)? {
        let condition = match finding.condition {
            Condition::Sound => "sound",
            Condition::Repairable => "repairable",
            Condition::Damaged => "damaged",
        };
        damaged |= finding.condition == Condition::Damaged;
        eprintln!("{condition:<10} {}: {}", finding.path.display(), finding.detail);
    }
    Ok(if damaged { FAILED } else { DONE })
}
