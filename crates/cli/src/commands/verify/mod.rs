//! `eunoe verify …`: verifies evidence offline. It contacts no server and reports which clause failed.

mod annex;
mod evidence;
mod machine;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use eunoe_evidence::{Grade, Kind, Receipt, Ticket, TileKind, Verdict, tiles_between};
use serde_json::{Value, json};

use super::residency;
use crate::common::annex::AnnexReport;
use crate::common::cosignatures::{self, MaxAge};
use crate::common::encoding::hex;
use crate::common::evidence::{read_checkpoint, read_log, read_policy, read_receipt, read_ticket, unproved};
use crate::common::failure::Failure;
use crate::common::options::Global;
use crate::common::{files, output};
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
        /// Also require that all nodes attest that their files contain no ciphertext of the destroyed key
        #[arg(long)]
        purged: bool,
        #[command(flatten)]
        annex: AnnexArgs,
    },
    /// Verify a residency report. Checks that it contains exactly the log's entries on the location of nodes
    /// and copies, and reports what they do and do not prove
    Residency {
        /// Report file
        report: PathBuf,
        /// Verification policy that the report was issued for
        #[arg(long, value_name = "FILE")]
        policy: PathBuf,
        /// Also require latency evidence: each node proved possession of its key and its data to another node
        /// from within this many kilometres, such pairs connect all nodes, and no node responded faster than
        /// its site allows
        #[arg(long, value_name = "KM")]
        within: Option<u64>,
    },
    /// Verify a provider's statement of where a machine runs. Do this before you admit a node on the machine,
    /// and keep the token as evidence
    Machine(MachineArgs),
    /// Verify an evidence pack that `eunoe evidence` wrote
    Evidence(VerifyEvidenceArgs),
}

/// Runs the subcommand.
pub(crate) fn run(global: &Global, command: VerifyCommand) -> Result<(), Failure> {
    match command {
        VerifyCommand::Log {
            directory,
            policy,
            age,
        } => log(global, &directory, &policy, &age),
        VerifyCommand::Residency {
            report,
            policy,
            within,
        } => residency::verify(global, &report, &policy, within),
        VerifyCommand::Machine(args) => machine::verify(global, &args),
        VerifyCommand::Evidence(arguments) => evidence::run(global, arguments),
        VerifyCommand::Receipt {
            receipt: file,
            policy,
            ticket,
            nonce,
            purged,
            annex,
        } => {
            let ticket = ticket.as_deref().map(read_ticket).transpose()?;
            let policy = read_policy(&policy)?;
            let (receipt, verdict) = read_receipt(&file, &policy, (ticket.as_ref(), nonce.as_deref()))?;
            if purged {
                let purge_check = verdict.require_purged();
                purge_check.map_err(|failed| unproved(failed.clause().name(), &failed))?;
            }
            let annex = annex.verify(&file, &receipt, &policy)?;
            print_verdict(global, &receipt, &verdict, ticket.as_ref(), annex.as_ref())?;
            match verdict.facts.grade {
                Grade::Full | Grade::Threshold => Ok(()),
                Grade::Evidence => Err(Failure::OnEvidence),
            }
        }
    }
}

/// Returns the tenant's name for the ticket's subject or conversation; empty if the ticket is for the tenant
/// itself.
fn ticket_reference(ticket: &Ticket, kind: Kind) -> String {
    let reference = ticket.reference();
    let name = match kind {
        // The cluster prefixes a conversation's name with a zero byte.
        Kind::Conv => reference.strip_prefix(b"\0").unwrap_or(reference),
        Kind::Subject | Kind::Bucket | Kind::Tenant => reference,
    };
    String::from_utf8_lossy(name).into_owned()
}

/// Describes the ticket's target for text output. Names are quoted, so that a control character or an
/// invisible one cannot make one name look like another.
fn describe_target(ticket: &Ticket, kind: Kind) -> String {
    let (name, tenant) = (ticket_reference(ticket, kind), ticket.tenant());
    match name.is_empty() {
        true => format!("the tenant {tenant:?}"),
        false => format!("{name:?} of the tenant {tenant:?}"),
    }
}

