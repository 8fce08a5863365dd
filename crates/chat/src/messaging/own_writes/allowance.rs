//! Limits how much each person writes through this node. A person can use a whole allowance immediately, and it
//! refills evenly over its period.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::policy::TokenWrites;
use eunoe_types::{Kid, Retry};
use tokio::time::Instant;

/// The people whom a node remembers. One who is displaced starts again with full allowances.
const PEOPLE_MAX: usize = 100_000;
const MINUTE: Duration = Duration::from_mins(1);
const DAY: Duration = Duration::from_hours(24);
/// An agent serves many visitors.
const AGENT_FACTOR: u64 = 10;

/// What is limited.
#[derive(Clone, Copy)]
pub(super) enum Kind {
    Writes,
    Conversations,
    Bytes,
}

impl Kind {
    fn exceeded(self, after_ms: u64) -> ApiError {
        let (reason, message) = match self {
            Self::Writes => (
                "PERSON_QUOTA",
                "this person exceeds the policy's `writes_per_minute`",
            ),
            Self::Conversations => (
                "PERSON_QUOTA",
                "this person exceeds the policy's `conversations_per_day`",
            ),
            Self::Bytes => (
                "PERSON_QUOTA",
                "this person exceeds the policy's `megabytes_per_day`",
            ),
        };
        ApiError::exhausted(reason, message, after_ms)
    }
}

/// For each kind, when the allowance will be full again.
type FullAt = Arc<Mutex<[Instant; 3]>>;

/// The allowances of all people, under keyed hashes, so that no reference stays in memory.
pub(crate) struct Allowances {
    hasher: RandomState,
    people: quick_cache::sync::Cache<u64, FullAt>,
}

impl Default for Allowances {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            people: quick_cache::sync::Cache::new(PEOPLE_MAX),
        }
    }
}

impl Allowances {
    pub(super) fn of(&self, tenant: Kid, subject: &str, limits: &TokenWrites, is_agent: bool) -> Allowance {
        let full = || Ok::<_, std::convert::Infallible>(Arc::new(Mutex::new([Instant::now(); 3])));
        let Ok(full_at) = self
            .people
            .get_or_insert_with(&self.hasher.hash_one((tenant, subject)), full);
        let factor = if is_agent { AGENT_FACTOR } else { 1 };
        let or = |given: u32, default: u64| if given == 0 { default } else { given.into() };
        let sizes = [
            (factor * or(limits.writes_per_minute, 120), MINUTE),
            (or(limits.conversations_per_day, 20), DAY),
            (factor * or(limits.megabytes_per_day, 100) * 1_000_000, DAY),
        ];
        Allowance { full_at, sizes }
    }
}

/// One person's allowances.
pub(super) struct Allowance {
    full_at: FullAt,
    /// For each kind, the amount and its period.
    sizes: [(u64, Duration); 3],
}

impl Allowance {
    /// The time in which this amount is refilled. `None` if it exceeds the whole allowance.
    fn cost(&self, kind: Kind, amount: u64) -> Option<Duration> {
        let (size, period) = self.sizes[kind as usize];
        let nanos = period.as_nanos() * u128::from(amount) / u128::from(size);
        u64::try_from(nanos)
            .ok()
            .filter(|_| amount <= size)
            .map(Duration::from_nanos)
    }

    /// Takes an amount, or fails with the time until that is possible.
    pub(super) fn take(&self, kind: Kind, amount: u64) -> ApiResult<()> {
        let cost = self.cost(kind, amount).ok_or_else(|| ApiError {
            retry: Retry::Never,
            ..kind.exceeded(0)
        })?;
        let now = Instant::now();
        let (_, period) = self.sizes[kind as usize];
        let full_at = &mut self.full_at.lock().unwrap_or_else(PoisonError::into_inner)[kind as usize];
        let after = now.max(*full_at) + cost;
        let wait = after.saturating_duration_since(now + period);
        if !wait.is_zero() {
            return Err(kind.exceeded(u64::try_from(wait.as_millis() + 1).unwrap_or(u64::MAX)));
        }
        *full_at = after;
        Ok(())
    }

    /// Returns an amount that was taken for nothing.
    pub(super) fn give_back(&self, kind: Kind, amount: u64) {
        let full_at = &mut self.full_at.lock().unwrap_or_else(PoisonError::into_inner)[kind as usize];
        let earlier = self.cost(kind, amount).and_then(|cost| full_at.checked_sub(cost));
        *full_at = earlier.unwrap_or(*full_at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_allowance_is_per_person_and_refills_evenly() {
        let all = Allowances::default();
        let limits = TokenWrites::default();
        let of = |subject, is_agent| all.of(Kid([1; 16]), subject, &limits, is_agent);
        let taken = |subject, is_agent| {
            (0..2_000)
                .take_while(|_| of(subject, is_agent).take(Kind::Writes, 1).is_ok())
                .count()
        };
        assert_eq!(
            [
                taken("anna", false),
                taken("anna", false),
                taken("bert", false),
                taken("tom", true)
            ],
            [120, 0, 120, 1_200]
        );
        let anna = of("anna", false);
        assert_eq!(anna.take(Kind::Writes, 1).unwrap_err().retry, Retry::AfterMs(501));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(taken("anna", false), 2);

        assert_eq!(
            anna.take(Kind::Bytes, 100_000_001).unwrap_err().retry,
            Retry::Never
        );
        anna.take(Kind::Bytes, 100_000_000).unwrap();
        assert!(anna.take(Kind::Bytes, 1).is_err());
        anna.give_back(Kind::Bytes, 100_000_000);
        anna.take(Kind::Bytes, 100_000_000).unwrap();
    }
}
