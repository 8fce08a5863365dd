//! The state behind consent and the rights of data subjects: records, legal holds, and keys that are erased
//! with another key (docs/design/rights.md).

pub(super) mod adoption;
pub(super) mod apply;
pub(super) mod changes;
pub(super) mod command;
#[cfg(feature = "fuzzing")]
pub(super) mod fuzzing;
pub(super) mod hold;
pub(super) mod logged;
pub(super) mod tenant;
