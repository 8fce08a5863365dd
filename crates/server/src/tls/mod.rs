//! TLS 1.3 for clients and peers: who may connect, and as whom.
//!
//! Between nodes it is mutual. A client shows a certificate as well, except where tokens are taken: there it may
//! leave it out and is nobody until a request brings a token. A certificate that is foreign, expired, of another
//! realm, without exactly one URI or with an unknown role ends the handshake (alert `access_denied` for what rustls
//! has no alert of its own for). So does a node's that lasts longer than `tls.certificate_days_max` allows. Sessions are
//! not resumed: every connection shows its certificate anew.
//!
//! Certificates, keys and the authority are read again when their files change. Handshakes use the new ones at once;
//! a connection whose certificate is no longer covered, or expired, is closed.

mod addresses;
mod binding;
mod candidate;
mod collector;
mod connection;
mod connector;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub mod identity;
mod incoming;
mod material;
mod validity;
mod verifier;

pub use binding::Binding;
pub(crate) use binding::LastBinding;
pub use candidate::{CERTIFICATE_BYTES_MAX, read_candidate};
pub(crate) use collector::CollectorConnector;
pub use connection::{Proved, TlsConnection};
pub use connector::ConnectError;
pub(crate) use connector::PeerConnector;
pub use identity::{ClientConnection, ClientIdentity, TenantScope, spki_sha256};
pub use incoming::{Acceptor, HandshakeLimits, Incoming, Proof};
pub use material::{TlsError, TlsMaterial};
