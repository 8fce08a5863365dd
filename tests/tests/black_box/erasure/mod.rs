//! The guarantees of FENCED, REKEYED and DESTROYED, checked on every node.

pub(crate) mod absent;
mod brake;
mod bulk;
mod cancel;
mod fences;
mod imports;
mod isolated_copy;
mod members;
mod owners;
mod races;
mod references;
mod replay;
mod shares;
mod shell;
mod states;

use eunoe_tests::cluster::{Cluster, Setup};

pub(crate) use crate::common::erasure::*;
pub(crate) use shares::until_shared_among;

/// Starts three nodes.
pub(crate) async fn start(arguments: &'static [&'static str]) -> Cluster {
    Cluster::start_with(Setup {
        arguments,
        ..Setup::default()
    })
    .await
}
