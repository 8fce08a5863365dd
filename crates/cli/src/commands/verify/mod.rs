//! `eunoe verify …`: checks evidence offline. It asks no server, and says which clause failed.

mod machine;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use eunoe_evidence::{Grade, Kind, Receipt, Ticket, TileKind, Verdict, tiles_between};
use serde_json::{Value, json};

use super::residency;
use crate::common::cosignatures::{self, MaxAge};
use crate::common::encoding::hex;
use crate::common::evidence::{read_checkpoint, read_log, read_receipt, read_ticket, unproved};
use crate::common::failure::Failure;
use crate::common::options::Global;
use crate::common::{files, output};
use machine::MachineArgs;

/// The commands.
#[derive(Subcommand)]
pub(crate) enum VerifyCommand {
    /// Check a copy of a transparency log: its checkpoint against a policy, every entry against the checkpoint, and every
    /// tile against the entries. Says which key signs it now, if the entries lead to another one than the policy has
    Log {
        /// The folder, as `eunoe audit fetch` fills it
        folder: PathBuf,
        /// The verification policy
        #[arg(long, value_name = "FILE")]
        policy: PathBuf,
        #[command(flatten)]
        age: MaxAge,
    },
    /// Check the receipt of an erasure: its checkpoint against a policy, its entries against the checkpoint, the words of
    /// holders against their keys, and what it says against its entries
    Receipt {
        /// The receipt
        receipt: PathBuf,
        /// The verification policy that it was made for
        #[arg(long, value_name = "FILE")]
        policy: PathBuf,
        /// The ticket of the erasure, which says whom it was about
        #[arg(long, value_name = "FILE")]
        ticket: Option<PathBuf>,
        /// The nonce that the erasure was asked for with, which says who asked
        #[arg(long, value_name = "FILE")]
        nonce: Option<PathBuf>,
        /// Ask for more than that the key is destroyed: that all nodes say that their files have nothing left of what it
        /// sealed
        #[arg(long)]
        purged: bool,
    },
    /// Check a residency report: that the log has all of it, and nothing else about where nodes and copies stand; and say what
    /// that shows, and what not
    Residency {
        /// The report
        report: PathBuf,
        /// The verification policy that it was made for
        #[arg(long, value_name = "FILE")]
        policy: PathBuf,
        /// Ask for more than the log's word: that each node answered another one from within so many kilometres, with its key and
        /// with its data, that all nodes hang together through such pairs, and that none answered sooner than its site allows
        #[arg(long, value_name = "KM")]
        within: Option<u64>,
    },
    /// Check what the provider of a machine says of where that runs, before you admit a node on it; keep the token as evidence
    Machine(MachineArgs),
}

/// Does what was asked for.
pub(crate) fn run(global: &Global, command: VerifyCommand) -> Result<(), Failure> {
    match command {
        VerifyCommand::Log { folder, policy, age } => log(global, &folder, &policy, &age),
        VerifyCommand::Residency {
            report,
            policy,
            within,
        } => residency::verify(global, &report, &policy, within),
        VerifyCommand::Machine(asked) => machine::verify(global, &asked),
        VerifyCommand::Receipt {
            receipt,
            policy,
            ticket,
            nonce,
            purged,
        } => {
            let ticket = ticket.as_deref().map(read_ticket).transpose()?;
            let (receipt, verdict) = read_receipt(&receipt, &policy, (ticket.as_ref(), nonce.as_deref()))?;
            if purged {
                let said = verdict.require_purged();
                said.map_err(|failed| unproved(failed.clause().name(), &failed))?;
            }
            tell(global, &receipt, &verdict, ticket.as_ref())?;
            match verdict.facts.grade {
                Grade::Full | Grade::Threshold => Ok(()),
                Grade::Evidence => Err(Failure::OnEvidence),
            }
        }
    }
}

