//! The client handle. It tries a call on one node after another until the call succeeds, is rejected or times
//! out.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use eunoe_proto::chat::chat_service_client::ChatServiceClient;
use eunoe_types::{ErrorCode, Outcome, Retry};
use tonic::metadata::AsciiMetadataValue;
use tonic::{Response, Status, TimeoutExpired};

use crate::batch::Senders;
use crate::channels::{Channels, Connection, PooledConnection};
use crate::hints::HintKey;
use crate::retry::{Attempts, CallState, Repeat};
use crate::{Audit, ClientError, Cluster, Context, Erasures, Policies, Timeouts};

/// A page holds at most 4 MiB of encrypted content, plus names, timestamps and framing.
pub(crate) const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A client for one cluster, acting in one role. It is cheap to clone, and clones share their connections.
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
    traceparent: Option<AsciiMetadataValue>,
    batches: Option<Arc<Senders>>,
}

struct Inner {
    channels: Channels,
    tenant: String,
    timeouts: Timeouts,
}

pub(crate) type ChatClient = ChatServiceClient<Connection>;

/// Returns the generated client, configured with the limits that all calls share.
pub(crate) fn chat(channel: Connection) -> ChatClient {
    ChatServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

impl Client {
    /// Loads the certificates, key and token, and connects to the first reachable node.
    pub async fn connect(context: Context) -> Result<Self, ClientError> {
        let channels = Channels::new(&context)?;
        let tenant = context.tenant;
        let timeouts = context.timeouts;
        let client = Self {
            inner: Arc::new(Inner {
                channels,
                tenant,
                timeouts,
            }),
            traceparent: None,
            batches: None,
        };
        let mut attempts = Attempts::within(timeouts.connect);
        loop {
            let Err(error) = client.channels().checkout(None, None).await else {
                return Ok(client);
            };
            let Some(backoff) = attempts.backoff_after(&error, Repeat::Safe) else {
                return Err(error);
            };
            tokio::time::sleep(backoff).await;
        }
    }

    /// Returns the tenant on whose behalf calls are made.
    pub fn tenant(&self) -> &str {
        &self.inner.tenant
    }

    /// Returns a clone of this client whose calls belong to the caller's trace.
    ///
    /// `traceparent` is a W3C Trace Context header of version 00
    /// (`00-<32 hex digits>-<16 hex digits>-<2 hex digits>`) and is sent unchanged. Its ids reach the
    /// cluster's trace collector, so they must be random.
    ///
    /// # Errors
    ///
    /// `BAD_CONTEXT` if `traceparent` is not such a header.
    pub fn in_trace(&self, traceparent: &str) -> Result<Self, ClientError> {
        let lengths = traceparent.split('-').map(str::len);
        let is_hex = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-');
        let well_formed =
            traceparent.starts_with("00-") && lengths.eq([2, 32, 16, 2]) && traceparent.bytes().all(is_hex);
        let value = well_formed.then(|| AsciiMetadataValue::try_from(traceparent));
        let Some(Ok(value)) = value else {
            return Err(ClientError::bad_context(
                "traceparent is not a W3C trace context of version 00",
            ));
        };
        Ok(Self {
            inner: Arc::clone(&self.inner),
            traceparent: Some(value),
            batches: None,
        })
    }

    /// Returns a clone of this client that joins concurrent [`Self::append`] calls into `AppendMessages`
    /// calls. Its own clones share its batches.
    ///
    /// Each append keeps its own result, request id, retries and deadline. An append is sent immediately if
    /// no batch is in flight to its node, and a batch is answered when its slowest message is. Appends
    /// [in a trace](Self::in_trace) are not batched, because a call belongs to one trace.
    #[must_use]
    pub fn with_batched_appends(&self) -> Self {
        let mut client = self.clone();
        if client.batches.is_none() && client.traceparent.is_none() {
            client.batches = Some(Arc::new(Senders::new(self.channels().node_count())));
        }
        client
    }

    pub(crate) fn without_batches(&self) -> Self {
        let mut client = self.clone();
        client.batches = None;
        client
    }

    pub(crate) fn batches(&self) -> Option<&Senders> {
        self.batches.as_deref()
    }

    /// Wraps a message in a request, adding the `traceparent` header if one is set.
    pub(crate) fn request<Message>(&self, message: Message) -> tonic::Request<Message> {
        let mut request = tonic::Request::new(message);
        if let Some(traceparent) = &self.traceparent {
            request.metadata_mut().insert("traceparent", traceparent.clone());
        }
        request
    }

    /// Returns the audit API.
    pub fn audit(&self) -> Audit<'_> {
        Audit::new(self)
    }

    /// Returns the cluster administration API.
    pub fn cluster(&self) -> Cluster<'_> {
        Cluster::new(self)
    }

    /// Returns the erasure API.
    pub fn erasures(&self) -> Erasures<'_> {
        Erasures::new(self)
    }

    /// Returns the API for the data controller's policies.
    pub fn policies(&self) -> Policies<'_> {
        Policies::new(self)
    }

    pub(crate) fn timeouts(&self) -> Timeouts {
        self.inner.timeouts
    }

    pub(crate) fn channels(&self) -> &Channels {
        &self.inner.channels
    }

    /// Makes a unary call, retrying on other nodes where that is safe. `request` is cloned for every attempt,
    /// so its request id stays the same.
    pub(crate) async fn call<Request, Reply, Rpc, Answer>(
        &self,
        repeat: Repeat,
        request: Request,
        rpc: Rpc,
    ) -> Result<Reply, ClientError>
    where
        Request: Clone,
        Rpc: Fn(Connection, tonic::Request<Request>) -> Answer,
        Answer: Future<Output = Result<Response<Reply>, Status>>,
    {
        self.call_at(None, repeat, request, rpc).await
    }

    /// Like [`Self::call`], but tries the known leader for `hint_key` first.
    pub(crate) async fn call_at<Request, Reply, Rpc, Answer>(
        &self,
        hint_key: Option<HintKey>,
        repeat: Repeat,
        request: Request,
        rpc: Rpc,
    ) -> Result<Reply, ClientError>
    where
        Request: Clone,
        Rpc: Fn(Connection, tonic::Request<Request>) -> Answer,
        Answer: Future<Output = Result<Response<Reply>, Status>>,
    {
        let state = CallState::within(self.timeouts().call);
        let result = self
            .call_with_earlier_outcome(state, hint_key, repeat, request, rpc)
            .await;
        result.map(|(reply, _)| reply)
    }

    /// Like [`Self::call_at`], but continues from `state` and also returns the outcome of earlier attempts.
    /// If the reply rejects parts of the request, an earlier attempt may still have applied them.
    pub(crate) async fn call_with_earlier_outcome<Request, Reply, Rpc, Answer>(
        &self,
        mut state: CallState,
        hint_key: Option<HintKey>,
        repeat: Repeat,
        request: Request,
        rpc: Rpc,
    ) -> Result<(Reply, Outcome), ClientError>
    where
        Request: Clone,
        Rpc: Fn(Connection, tonic::Request<Request>) -> Answer,
        Answer: Future<Output = Result<Response<Reply>, Status>>,
    {
        loop {
            let backoff = match self
                .attempt(&state.attempts, state.avoid, hint_key, &request, &rpc)
                .await
            {
                Ok((reply, _)) => return Ok((reply, state.earlier)),
                Err((node, error)) => state.backoff_after(node, error, repeat)?,
            };
            tokio::time::sleep(backoff).await;
        }
    }

    /// Makes one attempt. Also returns the node that answered, or the node to avoid on the next attempt.
    pub(crate) async fn attempt<Request, Reply, Rpc, Answer>(
        &self,
        attempts: &Attempts,
        avoid: Option<usize>,
        hint_key: Option<HintKey>,
        request: &Request,
        rpc: &Rpc,
    ) -> Result<(Reply, usize), (Option<usize>, ClientError)>
    where
        Request: Clone,
        Rpc: Fn(Connection, tonic::Request<Request>) -> Answer,
        Answer: Future<Output = Result<Response<Reply>, Status>>,
    {
        let pooled = self.checkout_at(attempts, avoid, hint_key).await;
        let pooled = pooled.map_err(|error| (None, error))?;
        let time = attempts.attempt_time(self.timeouts().attempt);
        let mut message = self.request(request.clone());
        message.set_timeout(time);
        let answer = tokio::time::timeout(time, rpc(pooled.channel.clone(), message)).await;
        let error = match answer {
            Ok(Ok(response)) => {
                if let Some(hint_key) = hint_key {
                    self.channels().learn(hint_key, &pooled, response.metadata());
                }
                return Ok((response.into_inner(), pooled.node));
            }
            Ok(Err(status)) if !is_timeout(&status) => self.handle_status(&pooled, status).await,
            Ok(Err(_)) | Err(_) => {
                // A stalled or partitioned node does not break the connection, so penalise it here. If the
                // caller's deadline cut the attempt short, the node is not at fault.
                if time == self.timeouts().attempt {
                    self.channels().penalise(pooled.node);
                }
                ClientError::attempt_timed_out()
            }
        };
        Err((Some(pooled.node), error))
    }

    /// Obtains a connection within the remaining time.
    pub(crate) async fn checkout(
        &self,
        attempts: &Attempts,
        avoid: Option<usize>,
    ) -> Result<PooledConnection, ClientError> {
        self.checkout_at(attempts, avoid, None).await
    }

    /// Like [`Self::checkout`], but tries the known leader for `hint_key` first.
    pub(crate) async fn checkout_at(
        &self,
        attempts: &Attempts,
        avoid: Option<usize>,
        hint_key: Option<HintKey>,
    ) -> Result<PooledConnection, ClientError> {
        // Calls that reach the same leader share its Raft rounds.
        let hint_key = hint_key.or_else(|| self.batches.as_ref().and_then(|_| self.channels().home()));
        let pooled = self.channels().checkout(avoid, hint_key);
        tokio::time::timeout(attempts.attempt_time(Duration::MAX), pooled)
            .await
            .unwrap_or_else(|_| Err(ClientError::connect_timed_out()))
    }

    /// Converts a failed call's status to an error, and drops the connection if the transport failed. A node
    /// that redirects the client to other nodes, for example because it has no keys, is penalised briefly. A
    /// rejected token is retried only if it has since been renewed, which lets a stream outlive the token
    /// that opened it.
    pub(crate) async fn handle_status(&self, pooled: &PooledConnection, status: Status) -> ClientError {
        // A status returned by a node has no source. A transport error has one.
        let is_from_transport = std::error::Error::source(&status).is_some();
        let mut error = ClientError::from(status);
        if is_from_transport && error.is_retryable() {
            self.channels().discard_broken(pooled);
            return self.channels().explain(error, pooled.verdict.refusal()).await;
        }
        if error.retry == Retry::OtherNode {
            self.channels().penalise(pooled.node);
        }
        if error.code == ErrorCode::Unauthenticated && self.channels().token_renewed(pooled).await {
            error.retry = Retry::SameRequestId;
        }
        error
    }
}

/// Returns whether the attempt timed out. The channel runs its own timer for the same deadline, and either
/// timer may fire first.
fn is_timeout(status: &Status) -> bool {
    let failure: &(dyn std::error::Error + 'static) = status;
    std::iter::successors(Some(failure), |cause| cause.source()).any(|cause| cause.is::<TimeoutExpired>())
}
