//! Log key rotation: an entry, signed by the previous key, from which a new key signs the checkpoints.

use super::{Signed, Statement};
use crate::json::{JsonError, Object};

/// The next log key, with the previous key's signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NextLogKey {
    pub(crate) key: [u8; 32],
    pub(crate) signed: Signed,
}

impl NextLogKey {
    pub(super) fn read(leaf: &Object<'_>) -> Result<Self, JsonError> {
        leaf.expect_only(&["epoch", "key", "sig", "t"])?;
        leaf.number("epoch")?;
        Ok(Self {
            key: leaf.array("key")?,
            signed: Signed::read(Statement::NextLogKey, leaf)?,
        })
    }
}
