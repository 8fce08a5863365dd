//! Refuses new data within a disk's reserve or at a tenant's quota (ADR 0044). A call asks before it creates a key,
//! and only if it adds data by the tenant's choice. Nothing that serves a person's rights asks.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::context::headroom::Shortage;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::StoredUsage;
use eunoe_types::{ConversationId, ErrorCode, Kid, Retry};

use super::PolicyGate;

const DISK_RESERVE: &str = "DISK_RESERVE";
const STORAGE_QUOTA: &str = "STORAGE_QUOTA";
/// About what a row's key, header and envelope add to its content.
const ROW_BYTES: u64 = 100;

/// New data, by the size of its content in bytes.
#[derive(Clone, Copy)]
pub enum Growth {
    /// A conversation's group stores it.
    In(ConversationId, usize),
    /// It needs new keys or records, which any node may store.
    Anywhere(usize),
}

impl Growth {
    /// Returns whether an error is a refusal of new data.
    pub fn caused(error: &ApiError) -> bool {
        [DISK_RESERVE, STORAGE_QUOTA].contains(&error.reason)
    }

    fn bytes(self) -> u64 {
        let (Self::In(_, content) | Self::Anywhere(content)) = self;
        content as u64 + ROW_BYTES
    }
}

/// The bytes that this node has admitted for tenants with a quota, and has not added to their records yet.
#[derive(Default)]
pub(crate) struct Unreported(Mutex<BTreeMap<Kid, u64>>);

impl Unreported {
    pub(crate) fn lock(&self) -> MutexGuard<'_, BTreeMap<Kid, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) fn usage_name(tenant: Kid) -> RecordName {
    RecordName::new(Collection::Usage, tenant, [])
}

/// The measured bytes, and those reported since.
pub(crate) fn stored_bytes(usage: &StoredUsage) -> u64 {
    let since = usage.admitted_bytes.saturating_sub(usage.admitted_before_bytes);
    usage.measured_bytes.saturating_add(since)
}

pub(crate) fn quota_left(usage: &StoredUsage) -> Option<u64> {
    Some(usage.quota_bytes?.saturating_sub(stored_bytes(usage)))
}

impl PolicyGate {
    /// Counts a tenant's new data, or refuses it.
    pub fn admit(&self, tenant: Kid, growth: Growth) -> ApiResult<()> {
        let Some(left) = self.rules(tenant)?.quota_left else {
            return self.admit_to_disks(growth);
        };
        if self.unreported.lock().get(&tenant).copied().unwrap_or(0) >= left {
            let message =
                "the tenant has reached its quota of bytes; erase data, or ask the operator to raise it";
            return Err(ApiError::new(
                ErrorCode::ResourceExhausted,
                STORAGE_QUOTA,
                message,
            ));
        }
        self.admit_more(tenant, growth)
    }

    /// Like [`admit`](Self::admit), for the rest of what the quota has admitted.
    pub(crate) fn admit_more(&self, tenant: Kid, growth: Growth) -> ApiResult<()> {
        self.admit_to_disks(growth)?;
        if self.rules(tenant)?.quota_left.is_some() {
            *self.unreported.lock().entry(tenant).or_default() += growth.bytes();
        }
        Ok(())
    }

    /// Like [`admit`](Self::admit), for a tenant that has no key yet.
    pub(crate) fn admit_to_disks(&self, growth: Growth) -> ApiResult<()> {
        let groups = &self.context.groups;
        let stores = |node| match growth {
            Growth::In(id, _) => groups
                .nodes_of(groups.of(&id).id())
                .is_none_or(|it| it.is_holder(node)),
            Growth::Anywhere(_) => true,
        };
        self.context
            .headroom
            .admit(growth.bytes(), stores)
            .map_err(|shortage| {
                // Clients wait for the next report of free space, but not for an operator.
                let (node, after_ms) = match shortage {
                    Shortage::Near(node) => (node, 1_000),
                    Shortage::Reached(node) => (node, 60_000),
                };
                let message =
                    format!("the disk of node {node} is too full for new data; reads and erasures continue");
                ApiError {
                    retry: Retry::AfterMs(after_ms),
                    ..ApiError::new(ErrorCode::ResourceExhausted, DISK_RESERVE, message)
                }
            })
    }
}
