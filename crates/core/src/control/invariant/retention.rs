//! Invariants of retention rules and buckets.

use eunoe_types::limits;

use super::super::retention::{RetentionRow, bucket_of};
use super::super::row::KeyStateRow;
use crate::StateView;
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};

pub(super) fn rule(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    RetentionRow::decode(value)?;
    let version = u32::from_be_bytes(part(key, 17)?);
    let mut before = key.to_vec();
    before.truncate(18);
    before.extend(version.saturating_sub(1).to_be_bytes());
    let follows = version == 1 || row_exists(view, &before)?;
    let is_plausible = (1..=limits::RETENTION_VERSIONS_MAX).contains(&version);
    pass.expect(follows && is_plausible, Rule::BucketsListed);
    Ok(())
}

pub(super) fn bucket(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let (tenant, listed) = bucket_of(key)?;
    let row = related_row(view, &KeyStateRow::key(&listed.kid), KeyStateRow::decode)?;
    let belongs = row.is_some_and(|row| (row.parent, row.bucket) == (Some(tenant), Some(listed.bucket)));
    pass.expect(belongs, Rule::BucketsListed);
    Ok(())
}