/// What the tenant calls whom or what a ticket is of; empty for the tenant itself.
fn name_in(ticket: &Ticket, kind: Kind) -> String {
    let reference = ticket.reference();
    let name = match kind {
        // The cluster puts a zero byte before a conversation's name.
        Kind::Conv => reference.strip_prefix(b"\0").unwrap_or(reference),
        Kind::Subject | Kind::Bucket | Kind::Tenant => reference,
    };
    String::from_utf8_lossy(name).into_owned()
}

/// The same for people. Quoted: a control character, or one that nobody sees, must not make it look like another name.
fn named(ticket: &Ticket, kind: Kind) -> String {
    let (name, tenant) = (name_in(ticket, kind), ticket.tenant());
    match name.is_empty() {
        true => format!("the tenant {tenant:?}"),
        false => format!("{name:?} of the tenant {tenant:?}"),
    }
}

/// Prints what a receipt says, and whom its ticket names: a ticket can be genuine and somebody else's.
fn tell(
    global: &Global,
    receipt: &Receipt,
    verdict: &Verdict,
    ticket: Option<&Ticket>,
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
    let json = json!({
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
        "reference": ticket.map(|ticket| name_in(ticket, facts.kind)),
        "claimed": verdict.is_claimed,
        "cosigners": cosignatures::names(&verdict.agreement),
        "cosigned_at_ms": cosignatures::times_ms(&verdict.agreement),
        "not_proved": assumptions,
    });
    output::result(global.output, &json, || told(verdict, ticket))
}

/// The same for people.
fn told(verdict: &Verdict, ticket: Option<&Ticket>) -> String {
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
        format!("said under their own keys by nodes {:?}", verdict.attested),
    ];
    for (what, nodes) in [
        (
            "only a lease says that it is gone from the memory of nodes",
            &verdict.by_lease,
        ),
        ("said nothing, and are too few to undo it: nodes", &verdict.silent),
    ] {
        if !nodes.is_empty() {
            lines.push(format!("{what} {nodes:?}"));
        }
    }
    lines.extend(verdict.decommissioned.iter().map(|(node, evidence)| {
        format!(
            "node {node} did not speak; {}'s evidence of kind {} was recorded, SHA-256 {}",
            evidence.recorded_by,
            evidence.kind,
            hex(&evidence.sha256)
        )
    }));
    lines.push(match facts.is_purged {
        true => format!(
            "nothing that it sealed is left in files, say nodes {:?} of their own",
            verdict.purged
        ),
        false => "what it sealed may be in files of nodes still, where nobody can read it".to_owned(),
    });
    lines.push(match ticket {
        Some(ticket) => format!("the ticket says whom it was about: {}", named(ticket, facts.kind)),
        None => "whom it was about is not checked: no ticket was given".to_owned(),
    });
    if verdict.is_claimed {
        lines.push("whoever asked for it had the nonce".to_owned());
    }
    lines.push(cosignatures::told(&verdict.agreement));
    lines.push("not proved, but taken for granted:".to_owned());
    lines.extend(
        verdict
            .assumptions
            .iter()
            .map(|one| format!("  {} {}", one.id, one.text)),
    );
    lines.join("\n")
}

fn log(global: &Global, folder: &Path, policy: &Path, age: &MaxAge) -> Result<(), Failure> {
    let signed = read_checkpoint(folder)?;
    let checkpoint = signed.checkpoint();
    let mut types: BTreeMap<String, u64> = BTreeMap::new();
    let (log, agreement) = read_log((folder, policy), &signed, |_, kind, _| {
        *types.entry(kind.to_owned()).or_default() += 1;
        Ok(())
    })?;
    let key = agreement.log.to_string();
    let is_of_hashes = |kind| matches!(kind, TileKind::Hashes { .. });
    for tile in tiles_between(0, checkpoint.size()).filter(|tile| is_of_hashes(tile.kind())) {
        let content = files::read_bytes(&folder.join(tile.to_string()))?;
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
            cosignatures::told(&agreement),
            NOT_CHECKED.join("; ")
        )
    })
}

/// What a copy of a log cannot say.
const NOT_CHECKED: [&str; 3] = [
    "whether others were shown the same log, without cosigners who saw it",
    "whether this is the newest checkpoint",
    "whether the entries are true",
];