/// Prints the verdict and the target that the ticket names, because a genuine ticket may belong to another
/// person.
fn print_verdict(
    global: &Global,
    receipt: &Receipt,
    verdict: &Verdict,
    ticket: Option<&Ticket>,
    annex: Option<&AnnexReport>,
) -> Result<(), Failure> {
    let facts = &verdict.facts;
    let assumptions = verdict.assumptions.iter();
    let assumptions: BTreeMap<&str, &str> = assumptions.map(|one| (one.id, one.text)).collect();
    let evidence = verdict.decommissioned.iter().map(|(node, evidence)| {
        json!({
            "node": node,
            "kind": evidence.kind,
            "recorded_by": evidence.recorded_by,
            "sha256": hex(&evidence.sha256),
        })
    });
    let evidence: Vec<Value> = evidence.collect();
    let mut json = json!({
        "valid": true,
        "origin": receipt.origin(),
        "request": hex(&facts.request),
        "kind": facts.kind.name(),
        "commit": hex(&facts.commit),
        "epoch": facts.epoch,
        "grade": facts.grade.name(),
        "strength": facts.strength.name(),
        "attested": verdict.attested,
        "on_evidence": evidence,
        "by_lease": verdict.by_lease,
        "silent": verdict.silent,
        "purged": verdict.purged,
        "opened": verdict.is_opened,
        "tenant": ticket.map(Ticket::tenant),
        "reference": ticket.map(|ticket| ticket_reference(ticket, facts.kind)),
        "claimed": verdict.is_claimed,
        "cosigners": cosignatures::names(&verdict.agreement),
        "cosigned_at_ms": cosignatures::times_ms(&verdict.agreement),
        "not_proved": assumptions,
    });
    if let Some(annex) = annex {
        json["annex"] = annex.json();
    }
    output::result(global.output, &json, || format_verdict(verdict, ticket, annex))
}

/// Formats the verdict for text output.
fn format_verdict(verdict: &Verdict, ticket: Option<&Ticket>, annex: Option<&AnnexReport>) -> String {
    let facts = &verdict.facts;
    let mut lines = vec![
        format!(
            "valid: the {} key {} of erasure {} is destroyed ({}, weakest vault {})",
            facts.kind.name(),
            hex(&facts.commit),
            hex(&facts.request),
            facts.grade.name(),
            facts.strength.name()
        ),
        format!("signed attestations from nodes {:?}", verdict.attested),
    ];
    for (what, nodes) in [
        (
            "erased from memory only according to lease expiry: nodes",
            &verdict.by_lease,
        ),
        (
            "did not attest, but are too few to reconstruct the root key: nodes",
            &verdict.silent,
        ),
    ] {
        if !nodes.is_empty() {
            lines.push(format!("{what} {nodes:?}"));
        }
    }
    lines.extend(verdict.decommissioned.iter().map(|(node, evidence)| {
        format!(
            "node {node} did not attest; {}'s evidence of kind {} was recorded, SHA-256 {}",
            evidence.recorded_by,
            evidence.kind,
            hex(&evidence.sha256)
        )
    }));
    lines.push(match facts.is_purged {
        true => format!(
            "nodes {:?} attest that their files contain no ciphertext of this key",
            verdict.purged
        ),
        false => "node files may still contain ciphertext of this key, which cannot be decrypted".to_owned(),
    });
    lines.push(match ticket {
        Some(ticket) => format!(
            "the ticket identifies the erased data: {}",
            describe_target(ticket, facts.kind)
        ),
        None => "the target of the erasure was not checked: no ticket was given".to_owned(),
    });
    if verdict.is_claimed {
        lines.push("the requester of the erasure had this nonce".to_owned());
    }
    lines.push(cosignatures::format_cosigners(&verdict.agreement));
    lines.extend(annex.map(AnnexReport::text));
    lines.push("assumed, not proved:".to_owned());
    lines.extend(
        verdict
            .assumptions
            .iter()
            .map(|one| format!("  {} {}", one.id, one.text)),
    );
    lines.join("\n")
}

fn log(global: &Global, dir: &Path, policy: &Path, age: &MaxAge) -> Result<(), Failure> {
    let signed = read_checkpoint(dir)?;
    let checkpoint = signed.checkpoint();
    let mut types: BTreeMap<String, u64> = BTreeMap::new();
    let (log, agreement) = read_log((dir, policy), &signed, |_, kind, _| {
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
