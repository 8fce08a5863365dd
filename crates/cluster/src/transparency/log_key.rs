//! The key that signs the transparency log. Every node with the root has it, and it is rotated with the root
//! when one of those nodes leaves. The previous key signs the next, so that auditors can follow the chain
//! (docs/design/erasure.md, rule R18).

use eunoe_core::StateView;
use eunoe_core::control::{self, GenesisRow, NextLogKey};
use eunoe_crypto::SecretKey;
use eunoe_evidence::{Attester, LogKey, Statement};
use eunoe_keyring::VerifyError;
use eunoe_types::{Fault, Realm};

use crate::signing::attester::origin;

/// Derives the key from a seed, named after the log's origin.
pub fn from_seed(genesis: &GenesisRow, seed: &SecretKey) -> Result<LogKey, Fault> {
    LogKey::from_seed(origin(genesis)?, seed.expose())
        .map_err(|_| Fault::broken("the transparency log's key is invalid"))
}

/// Returns the public key, which does not depend on the log's origin.
pub fn public(seed: &SecretKey) -> [u8; 32] {
    Attester::from_seed(seed.expose()).public_key()
}

/// Signs, with the current key, the announcement of the key that `epoch` starts with. The signature is
/// deterministic.
pub fn announce(realm: Realm, current: &SecretKey, next: &SecretKey, epoch: u64) -> NextLogKey {
    let key = public(next);
    let statement = NextLogKey::statement(&key, epoch);
    let signature = Attester::from_seed(current.expose()).sign(Statement::NextLogKey, &realm.0, &statement);
    NextLogKey { key, signature }
}

/// Checks that the key announced to the control group is exactly the one that an attempt introduces.
pub fn check(
    view: &dyn StateView,
    realm: Realm,
    current: &SecretKey,
    next: Option<&SecretKey>,
    epoch: u64,
) -> Result<(), VerifyError> {
    let introduced = next.map(|next| announce(realm, current, next, epoch));
    if control::log_key_row(view)?.next == introduced {
        Ok(())
    } else {
        Err(VerifyError::Wrong(
            "the transparency log's next key is not the announced one",
        ))
    }
}
