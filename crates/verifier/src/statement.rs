//! A verdict in plain words, for readers who do not use a terminal: what the evidence proves and what it does
//! not.

use eunoe_evidence::{Agreement, Grade, Kind, LAYERS, Policy, VaultClass, Verdict};
use serde_json::{Value, json};

use crate::cosigners::names;
use crate::receipt::{VerifiedReceipt, describe_target};
use crate::residency::VerifiedResidency;
use crate::text::{hex, printable, printable_lines, time};
use crate::unproved::Unproved;

/// What the page shows. `verifier.js` declares the same fields.
#[derive(Default)]
pub(crate) struct Statement {
    /// `valid`, `on-evidence`, `invalid` or `unusable`, like the exit codes 0, 4, 3 and 2, or `test-vault`.
    status: &'static str,
    title: &'static str,
    summary: String,
    /// Findings that a reader must not miss although the evidence is valid.
    warnings: Vec<String>,
    proved: Vec<String>,
    not_proved: Vec<String>,
    policy_sha256: String,
    /// The output of `eunoe verify`.
    output: String,
}

impl Statement {
    pub(crate) fn invalid(unproved: &Unproved) -> Self {
        Self {
            status: "invalid",
            title: "Not valid",
            summary: "A check failed, so do not rely on these files.".to_owned(),
            warnings: vec![format!("Reason: {unproved}")],
            ..Self::default()
        }
    }

    pub(crate) fn unusable(problem: &str) -> Self {
        Self {
            status: "unusable",
            title: "Not checked",
            summary: problem.to_owned(),
            ..Self::default()
        }
    }

    pub(crate) fn of_receipt(verified: &VerifiedReceipt, policy: &Policy) -> Self {
        let verdict = &verified.verdict;
        let (status, title) = match verdict.facts.grade {
            _ if verdict.facts.strength == VaultClass::Test => ("test-vault", "Test receipt"),
            Grade::Full | Grade::Threshold => ("valid", "Valid receipt"),
            Grade::Evidence => ("on-evidence", "Valid only on the operator's evidence"),
        };
        let target = match verdict.facts.kind {
            Kind::Subject if verified.ticket.is_some() => "one person's data",
            // The log does not distinguish a purpose key, but none has a ticket.
            Kind::Subject => "one person's data, or of their data for one purpose",
            Kind::Conv => "one conversation",
            Kind::Bucket => "one day of expired messages",
            Kind::Tenant => "a whole tenant",
        };
        let request = hex(&verdict.facts.request);
        let mut statement = Self {
            status,
            title,
            summary: format!("The log records that erasure {request} destroyed the key of {target}."),
            policy_sha256: hex(policy.sha256()),
            output: verified.text(),
            ..Self::default()
        };
        statement.add_destruction(verdict);
        statement.add_cosigners(&verdict.agreement);
        statement.add_companions(verified);
        let assumptions = verdict.assumptions.iter();
        let assumptions = assumptions.map(|one| format!("{} ({}).", one.text, one.id));
        statement.not_proved.extend(assumptions);
        statement
    }

    pub(crate) fn of_residency(verified: &VerifiedResidency, policy: &Policy, within: Option<u64>) -> Self {
        let residency = &verified.residency;
        let mut statement = Self {
            status: "valid",
            title: "Valid residency report",
            summary: format!(
                "The report contains everything that the log records about the location of nodes and copies \
                 up to {}, under placement policy {}.",
                time(residency.until_ms),
                residency.placement
            ),
            policy_sha256: hex(policy.sha256()),
            output: verified.text(),
            ..Self::default()
        };
        for (id, node) in residency.nodes.iter().filter(|(_, node)| !node.is_removed) {
            let site = &node.site;
            statement
                .proved
                .push(format!("The log admits node {id} with the declared site {site}."));
            if node.is_suspended() {
                statement.warnings.push(format!("Node {id} is suspended."));
            }
        }
        let sinks = residency.sinks.iter();
        let sinks =
            sinks.map(|sink| format!("The log records a destination ({}) at {}.", sink.kind, sink.site));
        statement.proved.extend(sinks);
        statement.proved.extend(residency.transfers.iter().map(|one| {
            let country = &one.country;
            let instrument = &one.instrument;
            let at = time(one.time_ms);
            format!("At {at}, the transfer instrument for clients in {country} was set to {instrument}.")
        }));
        let impossible = residency.distances.iter().filter(|one| one.is_too_near());
        statement.warnings.extend(impossible.map(|one| {
            let peer = one.peer;
            let by = one.by;
            format!("Node {peer} responded to node {by} faster than their declared sites allow.")
        }));
        statement.proved.extend(within.map(|km| {
            format!("Each node proved possession of its key and its data to another from within {km} km.")
        }));
        statement.add_cosigners(&verified.agreement);
        if residency.distances.is_empty() {
            statement
                .not_proved
                .push("how far apart the nodes are: no distance was measured.".to_owned());
        }
        let limits = LAYERS
            .iter()
            .map(|layer| format!("{}. At most, a report shows {}.", layer.not, layer.shows));
        statement.not_proved.extend(limits);
        statement
    }

