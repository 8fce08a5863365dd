//! Encrypts and decrypts the content of conversations.

pub mod decrypt;
pub(crate) mod encrypt;
pub mod shared;

use std::cell::RefCell;
use std::sync::Arc;

use eunoe_cluster::env::SystemEntropy;
use eunoe_crypto::{Entropy, PooledEntropy};

use crate::call::CallContext;
use crate::gate::PolicyGate;

/// Encrypts and decrypts the parts of conversations.
pub struct Cipher {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
}

/// Provides randomness for encryption nonces (never for keys).
pub(crate) fn with_nonces<T>(f: impl FnOnce(&mut dyn Entropy) -> T) -> T {
    thread_local! {
        static POOL: RefCell<PooledEntropy<SystemEntropy>> = RefCell::new(PooledEntropy::new(SystemEntropy));
    }
    POOL.with_borrow_mut(|pool| f(pool))
}
