//! Residency reports, which record where a cluster's nodes and data copies are located. A report contains
//! every residency entry of the log, and the summary entry with its proof.
//!
//! The summary contains the number of those entries and the root hash of a tree of only those entries. One
//! proof therefore covers them all, and none can be omitted, changed or added; a report's claims follow from
//! its entries. The summary also contains the root hash of a tree of the nodes' latest measurements, which
//! change too often to be among the entries.

mod approvals;
mod countries;
mod history;
mod key_changes;
mod measurements;
mod pages;

use std::collections::BTreeMap;
use std::fmt;

use eunoe_merkle::{VerifyError, leaf_hash, root_of};

use crate::encoding::{decode_base64, decode_realm, encode_base64};
use crate::json::{JsonError, Object, Value};
use crate::leaf::{AttestationError, role_of};
use crate::policy::{Agreement, Policy, Refused};
use crate::proof::{Proof, ProofError};

pub use approvals::Approvals;
pub use countries::Elsewhere;
pub use history::{
    Claims, Contradiction, Document, NodeHistory, Residency, Sink, SiteRecord, Suspended, Transfer,
};
pub use key_changes::KeyChange;
pub use measurements::{DataDistance, Distance, NotShown};
pub use pages::{RESIDENCY_PAGE_ENTRIES, residency_page};

/// Maximum size of a report without pages, or of one page, in bytes: enough for the maximum number of entries of any type.
pub const RESIDENCY_BYTES_MAX: usize = 24 * 1024 * 1024;

/// Maximum number of entries in a report without pages, excluding the summary. A report contains the full
/// history: three nodes that each record a document every six hours add 4,380 entries a year.
pub const RESIDENCY_ENTRIES_MAX: usize = 65_536;

/// Seconds by which a summary's time may exceed the newest cosignature of its log. The time comes from the
/// node that requested the summary, and the cosigners' clocks may be behind. Properly maintained clocks
/// differ by less.
const CLOCK_SKEW_S: u64 = 300;

const FORMAT: &str = "eunoe/residency-report@v1";
const FIELDS: [&str; 7] = [
    "entries",
    "format",
    "measured",
    "origin",
    "policy_sha256",
    "proof",
    "summary",
];

/// One kind of location evidence, with what it does and does not prove.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layer {
    /// Its name in reports.
    pub id: &'static str,
    /// What it proves if a report includes it. For a layer that no report includes, this states that nothing
    /// follows from it.
    pub shows: &'static str,
    /// What it does not prove.
    pub not: &'static str,
}

/// All layers, including those that reports of this version do not use.
pub const LAYERS: [Layer; 8] = [
    Layer {
        id: "site",
        shows: "which site the node's certificate names, and therefore who is responsible for that claim: \
             the certificate's issuer",
        not: "that the machine is there",
    },
    Layer {
        id: "verdicts",
        shows: "which nodes checked that certificate when the node was admitted, each with its own CAs and \
             its own clock",
        not: "that the certificate's issuer was right",
    },
    Layer {
        id: "evidence",
        shows: "which document a decision was based on, by its SHA-256: request it from the operator and \
             compare",
        not: "that the document is true",
    },
    Layer {
        id: "claims",
        shows: "which jurisdictions the operator claims for itself and its provider",
        not: "that no other state can compel either of them",
    },
    Layer {
        id: "coordinates",
        shows: "the coordinates that the operator claims for a site",
        not: "that there is a data centre there, or a node in it",
    },
    Layer {
        id: "distance",
        shows: "the maximum distance from which the holder of a node's key responded to another node, \
             bounded by the speed of light",
        not: "that the data is where the key is, or that the measuring node is where it claims to be",
    },
    Layer {
        id: "possession",
        shows: "the maximum distance from which the holder of a node's key proved possession of randomly \
             chosen rows that only the cluster's nodes have",
        not: "that there is no other copy elsewhere, or that messages are where those rows are",
    },
    Layer {
        id: "documents",
        shows: "which provider, network and hardware documents the operator claims to have about a node, \
             by their SHA-256",
        not: "what they contain, or that anyone reviewed them: request them and check them with a suitable \
             tool",
    },
];

