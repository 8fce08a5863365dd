//! TLS 1.3 for clients and peers: who may connect, and with which identity.
//!
//! TLS between nodes is mutual. Clients also present a certificate, except on listeners that accept tokens,
//! where a client may omit it and stays anonymous until a request carries a token. The handshake fails for a
//! certificate that is from an untrusted authority, expired or of another realm, does not have exactly one
//! URI, or has a role or tenant that its authority may not certify.
//!
//! It also fails for a node certificate that is valid for longer than
//! `tls.certificate_days_max` allows. The alert is `access_denied` where rustls has no more specific one.
//! Sessions are not resumed, so every connection presents its certificate.
//!
//! Certificates, keys and the authority are reloaded when their files change. Handshakes use the new ones
//! immediately, and a connection is closed once its certificate expires or stops chaining to a trusted
//! authority. A revoked key fails the handshake, and its open connections are closed.

mod addresses;
mod authorities;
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
mod pem_file;
mod refusal;
mod trust;
mod validity;
mod verifier;

pub use binding::Binding;
pub(crate) use binding::LastBinding;
pub use candidate::{CERTIFICATE_BYTES_MAX, read_candidate};
pub(crate) use collector::CollectorConnector;
pub use connection::{Authenticated, TlsConnection};
pub use connector::ConnectError;
pub(crate) use connector::PeerConnector;
pub use identity::{ClientConnection, ClientIdentity, TenantScope, spki_sha256};
pub use incoming::{Acceptor, ConnectionIdentity, HandshakeLimits, Incoming};
pub use material::{TlsError, TlsMaterial};
pub(crate) use pem_file::other_authorities;
pub use pem_file::{PemFileError, check_other_authorities};
