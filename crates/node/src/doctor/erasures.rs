//! Whether erasures proceed, and whether the brake holds any.

use eunoe_cluster::env;
use eunoe_core::StateView;
use eunoe_core::control::{self, Brake};
use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::GetStatusResponse as Status;
use eunoe_rights::accountability::reports::finding::Check;
use eunoe_types::Fault;

/// Age from which an erasure that is not re-keyed gets a warning.
const FENCE_MS: u64 = 3_600_000;
/// Age from which ciphertext that is not purged gets a warning.
const UNPURGED_S: u64 = 86_400;

/// What the checks need beyond the cluster's status.
#[derive(Default)]
pub struct Erasures {
    /// How long the oldest fenced erasure without a hold has waited.
    fence_age_ms: u64,
    /// The brake of the tenants that have none of their own.
    brake: Option<Brake>,
    /// The erasures that the brakes of all tenants hold.
    braked: u64,
}

impl Erasures {
    /// Reads the control group's state.
    pub fn read(view: &dyn StateView) -> Result<Self, Fault> {
        let fenced = control::oldest_fence(view)?;
        Ok(Self {
            fence_age_ms: fenced.map_or(0, |time| env::now().0.saturating_sub(time.0)),
            brake: control::brake(view, None)?,
            braked: control::brake_use(view, None)?.waiting,
        })
    }
}

pub(super) fn progress(status: &Status, erasures: &Erasures) -> Vec<Finding> {
    let fence_age_ms = erasures.fence_age_ms;
    let mut check = Check::new("erasures", "");
    if fence_age_ms > FENCE_MS {
        let message = format!(
            "An erasure has been FENCED for {} minutes.",
            fence_age_ms / 60_000
        );
        check.warn(
            message,
            "Unless `erasure.epoch_period_s` is that long, check the leader's log for a failing re-key.",
        );
    }
    if status.oldest_dead_seconds > UNPURGED_S {
        let message = format!(
            "Erased ciphertext has not been purged for {} hours.",
            status.oldest_dead_seconds / 3_600
        );
        check.warn(
            message,
            "Find the node with `eunoe erasure show ID`, and bring it back or remove it.",
        );
    }
    check.or_passed("No erasure is waiting unusually long for its re-key or purge.")
}

pub(super) fn brake(erasures: &Erasures) -> Vec<Finding> {
    let mut check = Check::new("brake", "");
    if erasures.braked > 0 {
        check.warn(
            format!(
                "Erasures beyond their tenant's budget: {}. Their keys are destroyed when their hold ends.",
                erasures.braked
            ),
            "Find the tenant with `eunoe erasure brake --tenant NAME`, and have its DPO release or cancel them.",
        );
    }
    check.or_passed(match erasures.brake {
        Some(Brake { per_hour, hold_s }) => {
            format!("Beyond {per_hour} an hour, a tenant's erasures wait for {hold_s} s. None does now.")
        }
        None => "No erasure waits for a brake, and no default brake is set.".to_owned(),
    })
}
