//! `eunoe audit disprove`: uses a leaked key to disprove the log's claim that the key was destroyed.

use std::path::PathBuf;

use clap::Args;
use eunoe_cli_common::evidence::{read_checkpoint, read_log, read_policy, unproved};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{files, output};
use eunoe_evidence::{Disproof, LeakScanner, LeakedKind};
use eunoe_verifier::receipt::{ReceiptChecks, VerifiedReceipt};
use serde_json::json;

/// `eunoe audit disprove`
#[derive(Args)]
pub(crate) struct DisproofArgs {
    /// File with the leaked key or root key: 32 bytes, raw or in hex or base64
    key_file: PathBuf,
    /// Verification policy file
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    #[command(flatten)]
    against: ClaimSource,
}

/// The source of the destruction claim. Exactly one of the two must be given.
#[derive(Args)]
#[group(required = true, multiple = false)]
struct ClaimSource {
    /// Receipt file
    #[arg(long, value_name = "FILE")]
    receipt: Option<PathBuf>,
    /// Directory with a copy of the transparency log
    #[arg(long, value_name = "DIR")]
    log: Option<PathBuf>,
}

/// Searches for the destruction claim that a leaked key disproves.
pub(crate) fn run(global: &Global, args: &DisproofArgs) -> Result<(), Failure> {
    let leaked = files::read_secret(&args.key_file)?;
    let mut scanner = LeakScanner::new(&leaked);
    let scan_entry = |scanner: &mut LeakScanner, index: u64, entry: &[u8]| {
        let result = scanner.scan(index, entry);
        result.map_err(|error| unproved("entries", &format!("entry {index}: {error}")))
    };
    if let Some(path) = &args.against.receipt {
        let policy = read_policy(&args.policy)?;
        let receipt =
            VerifiedReceipt::of(&files::read_bytes(path)?, &policy, ReceiptChecks::default())?.receipt;
        for entry in receipt.entries() {
            scan_entry(&mut scanner, entry.proof().index(), entry.leaf())?;
        }
    }
    if let Some(dir) = &args.against.log {
        let signed = read_checkpoint(dir)?;
        read_log(dir, &args.policy, &signed, |index, _, entry| {
            scan_entry(&mut scanner, index, entry)
        })?;
    }
    let is_known = scanner.is_known();
    match scanner.finish() {
        Some(disproof) => print_disproof(global, &disproof),
        None if is_known => Err(unproved(
            "conviction",
            &"an entry commits to this key, but no entry claims that it is destroyed",
        )),
        None => Err(unproved("conviction", &"no entry commits to this key")),
    }
}

fn print_disproof(global: &Global, disproof: &Disproof) -> Result<(), Failure> {
    let what = match disproof.surfaced {
        LeakedKind::Key => "key",
        LeakedKind::Root => "root",
    };
    // An entry that parsed successfully is ASCII.
    let leaf = String::from_utf8_lossy(&disproof.leaf);
    let json = json!({
        "convicted": true,
        "surfaced": what,
        "epoch": disproof.epoch,
        "index": disproof.index,
        "entry": leaf,
        "destroyed_index": disproof.destroyed_index,
    });
    output::result(global.output, &json, || {
        format!(
            "destruction claim disproved: this is the {what} that entry {} commits to, and entry {} claims \
             that it is destroyed\n{leaf}",
            disproof.index, disproof.destroyed_index
        )
    })
}
