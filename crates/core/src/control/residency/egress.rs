//! What leaves the cluster: where nodes send something beside messages, and who reads from which country.
//!
//! Reads are counted by country alone: nothing here says who read, what, or when.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs};

use super::entries::{country, sink_key};
use crate::control::query::index_of;
use crate::control::scan::prefixed;
use crate::placement::{Country, SITE_BYTES_MAX};
use crate::{StateView, table};

/// More countries than there are.
const COUNTRIES_MAX: usize = 300;
/// Reads are told of in so many at once: fewer could be one person's, and so could what one summary has more than the last.
const READS_TOLD: u64 = 100;
/// In the place of a country that no reader named.
pub(super) const UNNAMED: &str = "none";

/// Something that is said of what leaves the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outside {
    /// A node sends something to a place.
    Sink(NoteSink),
    /// On what clients of a country may read that the placement policy does not allow.
    Transfer(RecordTransfer),
    /// How often clients read, by their countries.
    Reads(CountReads),
}

/// What a node sends something to, beside backups, which are recorded one by one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SinkKind {
    /// The server that has the keys of its vault.
    Vault,
    /// The collector of its metrics and traces.
    Telemetry,
}

/// A node sends something to a place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoteSink {
    /// What stands there.
    pub kind: SinkKind,
    /// Where.
    pub site: String,
    /// When, as the node saw it.
    pub time: TimeMs,
}

/// What binds whoever receives data in a country without an adequacy decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Instrument {
    /// Standard contractual clauses (GDPR Art. 46(2)(c)).
    Clauses,
    /// Binding corporate rules (GDPR Art. 47).
    Rules,
}

/// On what clients of a country may read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordTransfer {
    /// Which country.
    pub country: Country,
    /// On what; none if they may no longer.
    pub instrument: Option<Instrument>,
    /// SHA-256 of the instrument, or of what ended it, which whoever says so keeps.
    pub evidence: [u8; 32],
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

/// How often clients of a node read since it said so last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountReads {
    /// The node.
    pub node: NodeId,
    /// By the countries that they named; none if they named none.
    pub reads: Vec<(Option<Country>, u64)>,
}

impl SinkKind {
    /// As the transparency log has it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Vault => "vault",
            Self::Telemetry => "telemetry",
        }
    }
}

impl Instrument {
    /// As the transparency log has it.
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

impl Outside {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        match self {
            Self::Sink(new) => {
                let kind = match new.kind {
                    SinkKind::Vault => 1,
                    SinkKind::Telemetry => 2,
                };
                e.u8(1).u8(kind).text(&new.site).varint(new.time.0);
            }
            Self::Transfer(new) => {
                let instrument = match new.instrument {
                    None => 0,
                    Some(Instrument::Clauses) => 1,
                    Some(Instrument::Rules) => 2,
                };
                e.u8(2).text(new.country.code()).u8(instrument);
                e.fixed(&new.evidence).varint(new.time.0);
            }
            Self::Reads(said) => {
                e.u8(3).varint(said.node.0).varint(said.reads.len() as u64);
                for (country, count) in &said.reads {
                    e.text(code(*country)).varint(*count);
                }
            }
        }
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(match d.u8()? {
            1 => Self::Sink(NoteSink {
                kind: match d.u8()? {
                    1 => SinkKind::Vault,
                    2 => SinkKind::Telemetry,
                    unknown => return Err(DecodeError::UnknownTag(unknown)),
                },
                site: match d.text()? {
                    site if site.len() <= SITE_BYTES_MAX => site.to_owned(),
                    _ => return Err(DecodeError::Range),
                },
                time: TimeMs(d.varint()?),
            }),
            2 => Self::Transfer(RecordTransfer {
                country: country(d)?,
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
                reads: d.list(COUNTRIES_MAX, |d| Ok((named(d.text()?)?, d.varint()?)))?,
            }),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}

/// The country of a code; none of none.
fn named(code: &str) -> Result<Option<Country>, DecodeError> {
    match code {
        "" => Ok(None),
        code => Country::from_code(code).map(Some).ok_or(DecodeError::Range),
    }
}

/// Whether the log says that a node sends something of this kind to a site.
pub fn knows_sink(view: &dyn StateView, kind: SinkKind, site: &str) -> Result<bool, Fault> {
    Ok(view.get(&sink_key(kind.name(), site))?.is_some())
}

/// The countries whose clients may read on an instrument that an operator recorded.
pub fn transfers(view: &dyn StateView) -> Result<Vec<Country>, Fault> {
    let rows = prefixed(view, &[table::TRANSFER], COUNTRIES_MAX)?;
    let countries = rows.iter().map(|(key, _)| country_of(key));
    let countries = countries.collect::<Result<Vec<_>, DecodeError>>()?;
    Ok(countries.into_iter().flatten().collect())
}

/// The country in a key of a table of countries.
fn country_of(key: &[u8]) -> Result<Option<Country>, DecodeError> {
    let code = key.get(1..).and_then(|code| std::str::from_utf8(code).ok());
    named(code.ok_or(DecodeError::Range)?)
}

/// How often clients read, by the countries that they named, in full hundreds.
pub(super) fn reads(view: &dyn StateView) -> Result<Vec<(&'static str, u64)>, Fault> {
    let mut reads = Vec::new();
    for (key, value) in prefixed(view, &[table::READS], COUNTRIES_MAX)? {
        let (country, count) = (country_of(&key)?, index_of(&value)?);
        let told = count - count % READS_TOLD;
        if told > 0 {
            reads.push((country.map_or(UNNAMED, Country::code), told));
        }
    }
    Ok(reads)
}