/// Why a report is malformed or invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ResidencyError {
    /// The document is not canonical JSON or has the wrong fields.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// A field has a value that this version of the format does not allow.
    #[error("the residency report's field {0:?} has an invalid value")]
    Field(&'static str),
    /// More than [`RESIDENCY_ENTRIES_MAX`] entries, or longer than [`RESIDENCY_BYTES_MAX`].
    #[error("the report exceeds the size limit")]
    TooLong,
    /// A report with pages lacks one, or has them in another order.
    #[error("the report lacks the page that starts with entry {first}")]
    MissingPage {
        /// The zero-based position of that entry.
        first: usize,
    },
    /// The proof is malformed.
    #[error("the proof of the summary: {0}")]
    Proof(ProofError),
    /// The report was issued for a different policy from the one used to verify it.
    #[error("the report was issued for a different policy")]
    OtherPolicy,
    /// The checkpoint belongs to a different log.
    #[error("the checkpoint and the report belong to different logs")]
    Origin,
    /// The summary is not in the log.
    #[error("the summary is not in the log: {0}")]
    Inclusion(VerifyError),
    /// An entry is missing, changed or added.
    #[error("the entries do not match the summary: one is missing, changed or added")]
    OtherEntries,
    /// An entry is not a residency entry, or does not have the fields of its type.
    #[error("entry {place} of the report: {error}")]
    Entry {
        /// Its zero-based position in the report; measurements come last.
        place: usize,
        /// The cause.
        error: JsonError,
    },
    /// A node's signature over its measurements or its keys is invalid.
    #[error("invalid attestation of node {node}: {error}")]
    Word {
        /// The node.
        node: u64,
        /// The cause.
        error: AttestationError,
    },
    /// The entries contradict each other.
    #[error("entry {place} of the report: {error}")]
    Contradiction {
        /// The entry's zero-based position in the report.
        place: usize,
        /// The cause.
        error: Contradiction,
    },
    /// The summary claims to be complete up to a time after all cosignatures.
    #[error("the summary's time is later than all cosignatures of its log")]
    Later,
    /// The policy does not trust the checkpoint.
    #[error(transparent)]
    Policy(#[from] Refused),
}

impl ResidencyError {
    /// Returns the name of the check that failed.
    pub fn clause(&self) -> &'static str {
        match self {
            Self::Json(_) | Self::Field(_) | Self::TooLong | Self::Proof(_) => "form",
            Self::OtherPolicy | Self::Policy(_) => "policy",
            Self::Origin | Self::Inclusion(_) => "log",
            Self::OtherEntries | Self::MissingPage { .. } => "entries",
            Self::Later => "time",
            Self::Word { .. } => "words",
            Self::Contradiction {
                error: Contradiction::NotJudged(_),
                ..
            } => "verdicts",
            Self::Entry { .. } | Self::Contradiction { .. } => "history",
        }
    }
}

/// A residency report. [`fmt::Display`] gives its only valid encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResidencyReport {
    origin: String,
    policy_sha256: [u8; 32],
    entries: Vec<Vec<u8>>,
    measured: Vec<Vec<u8>>,
    summary: Vec<u8>,
    proof: Proof,
}

impl ResidencyReport {
    /// Assembles a report from all residency entries in log order, each node's latest measurements ordered by
    /// node id, and the summary entry.
    ///
    /// # Errors
    ///
    /// Fails if [`verify`](Self::verify) would reject them, ignoring the checkpoint's signers and timestamps. Also fails
    /// if they need pages, which [`first_page`](Self::first_page) and [`residency_page`] write.
    pub fn assemble(
        policy_sha256: [u8; 32],
        leaves: (Vec<Vec<u8>>, Vec<Vec<u8>>),
        summary: (Vec<u8>, Proof),
    ) -> Result<Self, ResidencyError> {
        let report = Self::unchecked(policy_sha256, leaves, summary);
        let count = report.entries.len().max(report.measured.len());
        if count > RESIDENCY_ENTRIES_MAX || report.to_string().len() > RESIDENCY_BYTES_MAX {
            return Err(ResidencyError::TooLong);
        }
        report.history()?;
        Ok(report)
    }

