//! The content of each page. No page asks the cluster for a message, an attachment or an attribute.

pub(super) mod breaches;
pub(super) mod cases;
pub(super) mod cluster;
pub(super) mod erasure;
pub(super) mod erasures;
pub(super) mod holds;
pub(super) mod overview;
pub(super) mod record;
pub(super) mod verifier;
