//! Fuzz targets for the control group's encodings.

use eunoe_types::fuzzing::Form;

use super::custody::rotation::RotationRow;
use super::custody::share_keys::ShareKeys;
use super::erasure::full_rekey::FullRekeyRow;
use super::membership::approval::ApprovalRow;
use super::membership::revocation::{RevocationCounts, RevokedKey, RevokedTokens};
use super::residency::entries::ResidencyRow;
use super::residency::placement;
use super::row::GenesisRow;
use super::transparency::log_key::LogKeyRow;
use super::{
    Command, EpochRow, ErasureRow, ExportRow, HolderRow, KeyStateRow, NodeRow, PendingRow, PurgeStatusRow,
    ReinstatedRow, Reply, RetentionRow, RootRow, SuspensionRow,
};

/// Every type that has a canonical encoding.
pub(crate) const FORMS: &[Form] = &[
    ("control command", |bytes| {
        Ok(Command::decode(bytes)?.encode().into())
    }),
    ("control reply", |bytes| Ok(Reply::decode(bytes)?.encode().into())),
    ("genesis row", |bytes| {
        Ok(GenesisRow::decode(bytes)?.encode().into())
    }),
    ("node row", |bytes| Ok(NodeRow::decode(bytes)?.encode().into())),
    ("replica table", |bytes| {
        Ok(super::ReplicaTable::decode(bytes)?.encode().into())
    }),
    ("key state row", |bytes| {
        Ok(KeyStateRow::decode(bytes)?.encode().into())
    }),
    ("erasure row", |bytes| {
        Ok(ErasureRow::decode(bytes)?.encode().into())
    }),
    ("epoch row", |bytes| Ok(EpochRow::decode(bytes)?.encode().into())),
    ("pending row", |bytes| {
        Ok(PendingRow::decode(bytes)?.encode().into())
    }),
    ("holder row", |bytes| {
        Ok(HolderRow::decode(bytes)?.encode().into())
    }),
    ("root row", |bytes| Ok(RootRow::decode(bytes)?.encode().into())),
    ("share keys row", |bytes| {
        Ok(ShareKeys::decode(bytes)?.encode().into())
    }),
    ("returned row", |bytes| {
        Ok(ReinstatedRow::decode(bytes)?.encode().into())
    }),
    ("export row", |bytes| {
        Ok(ExportRow::decode(bytes)?.encode().into())
    }),
    ("files row", |bytes| {
        Ok(PurgeStatusRow::decode(bytes)?.encode().into())
    }),
    ("retention row", |bytes| {
        Ok(RetentionRow::decode(bytes)?.encode().into())
    }),
    ("rotation row", |bytes| {
        Ok(RotationRow::decode(bytes)?.encode().into())
    }),
    ("replacing row", |bytes| {
        Ok(FullRekeyRow::decode(bytes)?.encode().into())
    }),
    ("log key row", |bytes| {
        Ok(LogKeyRow::decode(bytes)?.encode().into())
    }),
    ("suspension row", |bytes| {
        Ok(SuspensionRow::decode(bytes)?.encode().into())
    }),
    ("verdict row", |bytes| {
        Ok(ApprovalRow::decode(bytes)?.encode().into())
    }),
    ("revoked key row", |bytes| {
        Ok(RevokedKey::decode(bytes)?.encode().into())
    }),
    ("revoked tokens row", |bytes| {
        Ok(RevokedTokens::decode(bytes)?.encode().into())
    }),
    ("revocation counts row", |bytes| {
        Ok(RevocationCounts::decode(bytes)?.encode().into())
    }),
    ("places row", |bytes| {
        Ok(ResidencyRow::decode(bytes)?.encode().into())
    }),
    super::rights::fuzzing::HOLD_ROW,
    super::rights::fuzzing::RIGHTS_ROW,
    crate::record::fuzzing::ROW,
    crate::record::fuzzing::NAME,
    ("policy row", |bytes| {
        Ok(placement::encode(placement::decode(bytes)?).into())
    }),
];
