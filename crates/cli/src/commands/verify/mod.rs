//! `eunoe verify …`: verifies evidence offline. It contacts no server and reports which clause failed.

mod annex;
mod events;
mod evidence;
mod machine;
mod requirements;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use eunoe_cli_common::cosignatures::{self, MaxAge};
use eunoe_cli_common::evidence::{read_checkpoint, read_log, read_policy, read_ticket, unproved};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{files, output};
use eunoe_evidence::{Grade, TileKind, tiles_between};
use eunoe_verifier::receipt::{ReceiptChecks, VerifiedReceipt};
use serde_json::json;

use super::residency;
use annex::AnnexArgs;
use evidence::VerifyEvidenceArgs;
use machine::MachineArgs;

/// Subcommands of `eunoe verify`.
#[derive(Subcommand)]
pub(crate) enum VerifyCommand {
    /// Verify a copy of a transparency log. Checks its checkpoint against a policy, every entry against the
    /// checkpoint, and every tile against the entries. Reports the current signing key if the entries show
    /// that it replaced the policy's key
    Log {
        /// Directory written by `eunoe audit fetch`
        directory: PathBuf,
        /// Verification policy file
        #[arg(long, value_name = "FILE")]
        policy: PathBuf,
        #[command(flatten)]
        age: MaxAge,
    },
    /// Verify an erasure receipt. Checks its checkpoint against a policy, its entries against the checkpoint,
    /// the share holders' attestations against their keys, and its claims against its entries
    Receipt {
        /// Receipt file
        receipt: PathBuf,
        /// Verification policy that the receipt was issued for
        #[arg(long, value_name = "FILE")]
        policy: PathBuf,
        /// Erasure ticket, which identifies whose data was erased
        #[arg(long, value_name = "FILE")]
        ticket: Option<PathBuf>,
        /// Nonce of the erasure request, which identifies the requester
        #[arg(long, value_name = "FILE")]
        nonce: Option<PathBuf>,
        /// Also require that all nodes, except removed ones, attest that their files contain no ciphertext of the key
        #[arg(long)]
        purged: bool,
        #[command(flatten)]
        annex: AnnexArgs,
        #[command(flatten)]
        requirements: requirements::Requirements,
    },
    /// Verify a residency report. Checks that it contains exactly the log's entries on the location of nodes
    /// and copies, and reports what they do and do not prove
    Residency(residency::VerifyArgs),
    /// Verify a provider's statement of where a machine runs. Do this before you admit a node on the machine,
    /// and keep the token as evidence
    Machine(MachineArgs),
    /// Verify an evidence pack that `eunoe evidence` wrote
    Evidence(VerifyEvidenceArgs),
    /// Verify audit events against a copy of the transparency log. Detects a changed, missing or reordered batch
    Events(events::EventsArgs),
}

/// Runs the subcommand.
pub(crate) fn run(global: &Global, command: VerifyCommand) -> Result<(), Failure> {
    match command {
        VerifyCommand::Log {
            directory,
            policy,
            age,
        } => log(global, &directory, &policy, &age),
        VerifyCommand::Residency(args) => residency::verify(global, args),
        VerifyCommand::Events(args) => events::run(global, &args),
        VerifyCommand::Machine(args) => machine::verify(global, &args),
        VerifyCommand::Evidence(arguments) => evidence::run(global, arguments),
        VerifyCommand::Receipt {
            receipt: file,
            policy,
            ticket,
            nonce,
            purged,
            annex,
            requirements,
        } => {
            let ticket = ticket.as_deref().map(read_ticket).transpose()?;
            let policy = read_policy(&policy)?;
            let receipt = files::read_bytes(&file)?;
            let saved_annex = annex.read(&file)?;
            let checks = ReceiptChecks {
                ticket,
                nonce: nonce.as_deref().map(files::read_secret).transpose()?,
                annex: saved_annex.as_ref().map(|(file, saved)| (&**file, &**saved)),
                require_purged: purged,
                require_complete: annex.require_complete,
            };
            let verified = VerifiedReceipt::of(&receipt, &policy, checks)?;
            requirements.check(&verified.verdict, &policy)?;
            output::result(global.output, &verified.json(), || verified.text())?;
            match verified.verdict.facts.grade {
                Grade::Full | Grade::Threshold => Ok(()),
                Grade::Evidence => Err(Failure::OnEvidence),
            }
        }
    }
}

fn log(global: &Global, dir: &Path, policy: &Path, age: &MaxAge) -> Result<(), Failure> {
    let signed = read_checkpoint(dir)?;
    let checkpoint = signed.checkpoint();
    let mut types: BTreeMap<String, u64> = BTreeMap::new();
    let (log, agreement) = read_log(dir, policy, &signed, |_, kind, _| {
        *types.entry(kind.to_owned()).or_default() += 1;
        Ok(())
    })?;
    let key = agreement.log.to_string();
    let is_hash_tile = |kind| matches!(kind, TileKind::Hashes { .. });
    for tile in tiles_between(0, checkpoint.size()).filter(|tile| is_hash_tile(tile.kind())) {
        let content = files::read_bytes(&dir.join(tile.to_string()))?;
        log.check(&tile, &content)
            .map_err(|error| unproved("tiles", &error))?;
    }
    age.check(&agreement)?;

    let json = json!({
        "valid": true,
        "origin": checkpoint.origin(),
        "size": checkpoint.size(),
        "log_key": key,
        "cosigners": cosignatures::names(&agreement),
        "cosigned_at_ms": cosignatures::times_ms(&agreement),
        "entries": types,
        "not_checked": NOT_CHECKED,
    });
    output::result(global.output, &json, || {
        format!(
            "valid: {} entries of {}\n{}\nthe log's key is {key}\nnot checked: {}",
            checkpoint.size(),
            checkpoint.origin(),
            cosignatures::format_cosigners(&agreement),
            NOT_CHECKED.join("; ")
        )
    })
}

/// Properties that a log copy cannot prove.
const NOT_CHECKED: [&str; 3] = [
    "whether others were shown the same log, unless it is cosigned",
    "whether this is the newest checkpoint",
    "whether the entries are true",
];
