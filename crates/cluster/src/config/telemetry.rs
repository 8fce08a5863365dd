//! `[telemetry]`: export of spans and metrics.

use std::net::IpAddr;
use std::time::Duration;

use eunoe_core::placement::Site;
use serde::Deserialize;

use super::{ConfigError, require};

const FIELD_ENDPOINT: &str = "telemetry.otlp_endpoint";
const FIELD_SITE: &str = "telemetry.otlp_site";
const PORT: u16 = 4_317;
const HOST_BYTES_MAX: usize = 253;

/// The telemetry that the node exports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TelemetryConfig {
    /// The collector. If `None`, nothing is exported.
    pub otlp: Option<Collector>,
    /// Sampled traces per million that start at this node. A trace started by the caller follows the caller's
    /// sampling decision.
    pub trace_sample_millionths: u32,
    /// How often metrics are sent.
    pub metrics_interval: Duration,
}

/// An OTLP/gRPC collector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collector {
    /// A host name or address, without brackets.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// Whether to use TLS. Without it, the host must be this machine.
    pub tls: bool,
    /// Where it is located, if it is not on this machine.
    pub site: Option<Site>,
}

impl Collector {
    /// Returns the host in URI syntax.
    pub fn host_in_uri(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]", self.host)
        } else {
            self.host.clone()
        }
    }

    fn is_local(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// Adds the site, which is required for a remote collector.
    fn with_site(self, site: Option<&str>) -> Result<Self, ConfigError> {
        let site = site.map(|site| super::file::site(site, FIELD_SITE)).transpose()?;
        require(
            site.is_some() || self.is_local(),
            FIELD_SITE,
            "is needed for a collector that is not on this machine",
        )?;
        Ok(Self { site, ..self })
    }

    fn parse(text: &str) -> Result<Self, ConfigError> {
        let wrong = || ConfigError::field(FIELD_ENDPOINT, "must be https://host:port or http://host:port");
        let (tls, authority) = match text.split_once("://") {
            Some(("https", authority)) => (true, authority),
            Some(("http", authority)) => (false, authority),
            Some(_) | None => return Err(wrong()),
        };
        let authority = authority.trim_end_matches('/');
        let (host, port) = match authority.strip_prefix('[') {
            Some(rest) => {
                let (host, port) = rest.split_once(']').ok_or_else(wrong)?;
                host.parse::<std::net::Ipv6Addr>().map_err(|_| wrong())?;
                (host, port.strip_prefix(':').or(port.is_empty().then_some("")))
            }
            None => match authority.split_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (authority, Some("")),
            },
        };
        let port = match port.ok_or_else(wrong)? {
            "" if !authority.ends_with(':') => PORT,
            digits => digits.parse().ok().filter(|port| *port != 0).ok_or_else(wrong)?,
        };
        let is_host = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b':');
        if !(1..=HOST_BYTES_MAX).contains(&host.len()) || !host.bytes().all(is_host) {
            return Err(wrong());
        }
        let collector = Self {
            host: host.to_owned(),
            port,
            tls,
            site: None,
        };
        require(
            tls || collector.is_local(),
            FIELD_ENDPOINT,
            "must be https unless it is on this machine",
        )?;
        Ok(collector)
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct TelemetryFile {
    /// The OTLP/gRPC collector, as `https://host:port`, or `http://host:port` on this machine. The port
    /// defaults to 4317. Without an endpoint, nothing is exported.
    otlp_endpoint: Option<String>,
    /// The collector's location. Required if the collector is not on this machine.
    otlp_site: Option<String>,
    /// The fraction of traces started by this node that are sampled: 0 to 1. A trace that a caller started
    /// follows the caller's decision.
    trace_sample_ratio: Option<f64>,
    /// Seconds between exports of metrics: 1 to 3,600.
    metrics_interval_s: Option<u64>,
}

impl TelemetryFile {
    pub(super) fn read(self) -> Result<TelemetryConfig, ConfigError> {
        let ratio = self.trace_sample_ratio.unwrap_or(0.01);
        require(
            (0.0..=1.0).contains(&ratio),
            "telemetry.trace_sample_ratio",
            "must be 0 to 1",
        )?;
        let interval = self.metrics_interval_s.unwrap_or(60);
        require(
            (1..=3_600).contains(&interval),
            "telemetry.metrics_interval_s",
            "must be 1 to 3600",
        )?;
        let collector = self.otlp_endpoint.as_deref().map(Collector::parse).transpose()?;
        require(
            collector.is_some() || self.otlp_site.is_none(),
            FIELD_SITE,
            "requires otlp_endpoint",
        )?;
        let collector = collector.map(|collector| collector.with_site(self.otlp_site.as_deref()));
        Ok(TelemetryConfig {
            otlp: collector.transpose()?,
            trace_sample_millionths: (ratio * 1e6).round() as u32,
            metrics_interval: Duration::from_secs(interval),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_a_host_and_a_port() {
        let of = |text: &str| {
            let collector = Collector::parse(text).ok()?;
            Some((collector.host, collector.port, collector.tls))
        };
        assert_eq!(of("http://127.0.0.1:1"), Some(("127.0.0.1".into(), 1, false)));
        assert_eq!(of("http://[::1]:65535/"), Some(("::1".into(), 65_535, false)));
        assert_eq!(of("http://localhost"), Some(("localhost".into(), 4_317, false)));
        assert_eq!(
            of("https://otel.example.eu"),
            Some(("otel.example.eu".into(), 4_317, true))
        );
        for text in [
            "",
            "127.0.0.1:4317",
            "ftp://localhost",
            "http://",
            "http://:4317",
            "http://localhost:",
            "http://localhost:0",
            "http://localhost:65536",
            "http://localhost/path",
            "https://a@b:1",
            "https://a?b",
            "https://[::1",
            "https://[a]:1",
            "https://[::1]x",
            "http://10.0.0.1:4317",
            "http://otel.example.eu",
            "http://localhost.example.eu",
        ] {
            assert_eq!(of(text), None, "{text}");
        }
    }

    #[test]
    fn a_remote_collector_requires_a_site() {
        let read = |text: &str| {
            let file: TelemetryFile = toml::from_str(text).expect("a table");
            let collector = file.read().map_err(|error| error.to_string())?.otlp;
            Ok::<_, String>(collector.and_then(|collector| collector.site))
        };
        let [local, remote] = ["http://localhost:4317", "https://otel.example.eu"]
            .map(|endpoint| format!("otlp_endpoint = \"{endpoint}\"\n"));
        let site = "otlp_site = \"fr/par/par1\"";
        let paris = Site::parse("fr/par/par1").ok();
        assert_eq!(read(&local), Ok(None));
        assert_eq!(read(&format!("{remote}{site}")), Ok(paris));
        let needed = "telemetry.otlp_site is needed for a collector that is not on this machine";
        assert_eq!(read(&remote), Err(needed.to_owned()));
        let no_endpoint = "telemetry.otlp_site requires otlp_endpoint";
        assert_eq!(read(site), Err(no_endpoint.to_owned()));
    }
}
