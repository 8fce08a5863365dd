//! Channel binding: a secret that only the two ends of a connection share.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use eunoe_crypto::SecretKey;
use rustls::ConnectionCommon;
use zeroize::Zeroize as _;

/// The exporter label (RFC 8446, 7.5). It is used only to prove that a response was computed for this
/// connection.
const LABEL: &[u8] = b"EXPORTER-eunoe-possession";

/// A per-connection secret. It cannot decrypt anything sent on the connection.
#[derive(Clone)]
pub struct Binding(Arc<SecretKey>);

impl Binding {
    /// Derives the secret of a connection whose handshake is complete.
    pub(super) fn of<Data>(connection: &ConnectionCommon<Data>) -> Result<Self, rustls::Error> {
        let mut bytes = connection.export_keying_material([0_u8; 32], LABEL, None)?;
        let secret = SecretKey::from_bytes(&bytes);
        bytes.zeroize();
        Ok(Self(Arc::new(secret)))
    }

    /// The secret.
    pub fn secret(&self) -> &SecretKey {
        &self.0
    }
}

impl fmt::Debug for Binding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Binding")
    }
}

/// The secret of a connector's most recent connection. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastBinding(Arc<Mutex<Option<Binding>>>);

impl LastBinding {
    pub(super) fn set(&self, binding: Binding) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(binding);
    }

    /// Returns `None` until the first connection is made.
    pub(crate) fn get(&self) -> Option<Binding> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
