//! Uses every public item that `eunoe-client`, `eunoe-evidence` and `eunoe-proto` had in the release that
//! `compat/RELEASE` names. If this crate does not compile, a change breaks users: restore the item or add an
//! alias.
#![allow(warnings, clippy::all, reason = "generated code that never runs")]

include!("gen/client.rs");
include!("gen/evidence.rs");
include!("gen/proto.rs");
// Some names of this release are now hidden aliases, which rustdoc does not list.
include!("gen/0.1.0/client.rs");
include!("gen/0.1.0/evidence.rs");
