//! The connection to a collector: OTLP over gRPC, with TLS unless the collector is on this machine.

use std::time::Duration;

use eunoe_cluster::config::Collector;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_core::placement::Site;
use opentelemetry_otlp::{MetricExporter, SpanExporter, WithExportConfig as _, WithTonicConfig as _};
use tonic::service::Interceptor;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use super::TelemetryError;
use crate::tls::{CollectorConnector, TlsMaterial};

/// A batch is dropped if the collector takes longer than this.
pub(super) const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// A channel that connects on first use and reconnects after a failure.
pub(super) fn channel(collector: &Collector, material: &TlsMaterial) -> Result<Channel, TelemetryError> {
    let authority = format!("{}:{}", collector.host_in_uri(), collector.port);
    // The connector handles TLS. tonic uses the URI only to address the requests.
    let endpoint = Endpoint::from_shared(format!("http://{authority}"))
        .map_err(|error| TelemetryError::Exporter(error.to_string()))?
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(EXPORT_TIMEOUT)
        .buffer_size(16);
    if collector.tls {
        let connector = CollectorConnector::new(material, collector)?;
        Ok(endpoint.connect_with_connector_lazy(connector))
    } else {
        Ok(endpoint.connect_lazy())
    }
}

/// An interceptor that blocks exports while the placement policy forbids the collector's site. A collector
/// without a site is on this machine.
pub(super) fn placement_guard(
    site: Option<Site>,
    directory: PeerDirectory,
) -> impl Interceptor + Clone + Send + Sync + 'static {
    move |request: Request<()>| match site {
        Some(site) if !directory.allows(&site) => Err(Status::permission_denied(
            "the placement policy does not allow the collector's site",
        )),
        Some(_) | None => Ok(request),
    }
}

pub(super) fn spans(
    channel: Channel,
    placement_guard: impl Interceptor + Clone + Send + Sync + 'static,
) -> Result<SpanExporter, TelemetryError> {
    SpanExporter::builder()
        .with_tonic()
        .with_channel(channel)
        .with_interceptor(placement_guard)
        .with_timeout(EXPORT_TIMEOUT)
        .build()
        .map_err(|error| TelemetryError::Exporter(error.to_string()))
}

pub(super) fn metrics(
    channel: Channel,
    placement_guard: impl Interceptor + Clone + Send + Sync + 'static,
) -> Result<MetricExporter, TelemetryError> {
    MetricExporter::builder()
        .with_tonic()
        .with_channel(channel)
        .with_interceptor(placement_guard)
        .with_timeout(EXPORT_TIMEOUT)
        .build()
        .map_err(|error| TelemetryError::Exporter(error.to_string()))
}

#[cfg(test)]
mod tests {
    use eunoe_core::placement::Policy;

    use super::*;

    #[test]
    fn nothing_is_exported_to_a_collector_at_a_forbidden_site() {
        let directory = PeerDirectory::new(Policy::Eea, []);
        let norway = Some(Site::parse("no/osl/osl1").unwrap());
        let mut remote = placement_guard(norway, directory.clone());
        let mut local = placement_guard(None, directory.clone());
        assert!(remote.call(Request::new(())).is_ok());
        directory.set_policy(Policy::Eu27);
        assert!(remote.call(Request::new(())).is_err() && local.call(Request::new(())).is_ok());
    }
}
