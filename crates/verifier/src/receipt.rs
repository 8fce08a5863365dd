//! Verifies an erasure receipt and formats its verdict. The JSON is a stable interface: fields may be added,
//! but never changed.

use std::collections::BTreeMap;
use std::path::Path;

use eunoe_evidence::{Failed, Kind, Policy, Receipt, RequesterProof, Ticket, Verdict};
use serde_json::{Value, json};

use crate::annex::{self, AnnexReport};
use crate::text::hex;
use crate::unproved::Unproved;
use crate::{cosigners, saved};

/// What to check in addition to the receipt itself.
#[derive(Default)]
pub struct ReceiptChecks<'a> {
    /// Identifies whose data was erased.
    pub ticket: Option<Ticket>,
    /// Identifies the requester.
    pub nonce: Option<[u8; 32]>,
    /// The name and the saved bytes of the annex.
    pub annex: Option<(&'a Path, &'a [u8])>,
    /// Whether all nodes must attest that their files contain no ciphertext of the key.
    pub require_purged: bool,
    /// Whether there must be an annex in which no recipient is pending.
    pub require_complete: bool,
}

/// A receipt that is valid under a policy.
pub struct VerifiedReceipt {
    /// The receipt.
    pub receipt: Receipt,
    /// What it proves.
    pub verdict: Verdict,
    pub(crate) ticket: Option<Ticket>,
    pub(crate) annex: Option<AnnexReport>,
}

impl VerifiedReceipt {
    /// Verifies a saved receipt. The policy must come through a different channel from the receipt.
    pub fn of(receipt: &[u8], policy: &Policy, checks: ReceiptChecks<'_>) -> Result<Self, Unproved> {
        let unproved = |failed: Failed| Unproved::new(failed.clause().name(), failed);
        let receipt = Receipt::parse(&saved::document(receipt));
        let receipt = receipt.map_err(|error| Unproved::new("receipt", error))?;
        let requester_proof = RequesterProof {
            ticket: checks.ticket.as_ref(),
            nonce: checks.nonce.as_ref(),
        };
        let verdict = eunoe_evidence::verify(&receipt, policy, requester_proof).map_err(unproved)?;
        if checks.require_purged {
            verdict.require_purged().map_err(unproved)?;
        }
        let annex = checks
            .annex
            .map(|(file, saved)| annex::verify(file, saved, &receipt, policy));
        let annex = annex.transpose()?;
        if checks.require_complete {
            annex::require_complete(annex.as_ref())?;
        }
        Ok(Self {
            receipt,
            verdict,
            ticket: checks.ticket,
            annex,
        })
    }

    /// Formats the verdict for scripts. It includes the target that the ticket names, because a genuine
    /// ticket may belong to another person.
    pub fn json(&self) -> Value {
        let receipt = &self.receipt;
        let verdict = &self.verdict;
        let ticket = self.ticket.as_ref();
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
            "cosigners": cosigners::names(&verdict.agreement),
            "cosigned_at_ms": cosigners::times_ms(&verdict.agreement),
            "not_proved": assumptions,
        });
        if let Some(annex) = &self.annex {
            json["annex"] = annex.json();
        }
        json
    }

    /// Formats the verdict for a terminal.
    pub fn text(&self) -> String {
        format_verdict(&self.verdict, self.ticket.as_ref(), self.annex.as_ref())
    }
}

/// Returns the tenant's name for the ticket's subject or conversation; empty if the ticket is for the tenant
/// itself.
fn ticket_reference(ticket: &Ticket, kind: Kind) -> String {
    let reference = ticket.reference();
    let name = match kind {
        // The cluster prefixes a conversation's name with a zero byte.
        Kind::Conv => reference.trim_prefix(b"\0"),
        Kind::Subject | Kind::Bucket | Kind::Tenant => reference,
    };
    String::from_utf8_lossy(name).into_owned()
}

/// Describes the ticket's target for text output. Names are quoted, so that a control character or an
/// invisible one cannot make one name look like another.
pub(crate) fn describe_target(ticket: &Ticket, kind: Kind) -> String {
    let name = ticket_reference(ticket, kind);
    let tenant = ticket.tenant();
    match name.is_empty() {
        true => format!("the tenant {tenant:?}"),
        false => format!("{name:?} of the tenant {tenant:?}"),
    }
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
    lines.push(cosigners::format_cosigners(&verdict.agreement));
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
