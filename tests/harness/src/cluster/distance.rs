//! Puts machines into different cities. A minimal kernel cannot delay packets, so a proxy on each machine takes
//! the node's peer address and delays its connections. Faults of the machine's port still apply.

use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::time::Duration;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::links::until_configured;
use super::machines::namespace;
use crate::delay::DelayedPort;

/// A shell command that prints a node's configuration with its peer listener moved to loopback.
pub(super) const EDIT: &str = "sed '/^\\[listen\\]/,/^$/s/^peer = \"[0-9.]*:/peer = \"127.0.0.1:/'";

/// The distance between any two nodes of a cluster.
pub(super) struct Distance {
    /// The delay of each direction.
    pub(super) delay: Duration,
    /// The directory of `eunoe dev`.
    pub(super) dir: PathBuf,
}

impl Distance {
    /// Starts the proxy of a node's machine. It ends with this process, as the machines do.
    pub(super) fn start_proxy(&self, node: u64) {
        let machine = File::open(format!("/run/netns/{}", namespace(node))).expect("the machine exists");
        let dir = self.dir.clone();
        let delay = self.delay;
        let serve = async move {
            let address = until_configured(&dir, node).await;
            let port = DelayedPort::start_at(address, (Ipv4Addr::LOCALHOST, address.port()).into()).await;
            let port = port.expect("the node has left its peer address free");
            port.set_delay(delay);
            std::future::pending::<()>().await;
        };
        // A socket belongs to the network namespace of the thread that creates it.
        std::thread::spawn(move || {
            move_into_link_name_space(machine.as_fd(), Some(LinkNameSpaceType::Network))
                .expect("enter the machine");
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("start a runtime").block_on(serve);
        });
    }
}
