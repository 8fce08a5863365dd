//! Helpers of both the black-box tests and the scripted ones. Each test program compiles them for its own
//! `crate::Cluster`, so they use only what both clusters offer.
#![allow(dead_code, reason = "each test program uses only some of the helpers")]

pub(crate) mod caller;
pub(crate) mod certificates;
pub(crate) mod desk;
pub(crate) mod erasure;
pub(crate) mod markers;
pub(crate) mod rights;
pub(crate) mod scenario;
pub(crate) mod shop;
pub(crate) mod tenant;
pub(crate) mod threads;
