//! Ends a wait when the node loses its keys.

use std::pin::pin;
use std::time::Duration;

use eunoe_keyring::{Keyring, KeyringError};

/// How often a waiting call checks that the node still holds keys.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Awaits `wait`, but fails if the node had keys and loses them. A waiting call may hold a tenant's keys, and none
/// may remain in memory once the lease expires (docs/design/erasure.md#leases-and-unsealing).
pub(crate) async fn while_held<T>(
    keyring: &Keyring,
    wait: impl Future<Output = T>,
) -> Result<T, KeyringError> {
    let has_keys = keyring.unsealed().is_ok();
    let mut wait = pin!(wait);
    loop {
        match tokio::time::timeout(CHECK_INTERVAL, &mut wait).await {
            Ok(done) => return Ok(done),
            Err(_) if has_keys => drop(keyring.unsealed()?),
            Err(_) => {}
        }
    }
}
