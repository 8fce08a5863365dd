//! Finds free local ports. They are below the ephemeral port range, so that a restarted cluster finds its
//! ports still free.

use std::net::{Ipv4Addr, TcpListener};

use eunoe_cli_common::encoding::random;
use eunoe_cli_common::failure::Failure;

const FIRST: u16 = 10_000;
const LAST: u16 = 29_999;

/// Returns `count` distinct `127.0.0.1:port` addresses that are not in use.
pub(super) fn free_addresses(count: usize) -> Result<Vec<String>, Failure> {
    let range = LAST - FIRST + 1;
    let mut port = FIRST + u16::from_be_bytes(random()?) % range;
    // Keep the listeners open until all ports are found, so that no port is returned twice.
    let mut held = Vec::new();
    for _ in 0..range {
        if held.len() == count {
            break;
        }
        if let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            held.push((port, listener));
        }
        port = if port == LAST { FIRST } else { port + 1 };
    }
    if held.len() < count {
        return Err(Failure::local(format!(
            "cannot find {count} free ports on this machine"
        )));
    }
    Ok(held.iter().map(|(port, _)| format!("127.0.0.1:{port}")).collect())
}

/// Returns the same ports on `host`, if one is given.
pub(super) fn with_host(host: Option<Ipv4Addr>, addresses: &[String]) -> Vec<String> {
    let host = host.unwrap_or(Ipv4Addr::LOCALHOST).to_string();
    let here = Ipv4Addr::LOCALHOST.to_string();
    let moved = addresses.iter().map(|address| address.replace(&here, &host));
    moved.collect()
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn addresses_differ_and_can_be_listened_on() {
        let addresses = free_addresses(9).unwrap();
        assert_eq!(addresses.iter().collect::<HashSet<_>>().len(), 9);
        for address in &addresses {
            let port: u16 = address.rsplit(':').next().unwrap().parse().unwrap();
            assert!((FIRST..=LAST).contains(&port));
        }
        let _taken = TcpListener::bind(&addresses[0]).unwrap();
        assert!(!free_addresses(9).unwrap().contains(&addresses[0]));
    }
}