    /// Returns the first line of a report with more than [`RESIDENCY_ENTRIES_MAX`] entries. The arguments are those of
    /// [`assemble`](Self::assemble), with only the first [`RESIDENCY_PAGE_ENTRIES`] entries. It checks nothing.
    pub fn first_page(
        policy_sha256: [u8; 32],
        leaves: (Vec<Vec<u8>>, Vec<Vec<u8>>),
        summary: (Vec<u8>, Proof),
    ) -> String {
        let report = Self::unchecked(policy_sha256, leaves, summary);
        report.first_line(pages::REPORT_FORMAT, &report.entries)
    }

    fn unchecked(
        policy_sha256: [u8; 32],
        (entries, measured): (Vec<Vec<u8>>, Vec<Vec<u8>>),
        (summary, proof): (Vec<u8>, Proof),
    ) -> Self {
        Self {
            origin: proof.checkpoint().checkpoint().origin().to_owned(),
            policy_sha256,
            entries,
            measured,
            summary,
            proof,
        }
    }

    /// Parses a report, with all its pages, without verifying it.
    pub fn parse(bytes: &[u8]) -> Result<Self, ResidencyError> {
        let mut lines = bytes.split(|byte| *byte == b'\n');
        let report = Object::parse_within(lines.next().unwrap_or_default(), RESIDENCY_BYTES_MAX)?;
        report.expect_only(&FIELDS)?;
        let mut entries = read_entries(&report, "entries")?;
        match report.text("format")? {
            // The first line must be the whole file.
            FORMAT if lines.next().is_some() => drop(Object::parse_within(bytes, RESIDENCY_BYTES_MAX)?),
            FORMAT => {}
            pages::REPORT_FORMAT => pages::read_further(&mut entries, lines)?,
            _ => return Err(ResidencyError::Field("format")),
        }
        let origin = report.text("origin")?;
        decode_realm(origin).ok_or(ResidencyError::Field("origin"))?;
        Ok(Self {
            origin: origin.to_owned(),
            policy_sha256: report.array("policy_sha256")?,
            entries,
            measured: read_entries(&report, "measured")?,
            summary: report.bytes("summary")?,
            proof: Proof::parse(&report.bytes("proof")?).map_err(ResidencyError::Proof)?,
        })
    }

    /// Returns the document with these entries, with its fields sorted by name.
    fn first_line(&self, format: &str, entries: &[Vec<u8>]) -> String {
        let entries = entry_list(entries);
        let measured = entry_list(&self.measured);
        let origin = &self.origin;
        let policy = encode_base64(&self.policy_sha256);
        let proof = encode_base64(self.proof.to_string().as_bytes());
        let summary = encode_base64(&self.summary);
        format!(
            "{{\"entries\":[{entries}],\"format\":\"{format}\",\"measured\":[{measured}],\"origin\":\"{origin}\",\
             \"policy_sha256\":\"{policy}\",\"proof\":\"{proof}\",\"summary\":\"{summary}\"}}"
        )
    }

    /// The log's name.
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// Verifies the report and returns the derived history. The policy must come through a different channel
    /// from the report. Without a cosignature, the time up to which the report is complete is only a claim of
    /// the node that requested the summary.
    pub fn verify(&self, policy: &Policy) -> Result<(Residency, Agreement), ResidencyError> {
        if self.policy_sha256 != *policy.sha256() {
            return Err(ResidencyError::OtherPolicy);
        }
        let residency = self.history()?;
        let agreement = policy.verify_exactly(self.proof.checkpoint())?;
        let newest = agreement.cosigners.iter().map(|cosigned| cosigned.time_s).max();
        let is_later = |time_s: u64| residency.until_ms / 1_000 > time_s.saturating_add(CLOCK_SKEW_S);
        if newest.is_some_and(is_later) {
            return Err(ResidencyError::Later);
        }
        Ok((residency, agreement))
    }

