//! A node's address and site, as given on the command line.

use std::net::{IpAddr, SocketAddr};

use eunoe_cli_common::failure::Failure;
use eunoe_views::page::country::{is_in_eea, listed_countries};

const PORT_DEFAULT: u16 = 7400;
/// Maximum length of a place or facility name, in bytes.
const SEGMENT_BYTES_MAX: usize = 28;

/// Where a node runs.
#[derive(Clone)]
pub(crate) struct Location {
    /// The client, peer and admin addresses.
    pub(super) addresses: [String; 3],
    pub(super) site: String,
}

impl Location {
    /// Parses `ADDRESS[:PORT]=SITE`.
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        let (address, site) = text
            .split_once('=')
            .ok_or("expected ADDRESS=SITE, as in 10.0.0.1=de/fra/fra1")?;
        let client = match address.parse::<IpAddr>() {
            Ok(ip) => SocketAddr::new(ip, PORT_DEFAULT),
            Err(_) => address
                .parse::<SocketAddr>()
                .map_err(|_| "expected an IP address and an optional port, not a host name")?,
        };
        if client.ip().is_unspecified() || client.ip().is_multicast() {
            return Err("expected the address at which the other nodes reach this one");
        }
        if !(1..=u16::MAX - 2).contains(&client.port()) {
            return Err("the port must be from 1 to 65533, because the node also uses the next two");
        }
        check_spelling(site)?;
        let addresses =
            [0, 1, 2].map(|offset| SocketAddr::new(client.ip(), client.port() + offset).to_string());
        Ok(Self {
            addresses,
            site: site.to_owned(),
        })
    }

    /// Refuses a country that the policy excludes. Adequacy decisions, dates and cloud region names are left
    /// to the node, which has the registers.
    pub(super) fn check_country(&self, policy: &str) -> Result<(), Failure> {
        let country = self.site.split('/').next().unwrap_or_default();
        let is_excluded = match policy {
            "EU27" => !is_in_eea(country) || matches!(country, "is" | "li" | "no"),
            "EEA" => !is_in_eea(country),
            _ => listed_countries(policy).is_some_and(|listed| !listed.iter().any(|it| it == country)),
        };
        if is_excluded {
            let site = &self.site;
            return Err(Failure::usage(format!(
                "site {site} is not allowed by placement policy {policy}"
            )));
        }
        Ok(())
    }
}

fn check_spelling(site: &str) -> Result<(), &'static str> {
    let parts: Vec<&str> = site.split('/').collect();
    let &[country, place, facility] = parts.as_slice() else {
        return Err("a site is <country>/<place>/<facility>, as in de/fra/fra1");
    };
    // A node accepts no alias of a country code in a certificate.
    let is_code = country.len() == 2 && country.bytes().all(|byte| byte.is_ascii_lowercase());
    if !is_code || matches!(country, "el" | "uk") {
        return Err("a site starts with an ISO 3166-1 country code in lower case, such as de or gr");
    }
    let is_name = |part: &str| {
        (1..=SEGMENT_BYTES_MAX).contains(&part.len())
            && part
                .bytes()
                .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
            && part.trim_matches('-') == part
    };
    if !is_name(place) || !is_name(facility) {
        return Err("a place and a facility have 1 to 28 characters from a-z, 0-9 and inner hyphens");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gets_three_consecutive_ports() {
        let addresses = |text: &str| Location::parse(text).unwrap().addresses;
        assert_eq!(
            addresses("10.0.0.1=de/a/b"),
            ["10.0.0.1:7400", "10.0.0.1:7401", "10.0.0.1:7402"]
        );
        assert_eq!(addresses("[::1]:65533=de/a/b")[2], "[::1]:65535");
    }

    #[test]
    fn malformed_addresses_and_sites_are_refused() {
        for address in ["", "host", "0.0.0.0", "10.0.0.1:0", "10.0.0.1:65534"] {
            assert!(
                Location::parse(&format!("{address}=de/a/b")).is_err(),
                "{address}"
            );
        }
        for site in [
            "de/a",
            "de/a/b/node/2",
            "DE/a/b",
            "el/a/b",
            "de//b",
            "de/a/b-",
            "de/a/ü",
        ] {
            assert!(Location::parse(&format!("10.0.0.1={site}")).is_err(), "{site}");
        }
    }

    #[test]
    fn the_policy_limits_the_country() {
        for (country, expected) in [
            ("gr", [true, true, true]),
            ("fr", [true, true, false]),
            ("no", [false, true, false]),
            ("ch", [false, false, false]),
        ] {
            let location = Location::parse(&format!("10.0.0.1={country}/a/b")).unwrap();
            let allowed =
                ["EU27", "EEA", "ONLY(DE, GR)"].map(|policy| location.check_country(policy).is_ok());
            assert_eq!(allowed, expected, "{country}");
        }
    }
}
