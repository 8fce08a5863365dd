//! Limits on a node's concurrent long-running calls (tails and attachment transfers), in total and per
//! caller.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::config::permits::CallLimits;
use eunoe_types::TenantId;

use crate::call::caller::Reader;

/// Suggested retry delay. There is no way to predict when such a call ends.
const RETRY_AFTER_MS: u64 = 5_000;

/// A tenant and a person. The person is `None` for callers that may read the whole tenant.
type Caller = (TenantId, Option<String>);

/// A kind of call, which selects the errors for exceeded limits.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Tails,
    Transfers,
}

impl Kind {
    fn too_many_of_caller(self) -> ApiError {
        let (reason, message) = match self {
            Self::Tails => ("CALLER_TAILS", "the caller has too many tails on this node"),
            Self::Transfers => (
                "CALLER_TRANSFERS",
                "the caller has too many concurrent attachment transfers on this node",
            ),
        };
        ApiError::exhausted(reason, message, RETRY_AFTER_MS)
    }

    fn too_many(self) -> ApiError {
        let (reason, message) = match self {
            Self::Tails => ("NODE_TAILS", "this node has too many tails; try another node"),
            Self::Transfers => (
                "NODE_TRANSFERS",
                "this node has too many concurrent attachment transfers; try another node",
            ),
        };
        ApiError::exhausted(reason, message, RETRY_AFTER_MS)
    }
}

/// Tracks a node's calls of one kind.
pub struct CallLimiter {
    kind: Kind,
    limits: CallLimits,
    counts: Mutex<CallCounts>,
}

#[derive(Default)]
struct CallCounts {
    all: usize,
    by_caller: HashMap<Caller, usize>,
}

/// A call's permit, released on drop.
pub struct CallPermit {
    limiter: Arc<CallLimiter>,
    caller: Caller,
}

impl CallLimiter {
    pub(crate) fn new(kind: Kind, limits: CallLimits) -> Self {
        Self {
            kind,
            limits,
            counts: Mutex::default(),
        }
    }

    /// Acquires a permit for a call, or returns which limit was reached.
    pub fn acquire(self: &Arc<Self>, tenant: &TenantId, reader: &Reader) -> ApiResult<CallPermit> {
        let (person, own_max) = match reader {
            Reader::Tenant => (None, self.limits.per_tenant),
            Reader::Participant(person) | Reader::Visitor(person) => {
                (Some(person.clone()), self.limits.per_person)
            }
        };
        let caller = (tenant.clone(), person);
        let mut counts = self.lock();
        if counts.by_caller.get(&caller).is_some_and(|own| *own >= own_max) {
            return Err(self.kind.too_many_of_caller());
        }
        if counts.all >= self.limits.all {
            return Err(self.kind.too_many());
        }
        counts.all += 1;
        *counts.by_caller.entry(caller.clone()).or_default() += 1;
        Ok(CallPermit {
            limiter: Arc::clone(self),
            caller,
        })
    }

    fn lock(&self) -> MutexGuard<'_, CallCounts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for CallPermit {
    fn drop(&mut self) {
        let mut counts = self.limiter.lock();
        counts.all -= 1;
        if let Some(own) = counts.by_caller.get_mut(&self.caller) {
            *own -= 1;
            if *own == 0 {
                counts.by_caller.remove(&self.caller);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_types::{ErrorCode, Retry};

    use super::*;

    fn reason(result: ApiResult<CallPermit>) -> Option<&'static str> {
        let error = result.err()?;
        assert_eq!(error.code, ErrorCode::ResourceExhausted);
        assert_eq!(error.retry, Retry::AfterMs(RETRY_AFTER_MS));
        Some(error.reason)
    }

    #[test]
    fn limits_apply_per_person_per_tenant_and_per_node() {
        let limiter = Arc::new(CallLimiter::new(
            Kind::Tails,
            CallLimits {
                all: 5,
                per_tenant: 3,
                per_person: 2,
            },
        ));
        let acme = TenantId::new("acme").unwrap();
        let other = TenantId::new("other").unwrap();
        let anna = Reader::Visitor("anna".into());
        let mut permits = vec![
            limiter.acquire(&acme, &anna).unwrap(),
            // The same person in another role shares the limit.
            limiter
                .acquire(&acme, &Reader::Participant("anna".into()))
                .unwrap(),
        ];
        assert_eq!(reason(limiter.acquire(&acme, &anna)), Some("CALLER_TAILS"));
        // The same name in another tenant is a different person.
        permits.push(limiter.acquire(&other, &anna).unwrap());
        permits.push(limiter.acquire(&acme, &Reader::Tenant).unwrap());
        permits.push(limiter.acquire(&acme, &Reader::Tenant).unwrap());
        assert_eq!(
            reason(limiter.acquire(&other, &Reader::Tenant)),
            Some("NODE_TAILS")
        );
        permits.remove(0);
        permits.push(limiter.acquire(&acme, &Reader::Tenant).unwrap());
        permits.remove(1);
        assert_eq!(
            reason(limiter.acquire(&acme, &Reader::Tenant)),
            Some("CALLER_TAILS")
        );
        permits.clear();
        assert_eq!(limiter.lock().all, 0);
        assert!(limiter.lock().by_caller.is_empty());
    }
}
