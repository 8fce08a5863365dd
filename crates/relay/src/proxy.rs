//! Chooses the relay's proxy from the environment. No message quotes a variable, which may contain a password.

use eunoe_cli_common::output::{self, Output};
use ureq::http::Uri;
use ureq::{Proxy, ProxyProtocol};

/// In order of preference.
const VARIABLES: [&str; 6] = [
    "HTTPS_PROXY",
    "https_proxy",
    "ALL_PROXY",
    "all_proxy",
    "HTTP_PROXY",
    "http_proxy",
];

/// Returns the proxy for a webhook, and reports it on standard error.
pub(crate) fn from_environment(webhook: &Uri, format: Output) -> Option<Proxy> {
    // ureq applies NO_PROXY only to the proxy that it has chosen itself.
    if Proxy::try_from_env().is_some_and(|proxy| proxy.is_no_proxy(webhook)) {
        return None;
    }
    let (chosen, skipped) = choose(|name| std::env::var(name).ok());
    for name in skipped {
        output::warn(
            format,
            &format!("{name} is ignored, because it names no HTTP proxy; SOCKS is not supported"),
        );
    }
    let (name, proxy) = chosen?;
    output::note(&format!(
        "using the proxy {}:{} from {name}",
        proxy.host(),
        proxy.port()
    ));
    Some(proxy)
}

/// Returns the first usable variable with its proxy, and the unusable ones before it.
fn choose(read: impl Fn(&str) -> Option<String>) -> (Option<(&'static str, Proxy)>, Vec<&'static str>) {
    let mut skipped = Vec::new();
    for name in VARIABLES {
        match read(name)
            .filter(|value| !value.is_empty())
            .map(|value| Proxy::new(&value))
        {
            Some(Ok(proxy)) if matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https) => {
                return (Some((name, proxy)), skipped);
            }
            Some(_) => skipped.push(name),
            None => {}
        }
    }
    (None, skipped)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(variables: &[(&str, &str)]) -> (Option<u16>, Vec<&'static str>) {
        let (chosen, skipped) = choose(|name| {
            let found = variables.iter().find(|(each, _)| *each == name);
            found.map(|(_, value)| (*value).to_owned())
        });
        (chosen.map(|(_, proxy)| proxy.port()), skipped)
    }

    #[test]
    fn https_proxy_is_preferred_and_an_unusable_variable_is_reported() {
        let all = ("ALL_PROXY", "http://all:1");
        let socks = ("ALL_PROXY", "socks5://all:1");
        assert_eq!(chosen(&[all, ("https_proxy", "secure:2")]), (Some(2), vec![]));
        assert_eq!(chosen(&[all, ("HTTPS_PROXY", "")]), (Some(1), vec![]));
        assert_eq!(chosen(&[socks]), (None, vec!["ALL_PROXY"]));
        assert_eq!(
            chosen(&[socks, ("HTTP_PROXY", "http://plain:3")]),
            (Some(3), vec!["ALL_PROXY"])
        );
    }
}
