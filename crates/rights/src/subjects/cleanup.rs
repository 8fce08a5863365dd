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
use crate::stored::{deferral_of, job_name, stored_kid};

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
        if self.can_defer()? {
            self.settled_deferral(tenant, kid).await?;
        }
        // A job that still carries an erasure waits for the end of the upgrade.
        let job = Box::pin(self.job_after_reinstatement(tenant, kid)).await?;
        let Some(job) = job.filter(|it| it.value.erasure.is_empty()) else {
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
        let state = self.key_state(kid)?;
        let mut has_started = false;
        match state {
            Some(KeyState::Active) => {
                pins::extend(&self.context.groups, tenant, pins::Scope::Keys(&[kid])).await?;
                if let Some(deferral) = deferral_of(&self.context, tenant, kid)? {
                    has_started = Box::pin(self.start_deferred(&deferral)).await?;
                    self.context.keys.barrier().await?;
                }
                // The erasure includes everything else that the job would remove.
                if !has_started {
                    let target = Target {
                        tenant,
                        kid,
                        urgent: job.value.urgent,
                        is_ahead_of_erasure: job.value.remove_unheld && self.awaits_erasure(tenant, kid)?,
                    };
                    Box::pin(self.clean_person(target, cleanup, kept)).await?;
                }
            }
            // The erasure may still be cancelled.
            Some(KeyState::Fenced { .. }) => return Ok(()),
            Some(KeyState::Erased { .. }) | None => {}
        }
        let is_done = kept.is_empty() && deferral_of(&self.context, tenant, kid)?.is_none();
        cleanup.pending |= !is_done && !has_started;
        let expected = Expected::Version(job.version);
        let mut rest = job.value.clone();
        let is_first_pass = state == Some(KeyState::Active) && !has_started && rest.cleaned_ms == 0;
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

    /// Returns whether a deferred erasure still restricts a person. It may have been cancelled since their job was stored.
    fn awaits_erasure(&self, tenant: Kid, kid: Kid) -> ApiResult<bool> {
        let family = self.family(tenant, &[kid])?;
        Ok(self.restricted_by_deferral(&family, None)?.contains(&kid))
    }

    pub(super) fn key_state(&self, kid: Kid) -> ApiResult<Option<KeyState>> {
        let row = self.context.groups.key_state(&kid)?;
        Ok(row.map(|row| row.state))
    }
}