    /// Derives the history, after checking that the entries match the summary and that the summary is in the
    /// log.
    fn history(&self) -> Result<Residency, ResidencyError> {
        if self.proof.checkpoint().checkpoint().origin() != self.origin {
            return Err(ResidencyError::Origin);
        }
        self.proof
            .verify_inclusion(&self.summary)
            .map_err(ResidencyError::Inclusion)?;
        let summary = Object::parse(&self.summary)?;
        summary.expect_only(&["count", "measured", "readers", "reads", "root", "t", "time"])?;
        if role_of(&summary)? != "residency" {
            return Err(ResidencyError::Field("summary"));
        }
        let root = |entries: &[Vec<u8>]| root_of(entries.iter().map(|entry| leaf_hash(entry)));
        // The summary omits this field if there are no measurements.
        let measured = summary.get("measured").map(|_| summary.array("measured"));
        let expected = (!self.measured.is_empty()).then(|| root(&self.measured));
        let is_complete = summary.number("count")? == self.entries.len() as u64;
        if !is_complete || summary.array("root")? != root(&self.entries) || measured.transpose()? != expected
        {
            return Err(ResidencyError::OtherEntries);
        }
        let mut residency = Residency::from_entries(&self.entries, summary.number("time")?)?;
        residency.reads = read_reads(&summary)?;
        let realm = decode_realm(&self.origin).ok_or(ResidencyError::Field("origin"))?;
        residency.distances = measurements::distances(&realm, &residency, &self.entries, &self.measured)?;
        Ok(residency)
    }
}

/// Reads the client read counts by country. The summary omits them if there were no reads.
fn read_reads(summary: &Object<'_>) -> Result<BTreeMap<String, u64>, ResidencyError> {
    if summary.get("readers").is_none() && summary.get("reads").is_none() {
        return Ok(BTreeMap::new());
    }
    let countries = summary.text("readers")?;
    let counts = summary.numbers("reads")?;
    let countries: Vec<String> = countries.split(' ').map(str::to_owned).collect();
    if countries.len() != counts.len() {
        return Err(ResidencyError::Field("summary"));
    }
    Ok(countries.into_iter().zip(counts).collect())
}

fn read_entries(report: &Object<'_>, name: &'static str) -> Result<Vec<Vec<u8>>, ResidencyError> {
    let entries = report.list(name)?;
    if entries.len() > RESIDENCY_ENTRIES_MAX {
        return Err(ResidencyError::TooLong);
    }
    let entry = |value: &Value<'_>| value.as_text().and_then(decode_base64);
    let entries: Option<Vec<Vec<u8>>> = entries.iter().map(entry).collect();
    entries.ok_or(ResidencyError::Field(name))
}

/// Returns the members of a JSON array of entries.
fn entry_list(entries: &[Vec<u8>]) -> String {
    let texts = entries
        .iter()
        .map(|entry| format!("\"{}\"", encode_base64(entry)));
    Vec::from_iter(texts).join(",")
}

/// Writes the document, or the lines of its pages.
impl fmt::Display for ResidencyReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.entries.len() <= RESIDENCY_ENTRIES_MAX {
            return f.write_str(&self.first_line(FORMAT, &self.entries));
        }
        for (number, entries) in self.entries.chunks(RESIDENCY_PAGE_ENTRIES).enumerate() {
            match number {
                0 => f.write_str(&self.first_line(pages::REPORT_FORMAT, entries))?,
                _ => write!(
                    f,
                    "\n{}",
                    residency_page(number * RESIDENCY_PAGE_ENTRIES, entries)
                )?,
            }
        }
        Ok(())
    }
}
