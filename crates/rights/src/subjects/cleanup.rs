//! Runs the job of one key: removes the data of purposes that have ended, and starts an erasure that a legal
//! hold deferred. A job acts on the stored status, so it can be repeated after any failure.

use std::time::Duration;

use eunoe_chat::records::conflict;
use eunoe_chat::storage::keeping::{Keeping, Kept};
use eunoe_chat::storage::pins;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, KeyState};
use eunoe_core::record::{Expected, RecordWrite};
use eunoe_proto::rights::Cleanup;
use eunoe_types::Kid;

use super::RightsService;
use super::ended_purposes::Target;
use super::family::Family;
use crate::stored::{job_name, stored_kid};

/// How long a call waits for its cleanup. The control group's leader completes the rest.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// Longer than a node tries to store a write that it has checked. A cleanup is repeated after this time.
pub(crate) const WRITE_IN_FLIGHT_MS: u64 = 60_000;

impl RightsService {
    /// Runs the jobs of a person's keys for a caller. The decision is in effect whatever happens here, so a
    /// failure is only reported as pending work.
    pub(super) async fn clean_now(&self, family: &Family) -> ApiResult<Cleanup> {
        let mut cleanup = Cleanup::default();
        let work = async {
            for member in &family.members {
                Box::pin(self.run_job(family.tenant, member.kid, &mut cleanup)).await?;
            }
            ApiResult::Ok(())
        };
        match tokio::time::timeout(WAIT_MAX, work).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) if error.fault.is_some() => return Err(error),
            Ok(Err(_)) | Err(_) => cleanup.pending = true,
        }
        // Another node may have started the erasures, so read them from the keys' states.
        let entries = family.members.iter().flat_map(|member| &member.status.purposes);
        for key in entries.flat_map(|entry| &entry.retired_keys) {
            if let Some(KeyState::Fenced { erasure, .. }) = self.key_state(stored_kid(key)?)?
                && !cleanup.key_erasure_ids.contains(&erasure.to_string())
            {
                cleanup.key_erasure_ids.push(erasure.to_string());
            }
        }
        Ok(cleanup)
    }

    /// Runs the job of a key, if it has one, and deletes it unless work is left, or a second pass. Returns what has
    /// kept data from it.
    pub(super) async fn run_job(&self, tenant: Kid, kid: Kid, cleanup: &mut Cleanup) -> ApiResult<Kept> {
        let mut kept = Keeping::of(self.context.records(), tenant).start()?;
        self.try_job(tenant, kid, cleanup, &mut kept).await?;
        Ok(kept)
    }

    async fn try_job(&self, tenant: Kid, kid: Kid, cleanup: &mut Cleanup, kept: &mut Kept) -> ApiResult<()> {
        let control = self.context.groups.control();
        if control.with_view(|view| control::is_moving(view, &tenant))?? {
            cleanup.pending = true;
            return Ok(());
        }
        let name = job_name(tenant, kid);
        let Some(job) = Box::pin(self.job_after_reinstatement(tenant, kid)).await? else {
            return Ok(());
        };
        let now = self.context.groups.clock().date_or_own();
        if now.0.abs_diff(job.value.cleaned_ms) < WRITE_IN_FLIGHT_MS || self.context.keys.is_fenced(&kid) {
            return Ok(());
        }
        if self.gate.awaits_confirmation(tenant)? {
            cleanup.pending = true;
            return Ok(());
        }
        self.context.barrier_of_all().await?;
        let target = Target {
            tenant,
            kid,
            job: &job.value,
        };
        let state = self.key_state(kid)?;
        let is_done = match state {
            Some(KeyState::Active) => {
                pins::extend(&self.context.groups, tenant, pins::Scope::Keys(&[kid])).await?;
                let is_deferred = !job.value.erasure.is_empty();
                // The erasure includes everything else that the job would remove.
                let has_started = is_deferred && Box::pin(self.start_deferred(&job.value)).await?;
                if !has_started {
                    Box::pin(self.clean_person(target, cleanup, kept)).await?;
                }
                has_started || (!is_deferred && kept.is_empty())
            }
            // The erasure may still be cancelled.
            Some(KeyState::Fenced { .. }) => return Ok(()),
            Some(KeyState::Erased { .. }) | None => true,
        };
        cleanup.pending |= !is_done;
        let expected = Expected::Version(job.version);
        let mut rest = job.value.clone();
        let is_first_pass =
            state == Some(KeyState::Active) && rest.erasure.is_empty() && rest.cleaned_ms == 0;
        let write = match (is_done, std::mem::take(&mut rest.remove_unheld)) {
            (true, _) if is_first_pass => {
                rest.cleaned_ms = self.context.groups.clock().date_or_own().0;
                self.context.records().put(name, &[tenant], expected, &rest)?
            }
            (true, _) => RecordWrite::delete(name, expected),
            // What a later release frees belongs to the deferred erasure and its receipt.
            (false, true) => self.context.records().put(name, &[tenant], expected, &rest)?,
            (false, false) => return Ok(()),
        };
        match self.context.records().write_control(tenant, vec![write]).await {
            // Another node has deleted the job, or it has new work and stays.
            Err(error) if error.reason == conflict().reason => Ok(()),
            written => written,
        }
    }

    pub(super) fn key_state(&self, kid: Kid) -> ApiResult<Option<KeyState>> {
        let row = self.context.groups.key_state(&kid)?;
        Ok(row.map(|row| row.state))
    }
}
