//! Fuzz targets for the rows of holds and tenants.

use eunoe_types::fuzzing::Form;

use super::hold::HoldRow;
use super::tenant::RightsRow;

pub(in crate::control) const HOLD_ROW: Form =
    ("hold row", |bytes| Ok(HoldRow::decode(bytes)?.encode().into()));

pub(in crate::control) const RIGHTS_ROW: Form = ("rights row", |bytes| {
    Ok(RightsRow::decode(bytes)?.encode().into())
});
