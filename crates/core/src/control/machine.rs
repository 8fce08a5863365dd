//! Command dispatch for the control state machine.

use eunoe_types::{Fault, LogPosition};

use super::backup::apply::sets;
use super::command::Command;
use super::custody::apply::grant::grant;
use super::custody::apply::{holder, node_keys, rotation, seal};
use super::erasure::apply::{cancel, epoch, fence, purge};
use super::genesis::begin;
use super::keys::apply::create::create_keys;
use super::keys::apply::pages::stage_pages;
use super::membership::apply::lifecycle::{let_leave, remove};
use super::membership::apply::{approval, recovery};
use super::reply::Reply;
use super::residency::apply::{distance_limit, documents, egress, entries, latency, suspension};
use super::retention;
use super::transparency::apply::log_key;
use super::version::raise;
use crate::{Applied, Effect, Machine, Txn};

/// The control group's state machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct ControlMachine;

impl Machine for ControlMachine {
    fn apply(&self, txn: &mut Txn<'_>, at: LogPosition, command: &[u8]) -> Result<Applied, Fault> {
        let decoded = Command::decode(command)?;
        let answer = match &decoded {
            Command::StagePages { attempt, pages } => stage_pages(txn, *attempt, pages)?,
            Command::Genesis(genesis) => begin(txn, genesis)?,
            Command::CreateKeys { keys, .. } => create_keys(txn, keys)?,
            Command::AdmitNode { time, node } => recovery::admit(txn, node, false, *time)?,
            Command::AdmitRecovery { time, node } => recovery::admit(txn, node, true, *time)?,
            Command::LetLeave(node) => let_leave(txn, *node)?,
            Command::RemoveNode(node) => remove(txn, *node)?,
            Command::GrantRoot { process, epoch } => grant(txn, process, *epoch)?,
            Command::RaiseVersion(version) => raise(txn, *version)?,
            Command::RequestErasure(request) => fence::request(txn, at, request)?,
            Command::ExpandErasure(id) => fence::expand(txn, at, id)?,
            Command::BeginEpoch(begin) => epoch::begin(txn, begin)?,
            Command::EpochChunk(chunk) => epoch::stage(txn, chunk, command)?,
            Command::SwitchEpoch(switch) => epoch::switch(txn, switch)?,
            Command::AbortEpoch { attempt } => epoch::abort(txn, *attempt)?,
            Command::AttestDestroyed(said) => holder::attest(txn, said)?,
            Command::Sweep => epoch::sweep(txn)?,
            Command::ShareEpoch(share) => epoch::share(txn, share)?,
            Command::VerifyEpoch(said) => epoch::verify(txn, said)?,
            Command::LeaseOver(said) => holder::lease_over(txn, said)?,
            Command::Decommission(said) => holder::decommission(txn, said)?,
            Command::VaultRolledBack(said) => holder::rolled_back(txn, said)?,
            Command::Seal(sealed) => seal::set(txn, *sealed)?,
            Command::RegisterKeys(keys) => node_keys::register(txn, keys)?,
            Command::RotateRoot(epoch) => rotation::request(txn, *epoch)?,
            Command::ReplaceLogKey => log_key::replace(txn)?,
            Command::CancelErasure(asked) => cancel::cancel(txn, at, asked)?,
            Command::RecordBackup(new) => sets::record(txn, new)?,
            Command::BeginIncarnation(new) => sets::begin_incarnation(txn, at, new)?,
            Command::PutRetention(new) => retention::apply::put(txn, new)?,
            Command::Expire(said) => retention::apply::expire(txn, at, said)?,
            Command::CleanFiles(said) => purge::clean(txn, said)?,
            Command::PurgeAgain(erasures) => purge::begin_again(txn, erasures)?,
            Command::Suspend(said) => suspension::suspend(txn, said)?,
            Command::Readmit(said) => suspension::readmit(txn, said)?,
            Command::SumUpPlaces(time) => entries::sum_up(txn, *time)?,
            Command::Declare(said) => entries::declare(txn, said)?,
            Command::RecordSite(new) => latency::record_site(txn, new)?,
            Command::Measured(said) => latency::measured(txn, said)?,
            Command::Outside(said) => egress::apply(txn, said)?,
            Command::LimitDistance(new) => distance_limit::limit(txn, new)?,
            Command::Vouch(said) => documents::vouch(txn, said)?,
            Command::JudgeNode(said) => approval::judge(txn, said)?,
        };
        // Creating keys changes no rule, fence, epoch or member. Without this exception, every new subject
        // would wake all tasks that watch those.
        let is_news = answer.is_ok() && !matches!(decoded, Command::CreateKeys { .. });
        let effects = if is_news {
            vec![Effect::ControlChanged]
        } else {
            Vec::new()
        };
        Ok(Applied {
            reply: answer.unwrap_or_else(Reply::Rejected).encode(),
            effects,
        })
    }
}
