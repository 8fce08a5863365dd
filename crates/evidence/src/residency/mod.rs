//! Reports of where a cluster's nodes and copies of its data stand: every entry of the log that says so, and the one that sums
//! them up, with its proof.
//!
//! The summary has the count of those entries and the root of a tree of them alone. So one proof is enough for all, and none can
//! be left out, changed or added; what a report says follows from its entries. The same summary has the root of a tree of what nodes
//! measured last, which changes too often to be among them.

mod approvals;
mod history;
mod measurements;

use std::collections::BTreeMap;
use std::fmt;

use eunoe_merkle::{VerifyError, leaf_hash, root_of};

use crate::encoding::{decode_base64, decode_realm, encode_base64};
use crate::json::{JsonError, Object, Value};
use crate::leaf::{AttestationError, role_of};
use crate::policy::{Agreement, Policy, Refused};
use crate::proof::{Proof, ProofError};

pub use approvals::Verdicts;
pub use history::{
    Claims, Contradiction, Document, NodeHistory, Residency, Sink, SiteRecord, Suspended, Transfer,
};
pub use measurements::{DataDistance, Distance, NotShown};

/// Bytes of a report at most: enough for as many entries as it may have, whatever they are.
pub const RESIDENCY_BYTES_MAX: usize = 24 * 1024 * 1024;

/// Entries of a report at most, without the summary. A report has all that there ever were: of three nodes with a new document every
/// six hours they are 4,380 in a year.
pub const RESIDENCY_ENTRIES_MAX: usize = 65_536;

/// Seconds by which a summary may seem later than the newest cosignature of its log. Its time is by the clock of the node that
/// asked for it, and the cosigners' clocks may be behind that one. Clocks that somebody looks after differ by less.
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

/// What a way to know a place shows, and what it does not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layer {
    /// Its name in reports.
    pub id: &'static str,
    /// What it shows where a report has it; for those that no report has, that nothing follows from them.
    pub shows: &'static str,
    /// What it does not show.
    pub not: &'static str,
}

/// All ways, also those that reports of this version have nothing of.
pub const LAYERS: [Layer; 8] = [
    Layer {
        id: "site",
        shows: "which place the node's certificate names, and with it who answers for that: whoever signed the certificate",
        not: "that the machine is there",
    },
    Layer {
        id: "verdicts",
        shows: "which nodes had checked that certificate when the node was admitted, each with its own authorities and its own clock",
        not: "that whoever signed the certificate was right",
    },
    Layer {
        id: "evidence",
        shows: "on which document somebody decided, by its SHA-256: ask the operator for it and compare",
        not: "that the document is true",
    },
    Layer {
        id: "claims",
        shows: "whose law the operator says that he and his provider are under",
        not: "that no other state can compel either of them",
    },
    Layer {
        id: "coordinates",
        shows: "where on the ground the operator says that a site is",
        not: "that there is a data centre there, or a node in it",
    },
    Layer {
        id: "distance",
        shows: "from how far away at most the holder of a node's key answered another node: nothing is faster than light",
        not: "that the data is where the key is, or that the node that asked is where it says",
    },
    Layer {
        id: "possession",
        shows: "from how far away at most whoever answered with the node's key had rows that only the cluster's nodes have, drawn at \
                random",
        not: "that there is no other copy elsewhere, or that messages are where those rows are",
    },
    Layer {
        id: "documents",
        shows: "which documents of the provider, of the network and of its hardware the operator says that he has about a node, by their \
                SHA-256",
        not: "what they say, or that somebody looked: ask for them, and read them with a tool of their kind",
    },
];

