//! Egress: the external sinks to which nodes send anything other than messages, and the countries from which
//! clients read.
//!
//! Reads are counted only by country. Nothing here records who read, what, or when.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs};

use super::entries::sink_key;
use crate::control::query::index_of;
use crate::control::scan::prefixed;
use crate::encoding::{AtMost, Field, fields, variants};
use crate::placement::{Country, SITE_BYTES_MAX};
use crate::{StateView, table};

/// An upper bound on the number of countries.
const COUNTRIES_MAX: usize = 300;
/// Read counts are published in multiples of this. A smaller count, or a smaller difference between two
/// summaries, could belong to one person.
const READS_GRANULARITY: u64 = 100;
/// Placeholder for reads whose client named no country.
pub(super) const UNNAMED: &str = "none";

/// A command about egress from the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EgressCommand {
    /// Records an external sink.
    Sink(RecordSink),
    /// Records the legal basis for reads from a country that the placement policy does not allow.
    Transfer(RecordTransfer),
    /// Adds read counts by country.
    Reads(CountReads),
}

impl Field<'_> for EgressCommand {
    fn put(&self, e: &mut Encoder) {
        match self {
            Self::Sink(new) => new.put(e.u8(1)),
            Self::Transfer(new) => {
                let instrument = match new.instrument {
                    None => 0,
                    Some(Instrument::Clauses) => 1,
                    Some(Instrument::Rules) => 2,
                };
                e.u8(2).text(new.country.code()).u8(instrument);
                e.fixed(&new.evidence).varint(new.time.0);
            }
            Self::Reads(report) => {
                e.u8(3).varint(report.node.0).varint(report.reads.len() as u64);
                for (country, count) in &report.reads {
                    e.text(code(*country)).varint(*count);
                }
            }
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(match d.u8()? {
            1 => Self::Sink(RecordSink::take(d)?),
            2 => Self::Transfer(RecordTransfer {
                country: Country::take(d)?,
                instrument: match d.u8()? {
                    0 => None,
                    1 => Some(Instrument::Clauses),
                    2 => Some(Instrument::Rules),
                    unknown => return Err(DecodeError::UnknownTag(unknown)),
                },
                evidence: d.array()?,
                time: TimeMs(d.varint()?),
            }),
            3 => Self::Reads(CountReads {
                node: NodeId(d.varint()?),
                reads: d.list(COUNTRIES_MAX, |d| Ok((parse_country(d.text()?)?, d.varint()?)))?,
            }),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}

/// The kind of an external sink. Backups are not included; each is recorded individually.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SinkKind {
    /// The server that stores the keys of a node's vault.
    Vault,
    /// The collector of a node's metrics and traces.
    Telemetry,
}

variants! {
    SinkKind {
        1 => Vault,
        2 => Telemetry,
    }
}

/// Records that a node sends data to an external sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordSink {
    /// The kind of sink.
    pub kind: SinkKind,
    /// The sink's site.
    pub site: String,
    /// Time on the node's clock.
    pub time: TimeMs,
}

fields! { RecordSink { kind, site: AtMost(SITE_BYTES_MAX), time } }

/// The transfer instrument that binds a recipient in a country without an adequacy decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Instrument {
    /// Standard contractual clauses (GDPR Art. 46(2)(c)).
    Clauses,
    /// Binding corporate rules (GDPR Art. 47).
    Rules,
}

/// Records the legal basis for reads from a country.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordTransfer {
    /// The country.
    pub country: Country,
    /// The instrument, or `None` to withdraw permission.
    pub instrument: Option<Instrument>,
    /// SHA-256 of the instrument, or of the document that ended it. The submitter keeps the document.
    pub evidence: [u8; 32],
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

/// The number of reads by a node's clients since its last report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountReads {
    /// The node.
    pub node: NodeId,
    /// Counts by the country that the client named; `None` if it named none.
    pub reads: Vec<(Option<Country>, u64)>,
}

impl SinkKind {
    /// The name used in the transparency log.
    pub fn name(self) -> &'static str {
        match self {
            Self::Vault => "vault",
            Self::Telemetry => "telemetry",
        }
    }
}

impl Instrument {
    /// The name used in the transparency log.
    pub fn name(self) -> &'static str {
        match self {
            Self::Clauses => "scc",
            Self::Rules => "bcr",
        }
    }
}

pub(super) fn code(country: Option<Country>) -> &'static str {
    country.map_or("", Country::code)
}

/// Parses a country code. The empty string is `None`.
fn parse_country(code: &str) -> Result<Option<Country>, DecodeError> {
    match code {
        "" => Ok(None),
        code => Country::from_code(code).map(Some).ok_or(DecodeError::Range),
    }
}

/// Whether the transparency log records a sink of this kind at a site.
pub fn is_sink_recorded(view: &dyn StateView, kind: SinkKind, site: &str) -> Result<bool, Fault> {
    Ok(view.get(&sink_key(kind.name(), site))?.is_some())
}

/// Returns the sites where ciphertext is stored: those of the admitted nodes and of all backup destinations
/// that were ever used.
pub fn storage_sites(view: &dyn StateView) -> Result<Vec<String>, Fault> {
    let nodes = crate::control::query::nodes(view)?.into_iter();
    let mut sites: Vec<String> = nodes
        .filter(|node| node.state.is_admitted())
        .map(|node| node.site)
        .collect();
    sites.extend(backup_sites(view)?);
    Ok(sites)
}

/// Returns the sites at which a backup destination was ever recorded.
pub fn backup_sites(view: &dyn StateView) -> Result<Vec<String>, Fault> {
    let prefix = sink_key("backup", "");
    let rows = prefixed(view, &prefix, COUNTRIES_MAX)?.into_iter();
    Ok(rows
        .map(|(key, _)| String::from_utf8_lossy(&key[prefix.len()..]).into_owned())
        .collect())
}

/// Returns the countries for which an operator has recorded a transfer instrument.
pub fn transfers(view: &dyn StateView) -> Result<Vec<Country>, Fault> {
    let rows = prefixed(view, &[table::TRANSFER], COUNTRIES_MAX)?;
    let countries = rows.iter().map(|(key, _)| country_of(key));
    let countries = countries.collect::<Result<Vec<_>, DecodeError>>()?;
    Ok(countries.into_iter().flatten().collect())
}

/// Extracts the country from the row key of a per-country table.
fn country_of(key: &[u8]) -> Result<Option<Country>, DecodeError> {
    let code = key.get(1..).and_then(|code| std::str::from_utf8(code).ok());
    parse_country(code.ok_or(DecodeError::Range)?)
}

/// Returns the read counts by country, rounded down to hundreds.
pub(super) fn reads(view: &dyn StateView) -> Result<Vec<(&'static str, u64)>, Fault> {
    let mut reads = Vec::new();
    for (key, value) in prefixed(view, &[table::READS], COUNTRIES_MAX)? {
        let country = country_of(&key)?;
        let count = index_of(&value)?;
        let rounded = count - count % READS_GRANULARITY;
        if rounded > 0 {
            reads.push((country.map_or(UNNAMED, Country::code), rounded));
        }
    }
    Ok(reads)
}
