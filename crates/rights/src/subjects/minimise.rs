//! Reduces a visitor's attributes before they are encrypted (GDPR Art. 5(1)(c)).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use eunoe_core::placement::Country;
use url::Url;

/// Words in a user agent and the family that each implies. Browsers name their ancestors too, so order
/// matters.
const FAMILIES: [(&str, &str); 14] = [
    ("bot", "Bot"),
    ("edg", "Edge"),
    ("opr/", "Opera"),
    ("opera", "Opera"),
    ("samsung", "Samsung Internet"),
    ("firefox", "Firefox"),
    ("fxios", "Firefox"),
    ("chrome", "Chrome"),
    ("chromium", "Chrome"),
    ("crios", "Chrome"),
    ("safari", "Safari"),
    ("trident", "Internet Explorer"),
    ("msie", "Internet Explorer"),
    ("internet explorer", "Internet Explorer"),
];
/// Device classes, which are coarse already.
const DEVICE_CLASSES: [&str; 4] = ["desktop", "mobile", "phone", "tablet"];

/// Splits a name such as `client_ip`, `page.url` or `userAgent` into lower-case words.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lower_case = false;
    for c in name.chars() {
        if c.is_uppercase() && follows_lower_case {
            spaced.push(' ');
        }
        follows_lower_case = c.is_lowercase();
        spaced.extend(c.to_lowercase());
    }
    spaced
        .split(|c: char| !c.is_alphanumeric())
        .map(str::to_owned)
        .collect()
}

/// Whether an attribute's name marks it as text from a form.
pub(super) fn is_form_text(name: &str) -> bool {
    words(name)
        .iter()
        .any(|word| ["form", "draft", "unsent"].contains(&word.as_str()))
}

/// Returns what is stored of a value, or the rule that it breaks.
pub(super) fn minimise(name: &str, value: &str) -> Result<String, &'static str> {
    let words = words(name);
    let trimmed = value.trim();
    let has = |wanted: &[&str]| words.iter().any(|word| wanted.contains(&word.as_str()));
    if has(&["location", "country", "geo", "geolocation"]) {
        country(trimmed).ok_or("must contain a country code, such as DE; coordinates are not stored")
    } else if has(&["ip", "ipv4", "ipv6"]) {
        network(trimmed).ok_or("must be one IP address")
    } else if has(&["url", "page", "referrer", "referer"]) {
        Ok(address(trimmed)
            .unwrap_or_else(|| trimmed.split(['?', '#']).next().unwrap_or_default().to_owned()))
    } else if has(&["useragent", "ua", "browser", "device"]) || (has(&["user"]) && has(&["agent"])) {
        Ok(family(trimmed))
    } else {
        Ok(network(trimmed)
            .or_else(|| address(trimmed))
            .unwrap_or_else(|| value.to_owned()))
    }
}

/// Returns the /24 or /48 network of an address, which may have a port, a zone or a prefix length.
fn network(value: &str) -> Option<String> {
    let bare = value.split(['/', '%']).next()?.trim_start_matches('[');
    let with_port = value.parse::<SocketAddr>().map(|socket| socket.ip());
    let address = with_port
        .or_else(|_| bare.trim_end_matches(']').parse::<IpAddr>())
        .ok()?;
    Some(match address.to_canonical() {
        IpAddr::V4(v4) => format!("{}/24", Ipv4Addr::from_bits(v4.to_bits() & (u32::MAX << 8))),
        IpAddr::V6(v6) => format!("{}/48", Ipv6Addr::from_bits(v6.to_bits() & (u128::MAX << 80))),
    })
}

/// Returns a web address without credentials, query and fragment.
fn address(value: &str) -> Option<String> {
    let mut url = Url::parse(value)
        .ok()
        .filter(|url| url.has_host() && !value.contains(char::is_whitespace))?;
    url.set_query(None);
    url.set_fragment(None);
    // These fail only for an address that cannot have credentials.
    let _removed = (url.set_username(""), url.set_password(None));
    Some(url.into())
}

/// Returns the country of a value such as `DE`, `DE-BE` or `Berlin, DE`.
fn country(value: &str) -> Option<String> {
    let parts: Vec<&str> = value.split([',', '/']).map(str::trim).collect();
    let code = |part: &&str| Country::from_lower_case(&part.split('-').next()?.to_ascii_lowercase());
    let found = parts
        .last()
        .and_then(code)
        .or_else(|| parts.first().and_then(code));
    found.map(|country| country.code().to_owned())
}

fn family(user_agent: &str) -> String {
    let lower = user_agent.to_ascii_lowercase();
    if DEVICE_CLASSES.contains(&lower.as_str()) {
        return lower;
    }
    let known = FAMILIES.iter().find(|(word, _)| lower.contains(word));
    known.map_or("Other", |(_, family)| family).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_reduced_by_name_or_by_form() {
        let edge = "Mozilla/5.0 (Windows NT 10.0) AppleWebKit/537.36 Chrome/120.0 Safari/537.36 Edg/120.0";
        for (name, value, stored) in [
            ("ip", "203.0.113.77", "203.0.113.0/24"),
            ("ip", "203.0.113.0/24", "203.0.113.0/24"),
            ("clientIp", " 203.0.113.77:4431", "203.0.113.0/24"),
            ("ip_address", "::ffff:203.0.113.77", "203.0.113.0/24"),
            ("ip", "[2001:db8:12:34::7]:443", "2001:db8:12::/48"),
            ("ip", "fe80::1%eth0", "fe80::/48"),
            ("remote", "203.0.113.77", "203.0.113.0/24"),
            ("location", "Amselweg 1, Berlin, de", "DE"),
            ("country", "FR-IDF", "FR"),
            ("user_agent", edge, "Edge"),
            ("device", "Pixel 8, serial 4471", "Other"),
            (
                "url",
                "https://anna:pw@shop.example/cart?mail=a@b#c",
                "https://shop.example/cart",
            ),
            ("page", "/cart?mail=a@b", "/cart"),
            ("origin", "https://shop.example/?q=1", "https://shop.example/"),
            ("email", "anna@example.org", "anna@example.org"),
            ("agent", "Why? Because.", "Why? Because."),
        ] {
            assert_eq!(minimise(name, value).as_deref(), Ok(stored), "{name}={value}");
        }
    }

    #[test]
    fn values_that_cannot_be_reduced_are_refused() {
        for (name, value) in [
            ("ip", "203.0.113.77, 198.51.100.1"),
            ("ip", "unknown"),
            ("location", "52.52, 13.40"),
        ] {
            assert!(minimise(name, value).is_err(), "{name}={value}");
        }
        assert!(is_form_text("form.message") && is_form_text("replyDraft") && !is_form_text("platform"));
    }
}
