//! The actions of events that are no method's name.

/// A call without a valid credential.
pub(crate) const AUTHENTICATE: &str = "Authenticate";
/// A refused TLS handshake.
pub(super) const HANDSHAKE: &str = "Handshake";
/// A crash or damage that may have lost events.
pub(super) const GAP: &str = "Gap";
/// Counted calls of too many kinds.
pub(super) const VARIOUS: &str = "Various";
/// A source that a node trusts.
pub(super) const TRUST: &str = "Trust";

/// Whether an event can have this action, in any case. A filter for another one would look like "it never happened".
pub(super) fn exists(name: &str) -> bool {
    [AUTHENTICATE, HANDSHAKE, GAP, VARIOUS, TRUST]
        .into_iter()
        .chain(crate::grpc::method_names())
        .any(|known| known.eq_ignore_ascii_case(name))
}
