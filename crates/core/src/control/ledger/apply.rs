//! Opens and closes runs, and records gaps.

use eunoe_types::{Fault, TimeMs};

use super::command::LedgerCommand;
use super::gap::{Gap, LEDGER_GAPS_MAX, ledger_gaps};
use crate::control::query::{genesis, index_of, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::{Capability, Txn};

pub(crate) fn apply(txn: &mut Txn<'_>, command: LedgerCommand) -> Result<Answer, Fault> {
    // A restore records its loss before its node has raised the version.
    if !Capability::LedgerGaps.is_enabled(txn)? && !matches!(command, LedgerCommand::Lose(..)) {
        return Ok(Err(Rejection::WrongVersion));
    }
    match command {
        LedgerCommand::Mark(run, _) if !is_admitted(txn, run.node)? => return Ok(Err(Rejection::NoSuchNode)),
        LedgerCommand::Mark(run, since) => txn.put(run.key(), since.0.to_be_bytes().to_vec()),
        LedgerCommand::Close(run) => {
            txn.delete(run.key());
            for gap in ledger_gaps(txn)?.into_iter().filter(|gap| gap.run == Some(run)) {
                txn.delete(gap.key());
            }
        }
        LedgerCommand::End(run, until) => {
            if let Some(since) = txn.decoded(&run.key(), index_of)?.map(TimeMs) {
                txn.delete(run.key());
                add(
                    txn,
                    Gap {
                        run: Some(run),
                        since,
                        until,
                    },
                )?;
            }
        }
        LedgerCommand::Lose(since, until) => {
            let Some(genesis) = genesis(txn)? else {
                return Ok(Err(Rejection::NoGenesis));
            };
            add(
                txn,
                Gap {
                    run: None,
                    since: since.max(genesis.created),
                    until,
                },
            )?;
        }
    }
    Ok(Ok(Reply::Done))
}

fn add(txn: &mut Txn<'_>, new: Gap) -> Result<(), Fault> {
    let gaps = ledger_gaps(txn)?;
    if let [first, second, ..] = gaps[..]
        && gaps.len() >= LEDGER_GAPS_MAX
    {
        txn.delete(first.key());
        txn.delete(second.key());
        put(
            txn,
            Gap {
                run: None,
                since: first.since,
                until: first.until.max(second.until),
            },
        )?;
    }
    put(txn, new)
}

/// No gap gets shorter, or ends before it starts.
fn put(txn: &mut Txn<'_>, gap: Gap) -> Result<(), Fault> {
    let known = txn.decoded(&gap.key(), index_of)?.unwrap_or(gap.since.0);
    txn.put(gap.key(), known.max(gap.until.0).to_be_bytes().to_vec());
    Ok(())
}
