//! Changes a member's addresses. Its id, key and site stay, so the transparency log gets no leaf.

use eunoe_types::Fault;

use crate::control::membership::addresses::{AddressCommand, Addresses, ReportAddresses, ReportRow};
use crate::control::query::{cluster_version, node, nodes};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::row::NodeRow;
use crate::{Capability, Txn};

pub(crate) fn apply(txn: &mut Txn<'_>, command: &AddressCommand) -> Result<Answer, Fault> {
    match cluster_version(txn)? {
        None => return Ok(Err(Rejection::NoGenesis)),
        version if !Capability::AddressChanges.is_in(version) => return Ok(Err(Rejection::WrongVersion)),
        Some(_) => {}
    }
    let id = match command {
        AddressCommand::Set(new) => new.node,
        AddressCommand::Report(report) => report.node,
    };
    let Some(row) = node(txn, id)?.filter(|row| row.state.is_admitted()) else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    match command {
        AddressCommand::Set(new) => set(txn, row, &new.addresses),
        AddressCommand::Report(report) => follow(txn, row, report),
    }
}

fn set(txn: &mut Txn<'_>, row: NodeRow, given: &Addresses) -> Result<Answer, Fault> {
    let mut new = Addresses::of(&row);
    if !given.client.is_empty() {
        new.client.clone_from(&given.client);
    }
    if !given.peer.is_empty() {
        new.peer.clone_from(&given.peer);
    }
    let is_given = |address: &String| !address.is_empty() && [&given.client, &given.peer].contains(&address);
    let is_taken = nodes(txn)?.iter().any(|other| {
        let is_other = other.id != row.id && other.state.is_admitted();
        is_other && (is_given(&other.client_address) || is_given(&other.peer_address))
    });
    if is_taken || new.client == new.peer {
        return Ok(Err(Rejection::AddressInUse));
    }
    // Otherwise the node's first report would look like an edit, and undo this command.
    if !txn.contains(&ReportRow::key(row.id))? {
        txn.put(ReportRow::key(row.id), ReportRow(None).encode());
    }
    store(txn, row, new);
    Ok(Ok(Reply::Done))
}

/// Records a report. It may name another member's stored address, because nodes that exchange addresses
/// report one after the other.
fn follow(txn: &mut Txn<'_>, row: NodeRow, report: &ReportAddresses) -> Result<Answer, Fault> {
    if let Some(new) = report.outcome(txn, &row)? {
        let reported = ReportRow(Some(report.addresses.clone()));
        txn.put(ReportRow::key(row.id), reported.encode());
        store(txn, row, new);
    }
    Ok(Ok(Reply::Done))
}

fn store(txn: &mut Txn<'_>, mut row: NodeRow, new: Addresses) {
    row.client_address = new.client;
    row.peer_address = new.peer;
    txn.put(NodeRow::key(row.id), row.encode());
}
