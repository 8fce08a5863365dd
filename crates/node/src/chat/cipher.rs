//! The state of encryption and decryption.

use std::sync::Arc;

use crate::call::CallContext;
use crate::gate::PolicyGate;

/// Encrypts and decrypts the parts of conversations.
pub(crate) struct Cipher {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
}
