//! `eunoed`: runs a node, checks its configuration or its files, or takes part in a restore.

mod restore_commands;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::{Args, Parser, Subcommand};
use eunoe_cluster::backup::space;
use eunoe_cluster::config::{Config, placement};
use eunoe_cluster::identity::revocations::Revocations;
use eunoe_cluster::node_error::NodeError;
use eunoe_server::json::openapi;
use eunoe_server::oidc::Issuer;
use eunoe_server::revocation::RevokedFile;
use eunoe_server::runtime::{self, fsck};
use eunoe_server::tls::{self, TlsMaterial};
use eunoe_server::{process, telemetry};
use eunoe_store::fsck::Condition;
use mimalloc::MiMalloc;

use crate::restore_commands::{ListBackups, ReleaseShare, Restore};

/// Memory is often allocated on one thread and freed on another, which costs up to a fifth of a node's CPU
/// time with the C library's allocator. RocksDB uses this allocator too.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Exit code for success.
const SUCCESS: i32 = 0;
/// Exit code for a failed command or a faulted node.
const FAILED: i32 = 1;
/// Exit code for a node that was removed or quarantined, or handed its share over to a new incarnation of
/// its realm. Restarting it is pointless.
const REMOVED: i32 = 4;

/// Run a Eunoe node.
///
/// Exit codes: 0 after a requested shutdown, 1 if the node cannot continue, 2 for invalid arguments, and 4 if
/// the node was permanently removed or quarantined, or handed its share over to a new incarnation of its
/// realm. Do not restart it after exit code 4.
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
    /// Validate a configuration file and its certificates, and report any problems.
    CheckConfig(File),
    /// Check every file of a stopped node, including its vault: checksums, hashes, formats and row contents.
    /// Changes nothing and prints no secrets.
    Fsck(File),
    /// Print the OpenAPI document of the JSON API.
    Openapi,
    /// List the times that can be restored, from the configured backup destination. The nodes may be stopped.
    ListBackups(ListBackups),
    /// Restore a realm into this node's empty data directory. Reads from the configured backup destination
    /// and uses the shares that old-cluster nodes offer with `release-share`. If it stops for any reason, run
    /// it again until it reports that it is complete. The node then starts as a single-node cluster.
    Restore(Restore),
    /// Hand this stopped node's share of the root key over to the first node of a restored realm, and destroy
    /// what remains. The node can never run again.
    ReleaseShare(ReleaseShare),
}

#[derive(Args)]
struct File {
    /// The configuration file.
    #[arg(long, default_value = "/etc/eunoe/eunoed.toml")]
    config: PathBuf,
}

fn main() {
    let cli = Cli::parse();
    let result = match &cli.command {
        None => run(&cli.run.config),
        Some(Command::CheckConfig(file)) => check_config(&file.config),
        Some(Command::Fsck(file)) => check_files(&file.config),
        Some(Command::Openapi) => print_openapi(),
        Some(Command::ListBackups(args)) => restore_commands::list_backups(args),
        Some(Command::Restore(args)) => restore_commands::restore(args),
        Some(Command::ReleaseShare(args)) => restore_commands::release_share(args),
    };
    let code = result.unwrap_or_else(|error| {
        eprintln!("eunoed: {}", with_causes(&*error));
        FAILED
    });
    // Exit without running exit handlers. They would tear down a database that a remaining thread may be
    // using, so the process would die from a signal and its exit code would be lost.
    signal_hook::low_level::exit(code)
}

/// An exit code.
type Outcome = Result<i32, Box<dyn std::error::Error>>;

fn load(path: &Path) -> Result<Config, Box<dyn std::error::Error>> {
    Ok(Config::load(path)?)
}

/// Also checks certificates, placement and the issuer's keys. Otherwise peers would reject invalid ones, with
/// errors that appear only in their own logs.
fn check_config(path: &Path) -> Outcome {
    let config = load(path)?;
    placement::check_config(&config)?;
    if let Some(violation) = placement::expired_sinks(config.placement, &config).next() {
        return Err(violation.into());
    }
    if !TlsMaterial::load_for_member(&config)?.has_configured_key(&config) {
        eprintln!(
            "eunoed: warning: the node's own key is not the one in `members`; its peers accept it only if it \
             is the node's current or announced key"
        );
    }
    let issuers = config
        .issuers
        .iter()
        .map(Issuer::load)
        .collect::<Result<Vec<_>, _>>()?;
    RevokedFile::load(&config.tls, &Revocations::default())?;
    tls::check_other_authorities(&config)?;
    if let Some(backup) = &config.backup {
        backup.check_key_files()?;
    }
    if let eunoe_cluster::config::VaultConfig::Transit(options, _) = &config.vault {
        options.check()?;
    }
    let warnings = issuers.iter().flat_map(Issuer::warnings);
    for warning in warnings.chain(config.vault.warning().map(String::from)) {
        eprintln!("eunoed: warning: {warning}");
    }
    Ok(SUCCESS)
}

fn print_openapi() -> Outcome {
    match writeln!(io::stdout().lock(), "{:#}", openapi::document()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        Ok(()) | Err(_) => Ok(SUCCESS),
    }
}

const SWAP: &str = "swap is on, so decrypted messages and parts of the root key could be written to it: \
     turn it off (swapoff -a), or exclude this service from it (MemorySwapMax=0 in its \
     systemd unit). With `development = true` a node runs anyway, and receipts mark its \
     vault as a test vault";

/// Common set-up for every command that holds keys.
fn prepare(config: &Config) -> Result<tokio::runtime::Runtime, Box<dyn std::error::Error>> {
    placement::check_config(config)?;
    telemetry::init(&config.log)?;
    if let Err(error) = process::choose_page_size(config.limits.block_cache_bytes) {
        tracing::warn!(%error, "failed to disable huge pages; this node will use more memory");
    }
    if !config.development {
        process::protect_memory()?;
        if process::may_be_swapped() {
            return Err(SWAP.into());
        }
    }
    Ok(tokio::runtime::Builder::new_multi_thread().enable_all().build()?)
}

fn run(path: &Path) -> Outcome {
    let config = load(path)?;
    let runtime = prepare(&config)?;
    let data_dir = config.data_dir.clone();
    let result = runtime.block_on(runtime::run(config));
    // Do not let remaining tasks keep the process alive: the graceful part of the shutdown is complete.
    runtime.shutdown_timeout(std::time::Duration::from_secs(2));
    if let Err(error) = result {
        let causes = causes(&error);
        let full = space::full_disk(&data_dir, &format!("{error}: {causes}"));
        let full = full.map_or_else(String::new, |full| format!("; {full}"));
        tracing::error!(causes, "the node stops: {error}{full}");
        let is_removed = matches!(
            error,
            NodeError::Removed(_) | NodeError::Quarantined(_) | NodeError::HandedOver(_)
        );
        return Ok(if is_removed { REMOVED } else { FAILED });
    }
    Ok(SUCCESS)
}

fn causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |cause| cause.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// Appends the causes that an error's own text does not have.
fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    for cause in std::iter::successors(error.source(), |cause| cause.source()).map(ToString::to_string) {
        if !text.contains(&cause) {
            text += &format!(": {cause}");
        }
    }
    text
}

fn check_files(path: &Path) -> Outcome {
    let config = load(path)?;
    if !config.development {
        // The check decrypts the shares in the vault.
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
    Ok(if damaged { FAILED } else { SUCCESS })
}
