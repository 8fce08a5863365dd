//! An OTLP collector that stores the traces and metrics that nodes send.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use opentelemetry_proto::tonic::collector::metrics::v1::metrics_service_server::{
    MetricsService, MetricsServiceServer,
};
use opentelemetry_proto::tonic::collector::metrics::v1::{
    ExportMetricsServiceRequest, ExportMetricsServiceResponse,
};
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::{KeyValue, any_value::Value};
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::metadata::KeyAndValueRef;
use tonic::{Request, Response, Status};

/// A collector that listens on localhost and stops when it is dropped.
pub struct Collector {
    address: SocketAddr,
    store: TelemetryStore,
    /// A dedicated runtime, so that connections close when the collector is dropped.
    runtime: Option<Runtime>,
}

/// Shared store of the received telemetry.
#[derive(Clone, Default)]
struct TelemetryStore(Arc<Mutex<ReceivedTelemetry>>);

#[derive(Default)]
struct ReceivedTelemetry {
    spans: Vec<SentSpan>,
    /// The metric name, node and labels of each series.
    series: Vec<Series>,
    /// All messages in their wire encoding, with their headers.
    bytes: Vec<u8>,
}

/// A span and the node that sent it.
#[derive(Clone, Debug)]
pub struct SentSpan {
    /// The sending node.
    pub node: String,
    /// The span as received.
    pub span: Span,
}

/// A metric series that was sent at least once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Series {
    /// The sending node.
    pub node: String,
    /// The metric name.
    pub name: String,
    /// The labels, in the order received.
    pub labels: Vec<(String, String)>,
}

impl Collector {
    /// Starts listening.
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub fn start() -> Self {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
        listener
            .set_nonblocking(true)
            .expect("set the listener to non-blocking");
        let address = listener.local_addr().expect("a listener has an address");
        let store = TelemetryStore::default();
        let server = tonic::transport::Server::builder()
            .add_service(TraceServiceServer::new(store.clone()))
            .add_service(MetricsServiceServer::new(store.clone()));
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.expect("start the runtime");
        runtime.spawn(async move {
            let listener = TcpListener::from_std(listener).expect("register the listener with the runtime");
            let served = server.serve_with_incoming(TcpListenerStream::new(listener)).await;
            served.expect("the collector serves");
        });
        let runtime = Some(runtime);
        Self {
            address,
            store,
            runtime,
        }
    }

    /// Returns the lines of a `[telemetry]` table that exports everything to this collector. Traces that
    /// nodes start are sampled at `ratio`.
    pub fn telemetry(&self, ratio: f64) -> String {
        format!(
            "otlp_endpoint = \"http://{}\"\ntrace_sample_ratio = {ratio:?}\nmetrics_interval_s = 1",
            self.address
        )
    }

    /// The received spans of the trace with this id (32 hex digits).
    pub fn trace(&self, id: &str) -> Vec<SentSpan> {
        let spans = self.spans().into_iter();
        spans
            .filter(|sent| hex::encode(&sent.span.trace_id) == id)
            .collect()
    }

    /// All received spans.
    pub fn spans(&self) -> Vec<SentSpan> {
        self.store.all().spans.clone()
    }

    /// All received metric series.
    pub fn series(&self) -> Vec<Series> {
        self.store.all().series.clone()
    }

    /// All received bytes.
    pub fn bytes(&self) -> Vec<u8> {
        self.store.all().bytes.clone()
    }

    /// Stops the collector and breaks its connections.
    pub fn stop(self) {
        drop(self);
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl TelemetryStore {
    fn all(&self) -> MutexGuard<'_, ReceivedTelemetry> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record<T: Message>(&self, request: Request<T>) -> T {
        let mut all = self.all();
        for header in request.metadata().iter() {
            let (name, value) = match header {
                KeyAndValueRef::Ascii(name, value) => (name.as_str().as_bytes(), value.as_encoded_bytes()),
                KeyAndValueRef::Binary(name, value) => (name.as_str().as_bytes(), value.as_encoded_bytes()),
            };
            all.bytes.extend_from_slice(name);
            all.bytes.push(b'\n');
            all.bytes.extend_from_slice(value);
            all.bytes.push(b'\n');
        }
        let message = request.into_inner();
        all.bytes.extend(message.encode_to_vec());
        message
    }
}

#[tonic::async_trait]
impl TraceService for TelemetryStore {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        for resource in self.record(request).resource_spans {
            let node = node_of(resource.resource.as_ref());
            let spans = resource.scope_spans.into_iter().flat_map(|scope| scope.spans);
            let sent = spans.map(|span| SentSpan {
                node: node.clone(),
                span,
            });
            self.all().spans.extend(sent);
        }
        Ok(Response::new(Default::default()))
    }
}

#[tonic::async_trait]
impl MetricsService for TelemetryStore {
    async fn export(
        &self,
        request: Request<ExportMetricsServiceRequest>,
    ) -> Result<Response<ExportMetricsServiceResponse>, Status> {
        for resource in self.record(request).resource_metrics {
            let node = node_of(resource.resource.as_ref());
            let metrics = resource.scope_metrics.into_iter().flat_map(|scope| scope.metrics);
            for metric in metrics {
                for labels in metric.data.iter().flat_map(points) {
                    let node = node.clone();
                    let name = metric.name.clone();
                    let series = Series {
                        node,
                        name,
                        labels: text(&labels),
                    };
                    let mut all = self.all();
                    if !all.series.contains(&series) {
                        all.series.push(series);
                    }
                }
            }
        }
        Ok(Response::new(Default::default()))
    }
}

fn points(data: &Data) -> Vec<Vec<KeyValue>> {
    match data {
        Data::Gauge(gauge) => gauge
            .data_points
            .iter()
            .map(|point| point.attributes.clone())
            .collect(),
        Data::Sum(sum) => sum
            .data_points
            .iter()
            .map(|point| point.attributes.clone())
            .collect(),
        Data::Histogram(histogram) => histogram
            .data_points
            .iter()
            .map(|point| point.attributes.clone())
            .collect(),
        Data::ExponentialHistogram(_) | Data::Summary(_) => panic!("unexpected metric kind: {data:?}"),
    }
}

/// Converts attributes to text.
///
/// # Panics
///
/// If one is neither a string nor an integer: no other type is on the allow-list.
pub fn text(attributes: &[KeyValue]) -> Vec<(String, String)> {
    let text = |attribute: &KeyValue| match attribute.value.as_ref().and_then(|value| value.value.as_ref()) {
        Some(Value::StringValue(text)) => text.clone(),
        Some(Value::IntValue(number)) => number.to_string(),
        other => panic!("unexpected attribute type: {} {other:?}", attribute.key),
    };
    let attributes = attributes.iter();
    attributes
        .map(|attribute| (attribute.key.clone(), text(attribute)))
        .collect()
}

fn node_of(resource: Option<&Resource>) -> String {
    let attributes = text(&resource.expect("the export has a resource").attributes);
    let id = attributes
        .into_iter()
        .find(|(key, _)| key == "service.instance.id");
    id.expect("the resource has a service.instance.id").1
}
