//! Decides which requests the console answers.
//!
//! The access key is in the path and not in a cookie, because a browser sends a cookie to every port of a
//! host, including those of other users' programs.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use axum::http::header::{HOST, ORIGIN};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{Method, StatusCode};
use sha2::{Digest as _, Sha256};
use url::Url;

/// Why a request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    Host,
    OtherSite,
    Key,
    Method,
    Form,
}

impl Refusal {
    /// Returns the status and the text of the response.
    pub(super) fn response(self) -> (StatusCode, &'static str) {
        let text = match self {
            Self::Host => "The console does not answer under this host name. See --allow-host.\n",
            Self::OtherSite => {
                "The console refuses requests that another site started. Paste its address into the \
                 address bar.\n"
            }
            Self::Key => {
                "The access key is missing or wrong. Open the address that `eunoe console` printed; it \
                 changes with each start.\n"
            }
            Self::Form => {
                "This form is not from the current console. Go back, reload the page and try again.\n"
            }
            Self::Method => {
                return (
                    StatusCode::METHOD_NOT_ALLOWED,
                    "This address does not take this kind of request.\n",
                );
            }
        };
        (StatusCode::FORBIDDEN, text)
    }
}

/// For whom an address is. Each path is empty or starts with a slash.
pub(super) enum Area<'a> {
    Staff(&'a str),
    /// The token of a privacy link, and the path after it.
    Privacy(&'a str, &'a str),
}

/// The console's host names and its access key.
pub(super) struct Gate {
    /// The scheme, host and port at which browsers reach the console.
    pub(super) origin: String,
    hosts: Vec<String>,
    /// `None` if users sign in instead.
    key: Option<String>,
}

impl Gate {
    /// Admits the address itself, `localhost` if that reaches it, and the further `hosts`.
    pub(super) fn new(mut address: SocketAddr, mut hosts: Vec<String>, key: String) -> Self {
        if address.ip().is_unspecified() {
            address.set_ip(match address {
                SocketAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
                SocketAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
            });
        }
        hosts.push(address.to_string());
        if address.ip().is_loopback() {
            hosts.push(format!("localhost:{}", address.port()));
        }
        Self {
            origin: format!("http://{address}"),
            hosts,
            key: Some(key),
        }
    }

    /// Also admits the host of a public address, and uses that address in links.
    pub(super) fn at(mut self, origin: Option<String>) -> Self {
        self.hosts.extend(
            origin
                .iter()
                .filter_map(|origin| Some(origin.split_once("://")?.1.to_owned())),
        );
        Self {
            origin: origin.unwrap_or(self.origin),
            ..self
        }
    }

    /// Admits staff without a key, because they sign in.
    pub(super) fn remove_key(&mut self) {
        self.key = None;
    }

    /// Returns the address of the first page.
    pub(super) fn url(&self) -> String {
        format!(
            "{}/{}",
            self.origin,
            self.key.as_ref().map(|key| format!("{key}/")).unwrap_or_default()
        )
    }

    /// Returns what a request asks for.
    pub(super) fn admit<'a>(&self, request: &'a Parts) -> Result<Area<'a>, Refusal> {
        let values = |name: &str| {
            let values = request.headers.get_all(name).into_iter();
            Vec::from_iter(values.map(|value| value.to_str().unwrap_or_default()))
        };
        // A foreign name that resolves to this address would make the console part of that site.
        let host = match values(HOST.as_str())[..] {
            [host] if self.hosts.iter().any(|own| is_same_host(own, host)) => host,
            _ => return Err(Refusal::Host),
        };
        let is_own_origin = |origin: &&str| {
            let name = origin.strip_prefix("http://").or(origin.strip_prefix("https://"));
            name.is_some_and(|name| is_same_host(name, host))
        };
        // `same-site` includes the other ports of this host.
        let is_own_fetch = |site: &&str| matches!(*site, "none" | "same-origin");
        let is_own = values(ORIGIN.as_str()).iter().all(is_own_origin)
            && values("sec-fetch-site").iter().all(is_own_fetch);
        let is_followed_link = request.method == Method::GET && values("sec-fetch-dest") == ["document"];
        if ![Method::GET, Method::HEAD, Method::POST].contains(&request.method) {
            return Err(Refusal::Method);
        }
        let (first, rest) = split(request.uri.path());
        match first {
            // A person follows their link from an e-mail or from the chat.
            "privacy" if is_own || is_followed_link => Ok(Area::Privacy(split(rest).0, split(rest).1)),
            // The provider redirects here. No page changes anything when it is only opened.
            _ if self.key.is_none() && (is_own || is_followed_link) => Ok(Area::Staff(request.uri.path())),
            _ if !is_own => Err(Refusal::OtherSite),
            // Comparing digests reveals nothing about the key through timing.
            key if self.key.as_ref().map(Sha256::digest) == Some(Sha256::digest(key)) => {
                Ok(Area::Staff(rest))
            }
            _ => Err(Refusal::Key),
        }
    }
}

