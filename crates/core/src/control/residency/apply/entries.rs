//! Appends residency entries and their summaries to the transparency log.

use eunoe_types::{Fault, TimeMs};

use super::index::residency_row;
use crate::control::query::{genesis, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::entries::{Declare, ResidencyRow, Summary, sink_key};
use crate::control::residency::{egress, latency};
use crate::control::transparency::event::Event;
use crate::{Txn, table};

/// How long a summary stays current if nothing changes.
const SUMMARY_MS: u64 = 600_000;

/// Records an external sink, unless it is already recorded.
pub(crate) fn record_sink(txn: &mut Txn<'_>, kind: &str, site: &str, time: TimeMs) -> Result<(), Fault> {
    let key = sink_key(kind, site);
    if txn.contains(&key)? {
        return Ok(());
    }
    txn.put(key, Vec::new());
    Event::new()
        .text("kind", kind)
        .text("site", site)
        .text("t", "eunoe/sink@v1")
        .number("time", time.0)
        .record_residency(txn)?;
    Ok(())
}

/// Records the jurisdictions of a node.
pub(crate) fn declare(txn: &mut Txn<'_>, request: &Declare) -> Result<Answer, Fault> {
    if !is_admitted(txn, request.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    let key = table::key(table::CLAIMS, &[&request.node.0.to_be_bytes()]);
    let claims = request.claims().concat();
    if txn.get(&key)?.as_ref() == Some(&claims) {
        return Ok(Ok(Reply::Done));
    }
    txn.put(key, claims);
    Event::new()
        .bytes("evidence", &request.evidence)
        .number("node", request.node.0)
        .text("operator", request.operator.code())
        .text("provider", request.provider.code())
        .text("t", "eunoe/node-claims@v1")
        .number("time", request.time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}

/// Appends a residency summary, unless the latest one is still current.
pub(crate) fn summarise(txn: &mut Txn<'_>, time: TimeMs) -> Result<Answer, Fault> {
    if genesis(txn)?.is_none() {
        return Ok(Err(Rejection::NoGenesis));
    }
    let mut row = residency_row(txn)?;
    let size = row.tree.size();
    let measured = latency::attestation_indexes(txn)?;
    let is_current = |summary: &Summary| {
        // A summary that a wrong clock dated far in the future is treated like an old one.
        let is_recent = time.0.abs_diff(summary.time.0) < SUMMARY_MS;
        is_recent && summary.size == size && summary.measured == measured
    };
    if row.summary.as_ref().is_some_and(is_current) {
        return Ok(Ok(Reply::Done));
    }
    let mut event = Event::new().number("count", size);
    if !measured.is_empty() {
        event = event.bytes("measured", &latency::root(txn, &measured)?);
    }
    let (readers, reads): (Vec<&str>, Vec<u64>) = egress::reads(txn)?.into_iter().unzip();
    if !reads.is_empty() {
        event = event.text("readers", &readers.join(" ")).numbers("reads", &reads);
    }
    let leaf = event
        .bytes("root", &row.tree.root())
        .text("t", "eunoe/residency@v1")
        .number("time", time.0)
        .record(txn)?;
    row.summary = Some(Summary {
        leaf,
        size,
        time,
        measured,
    });
    txn.put(ResidencyRow::key(), row.encode());
    Ok(Ok(Reply::Done))
}
