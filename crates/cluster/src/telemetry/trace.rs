//! Spans: one for each client call, with child spans for what the call waits on. W3C trace contexts are
//! accepted from clients and propagated to peers. `tracestate` and baggage are ignored, because callers can
//! put anything in them.
//!
//! Without a collector, or in an unsampled trace, no span is created and the cost is a single load.

use std::sync::OnceLock;

use futures::future::Either;
use opentelemetry::trace::{
    FutureExt as _, SpanContext, SpanId, SpanKind, Status, TraceContextExt as _, TraceFlags, TraceId,
    TraceState, Tracer as _, TracerProvider as _,
};
use opentelemetry_sdk::trace::{SdkTracer, SdkTracerProvider};
use tonic::Code;
use tonic::metadata::{Ascii, MetadataMap, MetadataValue};

use super::attribute::{self, Attribute, Method};
pub(crate) use opentelemetry::Context;

/// The W3C trace context header.
pub const TRACEPARENT: &str = "traceparent";

static TRACER: OnceLock<SdkTracer> = OnceLock::new();

/// Starts creating spans.
pub fn install(provider: &SdkTracerProvider) {
    // Telemetry starts once per process, so the tracer is not set yet.
    let _first = TRACER.set(provider.tracer("eunoe"));
}

/// What a call waits for.
#[derive(Clone, Copy, Debug)]
pub enum Stage {
    /// A command's reply, on the node that encrypted the command.
    Propose,
    /// A command's reply, on the leader.
    ProposeForwarded,
    /// The read barriers.
    Barrier,
}

impl Stage {
    fn name(self) -> &'static str {
        match self {
            Self::Propose => "eunoe.propose",
            Self::ProposeForwarded => "eunoe.propose_forwarded",
            Self::Barrier => "eunoe.read_barrier",
        }
    }
}

/// Starts a span for an incoming call, with the context in its `traceparent` as the parent.
pub fn of_call(method: &Method, traceparent: Option<&str>) -> Option<Context> {
    let tracer = TRACER.get()?;
    let parent = traceparent.and_then(parse).map_or_else(Context::new, |remote| {
        Context::new().with_remote_span_context(remote)
    });
    let span = tracer
        .span_builder(method.as_str().to_owned())
        .with_kind(SpanKind::Server)
        .start_with_context(tracer, &parent);
    Some(parent.with_span(span)).filter(is_sampled)
}

/// Ends the span of an incoming call with its outcome.
pub fn end_call(call: &Context, method: &Method, code: Code) {
    set(call, Attribute::Code(code));
    set(call, Attribute::RpcSystem);
    set(call, Attribute::RpcMethod(method.clone()));
    set(call, Attribute::RpcStatus(code));
    let span = call.span();
    if attribute::is_server_fault(code) {
        set(call, Attribute::ErrorType(code));
        // Without a description: only the allow-list decides what a span carries.
        span.set_status(Status::error(""));
    }
    span.end();
}

/// The current span, if it is sampled.
pub(crate) fn current_span() -> Option<Context> {
    TRACER.get()?;
    Some(Context::current()).filter(is_sampled)
}

/// The peer's span from a request's metadata, if it is sampled.
pub fn remote(metadata: &MetadataMap) -> Option<Context> {
    TRACER.get()?;
    let remote = parse(metadata.get(TRACEPARENT)?.to_str().ok()?)?;
    Some(Context::new().with_remote_span_context(remote)).filter(is_sampled)
}

/// The header that propagates the current span to a peer.
pub fn peer_header() -> Option<(&'static str, MetadataValue<Ascii>)> {
    let context = current_span()?;
    let value = format(context.span().span_context());
    Some((TRACEPARENT, value.parse().ok()?))
}

/// Runs `work` in a child of the current span.
pub fn within<T>(
    stage: Stage,
    attributes: &[Attribute],
    work: impl Future<Output = T>,
) -> impl Future<Output = T> {
    under(current_span(), stage, attributes, work)
}

/// Runs `work` in a child span of `parent`, or without a span if there is no parent. Not `async`, because
/// that future would store `work` twice.
pub fn under<T>(
    parent: Option<Context>,
    stage: Stage,
    attributes: &[Attribute],
    work: impl Future<Output = T>,
) -> impl Future<Output = T> {
    let (Some(parent), Some(tracer)) = (parent, TRACER.get()) else {
        return Either::Left(work);
    };
    let attributes = attributes.iter().cloned().map(Attribute::into_key_value);
    let span = tracer
        .span_builder(stage.name())
        .with_attributes(attributes.collect::<Vec<_>>())
        .start_with_context(tracer, &parent);
    Either::Right(work.with_context(parent.with_span(span)))
}

/// Adds an attribute to the current call's span.
pub fn set_on_current(attribute: Attribute) {
    if let Some(context) = current_span() {
        set(&context, attribute);
    }
}

/// Adds an attribute to a span that was started on this node.
pub fn set(context: &Context, attribute: Attribute) {
    context.span().set_attribute(attribute.into_key_value());
}

fn is_sampled(context: &Context) -> bool {
    context.span().span_context().is_sampled()
}

fn format(span: &SpanContext) -> String {
    format!(
        "00-{}-{}-{:02x}",
        span.trace_id(),
        span.span_id(),
        span.trace_flags().to_u8()
    )
}

/// Parses a `traceparent` of version 00. Anything else is treated as absent.
fn parse(header: &str) -> Option<SpanContext> {
    let mut fields = header.split('-');
    let version = fields.next()?;
    let trace = fields.next()?;
    let span = fields.next()?;
    let flags = fields.next()?;
    let is_hex = |text: &str, digits| {
        text.len() == digits && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    };
    let well_formed = version == "00" && is_hex(trace, 32) && is_hex(span, 16) && is_hex(flags, 2);
    if !well_formed || fields.next().is_some() {
        return None;
    }
    let flags = TraceFlags::new(u8::from_str_radix(flags, 16).ok()?) & TraceFlags::SAMPLED;
    let span = SpanContext::new(
        TraceId::from_hex(trace).ok()?,
        SpanId::from_hex(span).ok()?,
        flags,
        true,
        TraceState::NONE,
    );
    span.is_valid().then_some(span)
}

/// Whether a header parses. Asserts that a parsed header formats identically, apart from its flags, of which
/// only one is kept.
#[cfg(feature = "fuzzing")]
pub fn is_traceparent(header: &str) -> bool {
    parse(header).is_some_and(|span| {
        assert_eq!(
            header.get(..53),
            format(&span).get(..53),
            "a header has two encodings"
        );
        true
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_context_round_trips_through_its_header() {
        let header = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        let context = parse(header).unwrap();
        assert!(context.is_sampled() && context.is_remote());
        assert_eq!(format(&context), header);
        assert!(!parse(&header.replace("-01", "-00")).unwrap().is_sampled());
    }

    #[test]
    fn malformed_headers_are_ignored() {
        let trace = "0af7651916cd43dd8448eb211c80319c";
        let span = "b7ad6b7169203331";
        for header in [
            String::new(),
            "00".into(),
            format!("01-{trace}-{span}-01"),
            format!("00-{trace}-{span}"),
            format!("00-{trace}-{span}-01-more"),
            format!("00-{trace}-{span}-1"),
            format!("00-{trace}-{span}-+1"),
            format!("00-{}-{span}-01", trace.to_uppercase()),
            format!("00-{}-{span}-01", "0".repeat(32)),
            format!("00-{trace}-{}-01", "0".repeat(16)),
            format!("00-anna{}-{span}-01", &trace[4..]),
        ] {
            assert!(parse(&header).is_none(), "{header}");
        }
    }
}
