//! `[web]`: the web origins that may call the client listener from a browser.

use serde::Deserialize;
use tonic::codegen::http::{HeaderValue, Uri};

use super::{Config, ConfigError, require};

const ORIGINS_MAX: usize = 64;

/// The origins that may call from a browser. There are none by default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WebConfig {
    /// The allowed origins, as browsers send them: `https://chat.example`, with a port if it is not the
    /// scheme's default.
    pub origins: Vec<HeaderValue>,
    /// Whether pages on this machine may call, also without TLS.
    pub localhost: bool,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct WebFile {
    /// The origins of the pages that may call, such as `https://chat.example`, at most 64. Requires
    /// an issuer in `identity`. If it is empty, the client listener accepts no gRPC-Web.
    #[serde(default)]
    origins: Vec<String>,
    /// Also allows every page on `http://localhost` and `http://127.0.0.1`, and takes their calls without TLS on
    /// the client port, from loopback addresses only. Requires `development` and an issuer.
    #[serde(default)]
    localhost: bool,
}

impl WebFile {
    pub(super) fn read(self) -> Result<WebConfig, ConfigError> {
        require(
            self.origins.len() <= ORIGINS_MAX,
            "web.origins",
            "must be at most 64",
        )?;
        let origins = self.origins.iter().enumerate().map(|(index, text)| {
            origin(text).ok_or_else(|| {
                let field = format!("web.origins[{index}]");
                ConfigError::field(
                    &field,
                    "must be an origin, such as https://chat.example or https://chat.example:8443",
                )
            })
        });
        let origins = origins.collect::<Result<_, _>>()?;
        Ok(WebConfig {
            origins,
            localhost: self.localhost,
        })
    }
}

impl WebConfig {
    /// Whether browsers are served at all.
    pub fn is_open(&self) -> bool {
        !self.origins.is_empty() || self.localhost
    }

    /// Whether a page with this origin may call.
    pub fn allows(&self, page: &HeaderValue) -> bool {
        let is_local = || {
            let uri = page
                .to_str()
                .ok()
                .filter(|text| origin(text).is_some())?
                .parse::<Uri>()
                .ok()?;
            Some(
                uri.scheme_str() == Some("http")
                    && matches!(uri.host()?, "localhost" | "127.0.0.1" | "[::1]"),
            )
        };
        self.origins.contains(page) || (self.localhost && is_local() == Some(true))
    }

    pub(super) fn check(&self, config: &Config) -> Result<(), ConfigError> {
        require(
            !self.localhost || (config.development && !config.issuers.is_empty()),
            "web.localhost",
            "requires development = true and identity.oidc or identity.issuers",
        )?;
        require(
            !self.is_open() || !config.issuers.is_empty(),
            "web.origins",
            "requires identity.oidc or identity.issuers: browser clients authenticate with a token",
        )
    }
}

/// Parses an origin in the form that browsers send: scheme, lower-case host, and a port only if it is not the
/// default. `*` is rejected, so every origin must be listed.
fn origin(text: &str) -> Option<HeaderValue> {
    let uri: Uri = text.parse().ok()?;
    let scheme = uri.scheme_str()?;
    let authority = uri.authority()?;
    let default_port = match scheme {
        "https" => 443,
        "http" => 80,
        _ => return None,
    };
    let is_plain = !authority.as_str().contains('@') && uri.port_u16() != Some(default_port);
    let canonical = format!("{scheme}://{}", authority.as_str().to_lowercase());
    (is_plain && canonical == text).then(|| HeaderValue::from_str(text).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn localhost_allows_only_pages_on_this_machine() {
        for (page, is_local) in [
            ("http://localhost:5173", true),
            ("http://127.0.0.1", true),
            ("http://localhost.example", false),
            ("http://localhost@example.eu", false),
            ("null", false),
        ] {
            let allows = |localhost| {
                WebConfig {
                    localhost,
                    ..WebConfig::default()
                }
                .allows(&HeaderValue::from_static(page))
            };
            assert_eq!((allows(true), allows(false)), (is_local, false), "{page}");
        }
    }
}