/// Why something is no report, or proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ResidencyError {
    /// Not canonical JSON, or with other fields than its own.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// A field has a value that no report of this version has there.
    #[error("the field {0:?} is not what a residency report has there")]
    Field(&'static str),
    /// More than [`RESIDENCY_ENTRIES_MAX`] entries, or longer than [`RESIDENCY_BYTES_MAX`].
    #[error("a report longer than the limit")]
    TooLong,
    /// The proof has not the form of one.
    #[error("the proof of the summary: {0}")]
    Proof(ProofError),
    /// The report was made for another policy than the one that it is checked with.
    #[error("the report was made for another policy")]
    OtherPolicy,
    /// The checkpoint is of another log.
    #[error("the checkpoint is of another log than the report")]
    Origin,
    /// The summary is not in the log.
    #[error("the summary is not in the log: {0}")]
    Inclusion(VerifyError),
    /// An entry is missing, changed or added.
    #[error("the entries are not those that the summary is of: one is missing, changed or added")]
    OtherEntries,
    /// An entry is not of a type that says where something stands, or has not the fields of its type.
    #[error("entry {place} of the report: {error}")]
    Entry {
        /// Its place in the report, from 0; what was measured comes last.
        place: usize,
        /// What is wrong.
        error: JsonError,
    },
    /// A node did not sign what it is said to have measured, or its keys.
    #[error("what node {node} is said to say: {error}")]
    Word {
        /// Which node.
        node: u64,
        /// What is wrong.
        error: AttestationError,
    },
    /// The entries cannot all be true.
    #[error("entry {place} of the report: {error}")]
    Contradiction {
        /// Its place in the report, from 0.
        place: usize,
        /// What is wrong.
        error: Contradiction,
    },
    /// The summary claims to know what was said after all cosigners had signed.
    #[error("the summary is of a later time than all signatures of its log")]
    Later,
    /// The policy does not trust the checkpoint.
    #[error(transparent)]
    Policy(#[from] Refused),
}

impl ResidencyError {
    /// What was being checked.
    pub fn clause(&self) -> &'static str {
        match self {
            Self::Json(_) | Self::Field(_) | Self::TooLong | Self::Proof(_) => "form",
            Self::OtherPolicy | Self::Policy(_) => "policy",
            Self::Origin | Self::Inclusion(_) => "log",
            Self::OtherEntries => "entries",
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

/// A report. Its bytes are its [`fmt::Display`], and no others parse to it.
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
    /// Makes a report of all entries that say where something stands, in the log's order, of what each node measured last, in the
    /// order of their ids, and of the entry that sums them up.
    ///
    /// # Errors
    ///
    /// If they are not what [`verify`](Self::verify) accepts, whoever signed the checkpoint, and when.
    pub fn assemble(
        policy_sha256: [u8; 32],
        (entries, measured): (Vec<Vec<u8>>, Vec<Vec<u8>>),
        (summary, proof): (Vec<u8>, Proof),
    ) -> Result<Self, ResidencyError> {
        let report = Self {
            origin: proof.checkpoint().checkpoint().origin().to_owned(),
            policy_sha256,
            entries,
            measured,
            summary,
            proof,
        };
        let most = report.entries.len().max(report.measured.len());
        if most > RESIDENCY_ENTRIES_MAX || report.to_string().len() > RESIDENCY_BYTES_MAX {
            return Err(ResidencyError::TooLong);
        }
        report.history()?;
        Ok(report)
    }

    /// Reads a report, and checks its form only.
    pub fn parse(bytes: &[u8]) -> Result<Self, ResidencyError> {
        let report = Object::parse_within(bytes, RESIDENCY_BYTES_MAX)?;
        report.expect_only(&FIELDS)?;
        if report.text("format")? != FORMAT {
            return Err(ResidencyError::Field("format"));
        }
        let origin = report.text("origin")?;
        decode_realm(origin).ok_or(ResidencyError::Field("origin"))?;
        Ok(Self {
            origin: origin.to_owned(),
            policy_sha256: report.array("policy_sha256")?,
            entries: read_entries(&report, "entries")?,
            measured: read_entries(&report, "measured")?,
            summary: report.bytes("summary")?,
            proof: Proof::parse(&report.bytes("proof")?).map_err(ResidencyError::Proof)?,
        })
    }

    /// The log's name.
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// Checks the report, and says what follows from it. The policy comes from another channel than the report. If nobody
    /// cosigned, the time up to which it is complete is the word of the node that asked for the summary.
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

    /// What the entries say together, if they are all that the summary is of, and that is in the log.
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
        // Where nothing was measured, the summary says nothing of it.
        let measured = summary.get("measured").map(|_| summary.array("measured"));
        let wanted = (!self.measured.is_empty()).then(|| root(&self.measured));
        let is_whole = summary.number("count")? == self.entries.len() as u64;
        if !is_whole || summary.array("root")? != root(&self.entries) || measured.transpose()? != wanted {
            return Err(ResidencyError::OtherEntries);
        }
        let mut residency = Residency::of(&self.entries, summary.number("time")?)?;
        residency.reads = read_reads(&summary)?;
        let realm = decode_realm(&self.origin).ok_or(ResidencyError::Field("origin"))?;
        residency.distances = measurements::distances(&realm, &residency, &self.entries, &self.measured)?;
        Ok(residency)
    }
}

/// How often clients of countries read. Where nobody did, the summary says nothing of it.
fn read_reads(summary: &Object<'_>) -> Result<BTreeMap<String, u64>, ResidencyError> {
    if summary.get("readers").is_none() && summary.get("reads").is_none() {
        return Ok(BTreeMap::new());
    }
    let (countries, counts) = (summary.text("readers")?, summary.numbers("reads")?);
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

/// The document. Its fields are written in the order of their names.
impl fmt::Display for ResidencyReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |entries: &[Vec<u8>]| {
            let texts = entries
                .iter()
                .map(|entry| format!("\"{}\"", encode_base64(entry)));
            texts.collect::<Vec<_>>().join(",")
        };
        write!(f, "{{\"entries\":[{}]", list(&self.entries))?;
        write!(
            f,
            ",\"format\":\"{FORMAT}\",\"measured\":[{}]",
            list(&self.measured)
        )?;
        write!(
            f,
            ",\"origin\":\"{}\",\"policy_sha256\":\"{}\"",
            self.origin,
            encode_base64(&self.policy_sha256)
        )?;
        let proof = encode_base64(self.proof.to_string().as_bytes());
        let summary = encode_base64(&self.summary);
        write!(f, ",\"proof\":\"{proof}\",\"summary\":\"{summary}\"}}")
    }
}
