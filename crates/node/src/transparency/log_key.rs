//! The key that signs the transparency log: each node that has the root has it, and it changes with the root when one of them
//! is gone. The key before names the next one, so that auditors follow (erasure.md R18).

use eunoe_core::StateView;
use eunoe_core::control::{self, GenesisRow, NextLogKey};
use eunoe_crypto::SecretKey;
use eunoe_custody::VerifyError;
use eunoe_evidence::{Attester, LogKey, Statement};
use eunoe_types::{Fault, Realm};

use crate::custody::attester::origin;

/// The key of a seed, under the name of the log.
pub fn of(genesis: &GenesisRow, seed: &SecretKey) -> Result<LogKey, Fault> {
    LogKey::from_seed(origin(genesis)?, seed.expose()).map_err(|_| Fault::broken("the log's key is none"))
}

/// Its public half, whatever the log's name.
pub(crate) fn public(seed: &SecretKey) -> [u8; 32] {
    Attester::from_seed(seed.expose()).public_key()
}

/// What the present key says of the one that `epoch` begins with. The same words have one signature.
pub fn named(realm: Realm, (present, next): (&SecretKey, &SecretKey), epoch: u64) -> NextLogKey {
    let key = public(next);
    let said = NextLogKey::statement(&key, epoch);
    let signature = Attester::from_seed(present.expose()).sign(Statement::NextLogKey, &realm.0, &said);
    NextLogKey { key, signature }
}

/// Checks that the group was told of the key that an attempt brings, and of no other one.
pub fn check(
    view: &dyn StateView,
    realm: Realm,
    (present, next): (&SecretKey, Option<&SecretKey>),
    epoch: u64,
) -> Result<(), VerifyError> {
    let brought = next.map(|next| named(realm, (present, next), epoch));
    if control::log_key_row(view)?.next == brought {
        Ok(())
    } else {
        Err(VerifyError::Wrong(
            "the log's next key is not the one that was named",
        ))
    }
}