    fn add_destruction(&mut self, verdict: &Verdict) {
        match verdict.facts.grade {
            Grade::Full => self.proved.push(
                "Every node that held a root key that could unwrap this key, or a share of one, attested \
                 that it destroyed it."
                    .to_owned(),
            ),
            Grade::Threshold => self.proved.push(
                "So many nodes attested the destruction of their shares that the others cannot reconstruct \
                 a root key that could unwrap this key."
                    .to_owned(),
            ),
            Grade::Evidence => self.warnings.push(
                "Too few nodes attested. For the others, the log has only the hash of an operator's \
                 document. Ask for that document."
                    .to_owned(),
            ),
        }
        if verdict.facts.strength == VaultClass::Test {
            self.warnings
                .push("The weakest vault has the class test, which guarantees no destruction. This is normal for a cluster \
                 of `eunoe dev`, but not in production.".to_owned());
        }
        let strength = verdict.facts.strength.name();
        self.proved.push(format!(
            "The weakest vault that held a share is declared as class {strength}."
        ));
        self.add(
            verdict.facts.is_purged,
            "All nodes, except removed ones, attested that their files contain no ciphertext of this key.",
            "that the unreadable ciphertext has left the nodes' files.",
        );
    }

    fn add_cosigners(&mut self, agreement: &Agreement) {
        self.add(
            !agreement.cosigners.is_empty(),
            &format!("The log was cosigned by {}.", names(agreement).join(", ")),
            "that anyone else saw the same log, or that its times are right: it has no cosigner.",
        );
    }

    /// Adds what the ticket, the nonce and the annex show.
    fn add_companions(&mut self, verified: &VerifiedReceipt) {
        match &verified.ticket {
            Some(ticket) => self.proved.push(format!(
                "The ticket identifies the erased data: {}. Compare this with the name that you expect.",
                describe_target(ticket, verified.verdict.facts.kind)
            )),
            None => self
                .not_proved
                .push("whose data was erased: no ticket was given.".to_owned()),
        }
        if verified.verdict.is_claimed {
            self.proved
                .push("The requester of the erasure had this nonce.".to_owned());
        }
        let Some(report) = &verified.annex else {
            self.not_proved
                .push("that recipients were notified: no annex was given.".to_owned());
            return;
        };
        match report.annex.is_complete() {
            true => self
                .proved
                .push("Each notification of a recipient is acknowledged or waived.".to_owned()),
            false => self
                .warnings
                .push(format!("Recipients are pending: {}.", report.pending())),
        }
        self.not_proved
            .push("that a recipient deleted anything.".to_owned());
    }

    fn add(&mut self, is_proved: bool, proved: &str, otherwise: &str) {
        match is_proved {
            true => self.proved.push(proved.to_owned()),
            false => self.not_proved.push(otherwise.to_owned()),
        }
    }

    /// Escapes the characters with which a name in the files could disguise the text around it.
    pub(crate) fn json(&self) -> Value {
        let lines = |lines: &[String]| Value::from_iter(lines.iter().map(|line| printable(line)));
        json!({
            "status": self.status,
            "title": self.title,
            "summary": printable(&self.summary),
            "warnings": lines(&self.warnings),
            "proved": lines(&self.proved),
            "notProved": lines(&self.not_proved),
            "policySha256": self.policy_sha256,
            "output": printable_lines(&self.output),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::receipt::ReceiptChecks;

    #[test]
    fn a_purge_claims_nothing_of_removed_nodes() {
        let receipt = include_bytes!("../../evidence/tests/it/golden/threshold.eunoe-receipt");
        let policy = Policy::parse(include_bytes!("../../evidence/tests/it/golden/receipt-policy")).unwrap();
        let mut verified = VerifiedReceipt::of(receipt, &policy, ReceiptChecks::default()).unwrap();
        verified.verdict.facts.is_purged = true;
        let proved = Statement::of_receipt(&verified, &policy).proved;
        let purge = proved.iter().find(|it| it.contains("no ciphertext")).unwrap();
        assert!(purge.contains("except removed ones"), "{purge}");
    }
}
