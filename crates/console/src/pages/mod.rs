//! The content and the actions of each page. No page shows a message, an attachment or an attribute's value.

pub(super) mod brake;
pub(super) mod breach;
pub(super) mod breaches;
pub(super) mod case;
pub(super) mod cases;
pub(super) mod cluster;
pub(super) mod erasure;
pub(super) mod erasures;
pub(super) mod events;
pub(super) mod holds;
pub(super) mod overview;
pub(super) mod people;
pub(super) mod person;
mod readers;
pub(super) mod record;
pub(super) mod undo;
mod urgent;
pub(super) mod verifier;
