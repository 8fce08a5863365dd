//! Records external sinks, transfer instruments and reads by country.

use eunoe_types::Fault;

use super::entries::record_sink;
use crate::control::query::{genesis, index_of, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::egress::{
    CountReads, EgressCommand, Instrument, RecordTransfer, UNNAMED, code,
};
use crate::control::residency::placement::check_site;
use crate::control::transparency::event::Event;
use crate::{Txn, table};

pub(crate) fn apply(txn: &mut Txn<'_>, payload: &EgressCommand) -> Result<Answer, Fault> {
    match payload {
        EgressCommand::Sink(new) => {
            if let Err(rejection) = check_site(txn, &new.site, new.time)? {
                return Ok(Err(rejection));
            }
            record_sink(txn, new.kind.name(), &new.site, new.time)?;
            Ok(Ok(Reply::Done))
        }
        EgressCommand::Transfer(new) => record_transfer(txn, new),
        EgressCommand::Reads(payload) => count(txn, payload),
    }
}

fn record_transfer(txn: &mut Txn<'_>, new: &RecordTransfer) -> Result<Answer, Fault> {
    if genesis(txn)?.is_none() {
        return Ok(Err(Rejection::NoGenesis));
    }
    let instrument = new.instrument.map_or(UNNAMED, Instrument::name);
    let key = table::key(table::TRANSFER, &[new.country.code().as_bytes()]);
    let claims = new
        .instrument
        .map(|_| [instrument.as_bytes(), &new.evidence].concat());
    if txn.get(&key)? == claims {
        return Ok(Ok(Reply::Done));
    }
    match claims {
        Some(claims) => txn.put(key, claims),
        None => txn.delete(key),
    }
    Event::new()
        .text("country", new.country.code())
        .bytes("evidence", &new.evidence)
        .text("instrument", instrument)
        .text("t", "eunoe/transfer@v1")
        .number("time", new.time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}

fn count(txn: &mut Txn<'_>, report: &CountReads) -> Result<Answer, Fault> {
    if !is_admitted(txn, report.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    for (country, new) in &report.reads {
        let key = table::key(table::READS, &[code(*country).as_bytes()]);
        let known = txn.decoded(&key, index_of)?.unwrap_or_default();
        txn.put(key, known.saturating_add(*new).to_be_bytes().to_vec());
    }
    Ok(Ok(Reply::Done))
}