/// Splits a path after its first segment.
fn split(path: &str) -> (&str, &str) {
    let path = path.strip_prefix('/').unwrap_or_default();
    path.split_at(path.find('/').unwrap_or(path.len()))
}

/// Parses the value of `--public-url`.
pub(super) fn origin(text: &str) -> Result<String, String> {
    let is_origin = |url: &Url| {
        ["http", "https"].contains(&url.scheme())
            && url.as_str() == format!("{}/", url.origin().ascii_serialization())
    };
    let url = Url::parse(text).ok().filter(is_origin);
    url.map(|url| url.origin().ascii_serialization())
        .ok_or_else(|| "expected an address without a path, such as https://privacy.example.eu".to_owned())
}

/// Browsers omit the default port.
fn is_same_host(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|host| {
        host.strip_suffix(":80")
            .or(host.strip_suffix(":443"))
            .unwrap_or(host)
    });
    one.eq_ignore_ascii_case(other)
}

/// Parses the value of `--allow-host`.
pub(super) fn host(text: &str) -> Result<String, String> {
    match text.parse::<Authority>() {
        Ok(_) if !text.contains(['@', '*']) => Ok(text.to_owned()),
        Ok(_) | Err(_) => {
            Err("expected a host name with an optional port, such as localhost:8080".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::http::Request;

    use super::*;

    const OWN: (&str, &str) = ("host", "127.0.0.1:7490");

    fn admit(method: &str, path: &str, headers: &[(&str, &str)]) -> Result<String, Refusal> {
        let address = "127.0.0.1:7490".parse().unwrap();
        let gate = Gate::new(address, vec!["console.example".to_owned()], "key".to_owned());
        let mut request = Request::builder().method(method).uri(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let (parts, ()) = request.body(()).unwrap().into_parts();
        gate.admit(&parts).map(|area| match area {
            Area::Staff(path) => path.to_owned(),
            Area::Privacy(token, path) => format!("{path} of {token}"),
        })
    }

    #[test]
    fn only_the_consoles_own_names_are_admitted() {
        for host in ["127.0.0.1:7490", "LOCALHOST:7490", "console.example"] {
            assert_eq!(admit("GET", "/key/cases", &[("host", host)]).unwrap(), "/cases");
        }
        for host in ["other.example:7490", "127.0.0.1:7491", "127.0.0.1", ""] {
            assert_eq!(admit("GET", "/key/", &[("host", host)]), Err(Refusal::Host));
        }
        assert_eq!(admit("GET", "/key/", &[]), Err(Refusal::Host));
        assert_eq!(admit("GET", "/key/", &[OWN, OWN]), Err(Refusal::Host));
    }

    #[test]
    fn a_request_of_another_site_is_refused_even_with_the_key() {
        for header in [
            ("origin", "http://127.0.0.1:7491"),
            ("origin", "null"),
            ("sec-fetch-site", "same-site"),
            ("sec-fetch-site", "cross-site"),
        ] {
            assert_eq!(admit("GET", "/key/", &[OWN, header]), Err(Refusal::OtherSite));
        }
        assert!(admit("GET", "/key/", &[OWN, ("origin", "http://127.0.0.1:7490")]).is_ok());
    }

    #[test]
    fn a_request_needs_the_whole_key_and_a_method_of_a_form() {
        for path in ["/", "/cases", "/ke/", "/keys/", "//key/", "/?key"] {
            assert_eq!(admit("GET", path, &[OWN]), Err(Refusal::Key), "{path}");
        }
        assert_eq!(admit("PUT", "/key/", &[OWN]), Err(Refusal::Method));
    }

    #[test]
    fn listening_on_every_address_prints_loopback() {
        let gate = Gate::new("[::]:80".parse().unwrap(), Vec::new(), "key".to_owned());
        assert_eq!(gate.url(), "http://[::1]:80/key/");
        assert!(host("localhost:8080").is_ok() && host("http://a/").is_err() && host("*").is_err());
    }

    #[test]
    fn another_site_may_link_to_a_privacy_page_and_nothing_else() {
        let link = ("sec-fetch-dest", "document");
        let image = ("sec-fetch-dest", "image");
        let other = ("sec-fetch-site", "cross-site");
        assert_eq!(
            admit("GET", "/privacy/t/erase", &[OWN, other, link]).unwrap(),
            "/erase of t"
        );
        for (method, path, kind) in [
            ("POST", "/privacy/t/erase", link),
            ("GET", "/privacy/t/", image),
            ("GET", "/key/", link),
        ] {
            assert_eq!(admit(method, path, &[OWN, other, kind]), Err(Refusal::OtherSite));
        }
        assert_eq!(
            origin("HTTPS://Privacy.example:443/").unwrap(),
            "https://privacy.example"
        );
        assert!(
            ["https://a/b", "https://a?b", "https://u@a", "ftp://a", "a"]
                .iter()
                .all(|it| origin(it).is_err())
        );
    }
}
