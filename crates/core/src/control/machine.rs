//! Command dispatch for the control state machine.

use eunoe_types::{Fault, LogPosition};

use super::backup::apply::{archive, rule, sets, vault_copies};
use super::command::Command;
use super::custody::apply::grant::grant;
use super::custody::apply::{holder, node_keys, rotation, seal, share_keys};
use super::erasure::apply::{brake, cancel, drop_keys, epoch, fence, purge};
use super::genesis::apply_genesis;
use super::keys::apply::create::create_keys;
use super::keys::apply::pages::stage_pages;
use super::membership::apply::lifecycle::{mark_leaving, remove};
use super::membership::apply::{addresses, approval, leaders, recovery, removal, revocation, tls_key};
use super::reply::Reply;
use super::residency::apply::{distance_limit, documents, egress, entries, latency, suspension};
use super::transparency::apply::log_key;
use super::version::raise;
use super::{RightsAction, RightsCommand, audit, ledger, replicas, retention, rights};
use crate::record::Collection;
use crate::{Applied, Effect, Machine, Txn};

/// The control group's state machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct ControlMachine;

impl Machine for ControlMachine {
    fn apply(&self, txn: &mut Txn<'_>, at: LogPosition, command: &[u8]) -> Result<Applied, Fault> {
        let decoded = Command::decode(command)?;
        let effects = effects_of(txn, &decoded)?;
        let writes_before = txn.writes();
        let answer = match &decoded {
            Command::StagePages { attempt, pages } => stage_pages(txn, *attempt, pages)?,
            Command::Genesis(genesis) => apply_genesis(txn, genesis)?,
            Command::CreateKeys { keys, .. } => create_keys(txn, keys)?,
            Command::AdmitNode { time, node } => recovery::admit(txn, node, false, *time)?,
            Command::AdmitRecovery { time, node } => recovery::admit(txn, node, true, *time)?,
            Command::MarkLeaving(node) => mark_leaving(txn, *node)?,
            Command::Removal(command) => removal::apply(txn, *command)?,
            Command::RemoveNode(node) => remove(txn, *node)?,
            Command::Addresses(change) => addresses::apply(txn, change)?,
            Command::TlsKey(change) => tls_key::apply(txn, change)?,
            Command::Revocation(change) => revocation::apply(txn, change)?,
            Command::GrantRoot { process, epoch } => grant(txn, process, *epoch)?,
            Command::RaiseVersion(version) => raise(txn, *version)?,
            Command::RequestErasure(request) => fence::request(txn, at, request)?,
            Command::ExpandErasure(id) => fence::expand(txn, at, id)?,
            Command::StartEpoch(start) => epoch::start(txn, start)?,
            Command::EpochChunk(chunk) => epoch::stage(txn, chunk, command)?,
            Command::SwitchEpoch(switch) => epoch::switch(txn, at, switch)?,
            Command::AbortEpoch { attempt } => epoch::abort(txn, *attempt)?,
            Command::AttestDestroyed(payload) => holder::attest(txn, payload)?,
            Command::Sweep => drop_keys::sweep(txn)?,
            Command::ShareEpoch(share) => epoch::share(txn, share)?,
            Command::RecordShareKeys(keys) => share_keys::record(txn, keys)?,
            Command::VerifyEpoch(payload) => epoch::verify(txn, payload)?,
            Command::LeaseExpired(payload) => holder::lease_expired(txn, payload)?,
            Command::Decommission(payload) => holder::decommission(txn, payload)?,
            Command::VaultRolledBack(payload) => holder::rolled_back(txn, payload)?,
            Command::Seal(sealed) => seal::set(txn, *sealed)?,
            Command::RegisterKeys(keys) => node_keys::register(txn, keys)?,
            Command::RotateRoot(epoch) => rotation::request(txn, *epoch)?,
            Command::ReplaceLogKey => log_key::replace(txn)?,
            Command::CancelErasure(cancellation) => cancel::cancel(txn, at, cancellation)?,
            Command::RecordBackup(new) => sets::record(txn, new)?,
            Command::RecordArchive(new) => archive::record(txn, at, new)?,
            Command::ReportDestination(node, has) => rule::report(txn, *node, *has)?,
            Command::ReportVaultCopy(report) => vault_copies::report(txn, at, report)?,
            Command::DisableBackups => rule::disable(txn)?,
            Command::StartIncarnation(new) => sets::start_incarnation(txn, at, new)?,
            Command::PutRetention(new) => retention::apply::put(txn, new)?,
            Command::Expire(payload) => retention::apply::expire(txn, at, payload)?,
            Command::ConfirmTime(payload) => retention::apply::confirm_time(txn, payload)?,
            Command::AttestPurged(payload) => purge::clean(txn, 0, payload)?,
            Command::AttestPurgedInRound(round, payload) => purge::clean_in_round(txn, *round, payload)?,
            Command::StartPurgeRound(node) => purge::request_round(txn, *node)?,
            Command::ResetPurged(erasures) => purge::reset_purged(txn, erasures)?,
            Command::Suspend(payload) => suspension::suspend(txn, payload)?,
            Command::Readmit(payload) => suspension::readmit(txn, payload)?,
            Command::SummariseResidency(time) => entries::summarise(txn, *time)?,
            Command::Declare(payload) => entries::declare(txn, payload)?,
            Command::RecordSite(new) => latency::record_site(txn, new)?,
            Command::AttestRoundTrips(payload) => latency::record_round_trips(txn, payload)?,
            Command::Egress(payload) => egress::apply(txn, payload)?,
            Command::LimitDistance(new) => distance_limit::limit(txn, new)?,
            Command::RecordDocument(payload) => documents::record_document(txn, payload)?,
            Command::ApproveNode(payload) => approval::record_approval(txn, payload)?,
            Command::Rights(payload) => rights::apply::apply(txn, at, payload)?,
            Command::Replicas(change) => replicas::apply::apply(txn, change)?,
            Command::Ledger(change) => ledger::apply::apply(txn, *change)?,
            Command::Audit(change) => audit::apply::apply(txn, change)?,
            Command::Brake(change) => brake::apply(txn, at, change)?,
            Command::Leaders(change) => leaders::apply(txn, change)?,
        };
        // A retry that changes nothing is no new decision.
        if answer.is_ok() && txn.writes() > writes_before {
            archive::count(txn, &decoded)?;
        }
        Ok(Applied {
            effects: if answer.is_ok() { effects } else { Vec::new() },
            reply: answer.unwrap_or_else(Reply::Rejected).encode(),
        })
    }
}

/// Every new person brings keys and a consent, which must not wake all tasks that watch fences, epochs and members.
fn effects_of(txn: &Txn<'_>, command: &Command<'_>) -> Result<Vec<Effect>, Fault> {
    if let Command::Rights(RightsCommand {
        action: RightsAction::Write(batch),
        ..
    }) = command
        && !batch.is_binding
        && batch.adoptions.is_empty()
        && batch.logged.is_empty()
        && batch.deferral.is_none()
        && batch
            .writes
            .iter()
            .all(|write| write.name.collection == Collection::Status)
    {
        return Ok(vec![Effect::StatusesChanged]);
    }
    if let Command::Ledger(_) | Command::Audit(_) | Command::RecordArchive(_) = command {
        return Ok(Vec::new());
    }
    if let Command::CreateKeys { keys, .. } = command {
        return Ok(vec![Effect::KeysChanged(
            keys.iter().map(|key| key.kid).collect(),
        )]);
    }
    let mut effects = vec![Effect::ControlChanged];
    if let Command::SwitchEpoch(_) = command {
        effects.push(Effect::KeysChanged(epoch::parents_of_pending(txn)?));
    }
    Ok(effects)
}
