//! Per-tenant write rate limit on one node, so that no tenant starves the others.

use std::num::NonZeroU32;
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_types::{Retry, TenantId};
use governor::clock::{Clock, DefaultClock};
use governor::{DefaultKeyedRateLimiter, RateLimiter};
use tokio::time::Instant;

/// Limits writes per second for each tenant.
pub struct Quota {
    limiter: Option<DefaultKeyedRateLimiter<TenantId>>,
    clock: DefaultClock,
}

impl Quota {
    /// Allows each tenant `per_second` messages and conversations per second, with a burst of the same size.
    /// `None` means no limit.
    pub(crate) fn new(per_second: Option<NonZeroU32>) -> Self {
        let limiter = per_second.map(|rate| RateLimiter::keyed(governor::Quota::per_second(rate)));
        Self {
            limiter,
            clock: DefaultClock::default(),
        }
    }

    /// Takes one unit from the tenant's quota as soon as one is available, or fails at `deadline`.
    pub(crate) async fn wait(&self, tenant: &TenantId, deadline: Instant) -> ApiResult<()> {
        loop {
            let error = match self.take(tenant, 1) {
                Ok(()) => return Ok(()),
                Err(error) => error,
            };
            let Retry::AfterMs(delay_ms) = error.retry else {
                return Err(error);
            };
            let next = Instant::now() + Duration::from_millis(delay_ms);
            if next > deadline {
                return Err(error);
            }
            tokio::time::sleep_until(next).await;
        }
    }

    /// Takes `count` units from the tenant's quota, or fails.
    pub fn take(&self, tenant: &TenantId, count: u32) -> ApiResult<()> {
        let (Some(limiter), Some(count)) = (&self.limiter, NonZeroU32::new(count)) else {
            return Ok(());
        };
        match limiter.check_key_n(tenant, count) {
            Ok(Ok(())) => Ok(()),
            Ok(Err(not_until)) => {
                let wait = not_until.wait_time_from(self.clock.now());
                let after_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX).max(1);
                Err(ApiError::exhausted(
                    "TENANT_QUOTA",
                    "the tenant's quota on this node is used up",
                    after_ms,
                ))
            }
            Err(_) => Err(ApiError::exhausted(
                "TENANT_QUOTA",
                "the request exceeds the burst size of the tenant's quota",
                1_000,
            )),
        }
    }
}
