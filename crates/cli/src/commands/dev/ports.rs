//! Finds free local ports. They are below the ephemeral port range, so that a restarted cluster finds its
//! ports still free.

use std::net::{Ipv4Addr, TcpListener};

use eunoe_cli_common::encoding::random;
use eunoe_cli_common::failure::Failure;

/// The variable that narrows the range, so that clusters on one machine cannot take each other's ports.
const VARIABLE: &str = "EUNOE_DEV_PORTS";
const DEFAULT: &str = "10000-29999";

fn parse_range(text: &str) -> Result<(u16, u16), Failure> {
    let range = text
        .split_once('-')
        .and_then(|(first, last)| first.parse().ok().zip(last.parse().ok()));
    let range = range.filter(|(first, last)| (1..=*last).contains(first));
    range.ok_or_else(|| Failure::usage(format!("{VARIABLE} must be a range of ports, such as {DEFAULT}")))
}

/// Returns `count` distinct `127.0.0.1:port` addresses that are not in use.
pub(super) fn free_addresses(count: usize) -> Result<Vec<String>, Failure> {
    let given = std::env::var_os(VARIABLE).unwrap_or_else(|| DEFAULT.into());
    let (first, last) = parse_range(&given.to_string_lossy())?;
    let range = last - first + 1;
    let mut port = first + u16::from_be_bytes(random()?) % range;
    // Keep the listeners open until all ports are found, so that no port is returned twice.
    let mut held = Vec::new();
    for _ in 0..range {
        if held.len() == count {
            break;
        }
        if let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            held.push((port, listener));
        }
        port = if port == last { first } else { port + 1 };
    }
    if held.len() < count {
        return Err(Failure::local(format!(
            "cannot find {count} free ports from {first} to {last}"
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
    fn a_range_has_at_least_one_port() {
        assert_eq!(parse_range("1-65535").unwrap(), (1, 65_535));
        assert_eq!(parse_range("7-7").unwrap(), (7, 7));
        for text in ["", "7", "0-9", "9-7", "1-65536", "a-b"] {
            assert_eq!(parse_range(text).unwrap_err().exit_code(), 2, "{text}");
        }
    }

    #[test]
    fn addresses_differ_and_can_be_listened_on() {
        let addresses = free_addresses(9).unwrap();
        assert_eq!(addresses.iter().collect::<HashSet<_>>().len(), 9);
        for address in &addresses {
            let port: u16 = address.rsplit(':').next().unwrap().parse().unwrap();
            assert!((10_000..30_000).contains(&port));
        }
        let _taken = TcpListener::bind(&addresses[0]).unwrap();
        assert!(!free_addresses(9).unwrap().contains(&addresses[0]));
    }
}
