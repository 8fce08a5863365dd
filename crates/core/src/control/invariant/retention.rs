//! Invariants of retention rules and buckets.

use eunoe_types::limits;

use super::super::retention::{RetentionRow, bucket_of};
use super::super::row::KeyStateRow;
use crate::StateView;
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, beside, is_there, part};

pub(super) fn rule(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    RetentionRow::decode(value)?;
    let version = u32::from_be_bytes(part(key, 17)?);
    let mut before = key.to_vec();
    before.truncate(18);
    before.extend(version.saturating_sub(1).to_be_bytes());
    let follows = version == 1 || is_there(view, &before)?;
    let could_be = (1..=limits::RETENTION_VERSIONS_MAX).contains(&version);
    pass.expect(follows && could_be, Rule::BucketsListed);
    Ok(())
}

pub(super) fn bucket(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let (tenant, listed) = bucket_of(key)?;
    let row = beside(view, &KeyStateRow::key(&listed.kid), KeyStateRow::decode)?;
    let is_its = row.is_some_and(|row| (row.parent, row.bucket) == (Some(tenant), Some(listed.bucket)));
    pass.expect(is_its, Rule::BucketsListed);
    Ok(())
}
