//! Revokes keys and tokens, and deletes the revocations of tokens that have ended.

use eunoe_types::limits::REVOCATIONS_MAX;
use eunoe_types::{Fault, TimeMs};

use crate::control::membership::revocation::{
    RevocationCommand, RevocationCounts, RevokedKey, RevokedTokens, revocation_counts, revoked_key,
    revoked_subject, revoked_subjects,
};
use crate::control::query::epoch;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::transparency::event::Event;
use crate::{Capability, Txn};

pub(crate) fn apply(txn: &mut Txn<'_>, command: &RevocationCommand) -> Result<Answer, Fault> {
    if !Capability::Revocations.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    match *command {
        RevocationCommand::Key {
            spki_sha256,
            after,
            time,
        } => revoke_key(txn, &spki_sha256, after, time),
        RevocationCommand::Tokens(subject, revoked) => revoke_tokens(txn, &subject, revoked),
        RevocationCommand::Expire(time) => expire(txn, time),
    }
}

fn revoke_key(txn: &mut Txn<'_>, key: &[u8; 32], after: u64, time: TimeMs) -> Result<Answer, Fault> {
    if revoked_key(txn, key)?.is_some() {
        return Ok(Ok(Reply::Done));
    }
    let mut counts = revocation_counts(txn)?;
    if counts.keys >= REVOCATIONS_MAX {
        return Ok(Err(Rejection::TooManyRevocations));
    }
    if counts.keys != after {
        return Ok(Err(Rejection::RevocationRaced));
    }
    counts.keys += 1;
    txn.put(RevokedKey::key(key), RevokedKey { time }.encode());
    let leaf = Event::new()
        .bytes("spki_sha256", key)
        .text("t", "eunoe/tls-key-revoked@v1")
        .number("time", time.0);
    record(txn, counts, leaf)
}

/// A later revocation of the same subject never covers less than the earlier one, and never ends sooner.
fn revoke_tokens(txn: &mut Txn<'_>, subject: &[u8; 32], mut new: RevokedTokens) -> Result<Answer, Fault> {
    let mut counts = revocation_counts(txn)?;
    match revoked_subject(txn, subject)? {
        Some(known) if known.issued_before >= new.issued_before && known.end >= new.end => {
            return Ok(Ok(Reply::Done));
        }
        Some(known) => {
            new.issued_before = new.issued_before.max(known.issued_before);
            new.end = new.end.max(known.end);
        }
        None if counts.subjects >= REVOCATIONS_MAX => return Ok(Err(Rejection::TooManyRevocations)),
        None => counts.subjects += 1,
    }
    txn.put(RevokedTokens::key(subject), new.encode());
    // The log is permanent, so it gets nothing that is derived from the subject.
    let leaf = Event::new()
        .number("end", new.end.0)
        .number("issued_before", new.issued_before.0)
        .text("t", "eunoe/tokens-revoked@v1")
        .number("time", new.time.0);
    record(txn, counts, leaf)
}

fn record(txn: &mut Txn<'_>, mut counts: RevocationCounts, leaf: Event) -> Result<Answer, Fault> {
    counts.changes += 1;
    counts.epoch = epoch(txn)?.map_or(0, |row| row.epoch);
    txn.put(RevocationCounts::key(), counts.encode());
    // It is not a cluster event, because no receipt needs it.
    leaf.record_key_event(txn)?;
    Ok(Ok(Reply::Done))
}

fn expire(txn: &mut Txn<'_>, time: TimeMs) -> Result<Answer, Fault> {
    let mut counts = revocation_counts(txn)?;
    for (subject, revoked) in revoked_subjects(txn)? {
        if revoked.end <= time {
            txn.delete(RevokedTokens::key(&subject));
            counts.subjects = counts.subjects.saturating_sub(1);
            counts.changes += 1;
            txn.put(RevocationCounts::key(), counts.encode());
        }
    }
    Ok(Ok(Reply::Done))
}
