//! Telemetry output: log lines, and the export of spans and metrics. None of them identifies a person, a
//! tenant or a key.
//!
//! Metrics are always recorded and served on the admin listener. Spans and metrics are exported only if a
//! collector is configured. [`eunoe_cluster::telemetry`] records both, and their attributes pass through the
//! allow-list in [`attribute`].

mod calls;
pub(crate) mod load;
mod log;
mod otlp;
mod process;
mod prometheus;
mod queue;
mod refusals;

use std::sync::OnceLock;
use std::time::Duration;

use eunoe_cluster::config::{Config, TelemetryConfig};
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::telemetry::{attribute, metrics, trace};
use opentelemetry::metrics::MeterProvider as _;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::metrics::{PeriodicReader, SdkMeterProvider};
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};

use crate::tls::{TlsError, TlsMaterial};
pub use calls::{CallBody, CallService, Calls};
pub use log::{LogError, init};
pub(crate) use prometheus::text;
pub(crate) use refusals::{is_due, log_refusal};

/// Time allowed for flushing pending telemetry to the collector at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

static RUNNING: OnceLock<()> = OnceLock::new();

/// Why telemetry could not be started.
#[derive(Debug, thiserror::Error)]
pub enum TelemetryError {
    /// Telemetry is process-wide and has already been started.
    #[error("telemetry is already running in this process")]
    AlreadyStarted,
    /// The connection to the collector cannot be set up.
    #[error("failed to set up TLS for the telemetry collector")]
    Tls(#[from] TlsError),
    /// The exporter rejected its configuration.
    #[error("failed to set up a telemetry exporter: {0}")]
    Exporter(String),
}

/// This process's telemetry. Stop it with [`Telemetry::shutdown`].
pub struct Telemetry {
    metrics: SdkMeterProvider,
    traces: Option<(SdkTracerProvider, queue::Drain)>,
}

impl Telemetry {
    /// Starts recording, and exporting if a collector is configured. Call it once per process, in a Tokio
    /// runtime, before anything is recorded: earlier values are lost. Nothing is exported while the policy of
    /// `directory` forbids the collector's site.
    pub fn start(
        config: &Config,
        material: &TlsMaterial,
        directory: &PeerDirectory,
    ) -> Result<Self, TelemetryError> {
        RUNNING.set(()).map_err(|()| TelemetryError::AlreadyStarted)?;
        let resource = resource(config);
        let mut metrics = SdkMeterProvider::builder()
            .with_resource(resource.clone())
            .with_reader(prometheus::reader()?);
        let traces = match &config.telemetry.otlp {
            Some(collector) => {
                let channel = otlp::channel(collector, material)?;
                let guard = otlp::placement_guard(collector.site, directory.clone());
                let reader = PeriodicReader::builder(otlp::metrics(channel.clone(), guard.clone())?)
                    .with_interval(config.telemetry.metrics_interval)
                    .build();
                metrics = metrics.with_reader(reader);
                Some((otlp::spans(channel, guard)?, sampler(&config.telemetry)))
            }
            None => None,
        };
        let provider = metrics.build();
        metrics::install(provider.meter("eunoe"));
        let traces = traces.map(|(exporter, sampler)| {
            let (queue, drain) = queue::start(exporter, &resource);
            let provider = SdkTracerProvider::builder()
                .with_resource(resource)
                .with_sampler(sampler)
                .with_span_processor(queue)
                .build();
            trace::install(&provider);
            (provider, drain)
        });
        process::observe_all();
        Ok(Self {
            metrics: provider,
            traces,
        })
    }

    /// Flushes pending telemetry with a short timeout, so that an unreachable collector cannot delay
    /// shutdown.
    pub async fn shutdown(self) {
        if let Some((traces, drain)) = self.traces {
            let _traces_result = traces.shutdown_with_timeout(FLUSH_TIMEOUT);
            drain.shutdown(FLUSH_TIMEOUT).await;
        }
        let metrics = self.metrics;
        let flushing = tokio::task::spawn_blocking(move || metrics.shutdown_with_timeout(FLUSH_TIMEOUT));
        let _metrics_result = tokio::time::timeout(FLUSH_TIMEOUT, flushing).await;
    }
}

/// Follows the caller's sampling decision for a trace that the caller started, and samples other traces by
/// ratio.
fn sampler(config: &TelemetryConfig) -> Sampler {
    let ratio = f64::from(config.trace_sample_millionths) / 1e6;
    Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(ratio)))
}

fn resource(config: &Config) -> Resource {
    Resource::builder_empty()
        .with_attributes(attribute::of_node(config))
        .build()
}
