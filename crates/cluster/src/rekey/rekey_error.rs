//! The failures of a re-key attempt.

use eunoe_core::control::Rejection;
use eunoe_keyring::KeyringError;
use eunoe_types::{Fault, NodeId};

use crate::node_error::NodeError;

/// Why a re-key attempt failed. Nothing is lost: the next attempt starts from scratch.
#[derive(Debug, thiserror::Error)]
pub(super) enum RekeyError {
    #[error("this node holds no keys")]
    Sealed,
    #[error("the control group did not commit a re-key step in time")]
    NotCommitted,
    #[error("the control group rejected a re-key step: {0:?}")]
    Refused(Rejection),
    #[error("too few nodes can store shares of a new root: {0}")]
    TooFewHolders(usize),
    #[error("too few vaults stored their shares of the new root: {0}")]
    TooFewShares(usize),
    #[error("the vaults of nodes {0:?} did not store their shares of the new root")]
    NotStored(Vec<NodeId>),
    #[error("too few holders released their shares to derive the key of an absent holder")]
    NoShareKey,
    #[error("too few nodes verified the attempt in time")]
    NotVerified,
    #[error(transparent)]
    Fatal(#[from] NodeError),
}

impl From<Fault> for RekeyError {
    fn from(fault: Fault) -> Self {
        Self::Fatal(fault.into())
    }
}

impl From<KeyringError> for RekeyError {
    fn from(error: KeyringError) -> Self {
        match error {
            KeyringError::Sealed
            | KeyringError::LeaseOver
            | KeyringError::StaleRoot
            | KeyringError::Behind => Self::Sealed,
            KeyringError::WrongRoot
            | KeyringError::NameTaken
            | KeyringError::DayOver
            | KeyringError::Key(_)
            | KeyringError::Seal(_)
            | KeyringError::Fault(_) => Self::Fatal(error.into()),
        }
    }
}
