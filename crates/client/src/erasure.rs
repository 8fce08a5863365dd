//! Client for `ErasureService`: requests erasures, reads them and waits for them to reach a state.

use std::time::Duration;

use eunoe_proto::erasure::erasure_service_client::ErasureServiceClient;
use eunoe_proto::erasure::{
    CancelErasureRequest, Erasure, ErasureState, GetErasureRequest, GetReceiptRequest, GetReceiptResponse,
    ListErasuresRequest, ListErasuresResponse, RequestErasureRequest,
};
use futures::stream::{self, Stream, StreamExt as _, TryStreamExt as _};

use crate::channels::Connection;
use crate::chat::present;
use crate::erasure_watch::ErasureWatch;
use crate::pages::advance;
use crate::retry::{Repeat, ensure_request_id};
use crate::{Client, ClientError};

/// The erasure API. See [`Client::erasures`].
pub struct Erasures<'a> {
    client: &'a Client,
    ticket: String,
}

/// The result of [`Erasures::request`].
#[derive(Clone)]
pub struct RequestedErasure {
    /// The erasure at the time of the response: at least FENCED, or at least REQUESTED for a tenant.
    pub erasure: Erasure,
    /// False if the erasure already existed.
    pub created: bool,
    /// The ticket that opens the receipt's commitment. It is personal data. The caller must keep it, because
    /// nothing else can prove whom the receipt is about. `None` for a conversation identified by its
    /// server-assigned id, and once the key is REKEYED.
    pub ticket: Option<String>,
    /// The request id that was used. To erase a tenant, a second person repeats the request with this id.
    pub request_id: String,
    /// For a person: the number of conversations in which they take part or are named. 0 suggests a wrong
    /// reference. `None` if it is unknown, as when the erasure already existed.
    pub conversations: Option<u64>,
    /// How many of those are erased as a whole although they have another visitor.
    pub shared_conversations: u64,
    /// For a person: a ticket for each linked visitor. They open no receipt, but keep an import from storing those
    /// visitors again.
    pub linked_tickets: Vec<String>,
    /// For a tenant: its recipients, which the controller must notify.
    pub recipients: Vec<String>,
    /// If the erasure is that of the whole tenant: the ticket for the request's own erasure, which starts when that is
    /// cancelled.
    pub ticket_after_cancellation: Option<String>,
    /// With `accept_deferral`: the error with which the call would have failed, if the erasure has not started.
    pub deferral: Option<ClientError>,
}

/// The result of [`Erasures::wait_for`].
#[derive(Clone)]
pub enum Waited {
    /// The erasure reached the requested state or a later one.
    Reached(Erasure),
    /// The erasure was cancelled before it reached the requested state. It is CANCELLING or CANCELLED.
    Cancelled(Erasure),
    /// The wait timed out. Contains the last known state, if any node reported one.
    TimeOver(Option<Erasure>),
}

pub(crate) fn stub(channel: Connection) -> ErasureServiceClient<Connection> {
    ErasureServiceClient::new(channel)
}

impl<'a> Erasures<'a> {
    pub(crate) fn new(client: &'a Client) -> Self {
        Self {
            client,
            ticket: String::new(),
        }
    }

    /// Presents `ticket` with subsequent calls. A subject needs the ticket to read its own erasure once that
    /// is REKEYED.
    pub fn with_ticket(mut self, ticket: impl Into<String>) -> Self {
        self.ticket = ticket.into();
        self
    }

    /// Requests an erasure for the client's tenant. Generates a random request id if it is empty, so that an
    /// attempt with an unknown outcome can be retried and returns the same erasure.
    pub async fn request(&self, mut request: RequestErasureRequest) -> Result<RequestedErasure, ClientError> {
        request.tenant = self.client.tenant().to_owned();
        ensure_request_id(&mut request.request_id);
        let request_id = request.request_id.clone();
        let rpc = |channel, request| async move { stub(channel).request_erasure(request).await };
        let reply = self.client.call(Repeat::Safe, request, rpc).await?;
        let erasure = present(reply.erasure)?;
        Ok(RequestedErasure {
            created: reply.created,
            deferral: reply
                .deferral
                .map(|it| ClientError::deferred(it.reason, &it.message, &erasure.id)),
            erasure,
            ticket: Some(reply.ticket).filter(|ticket| !ticket.is_empty()),
            request_id,
            conversations: reply.conversations,
            shared_conversations: reply.shared_conversations,
            linked_tickets: reply.linked_tickets,
            recipients: reply.recipients,
            ticket_after_cancellation: Some(reply.ticket_after_cancellation)
                .filter(|ticket| !ticket.is_empty()),
        })
    }

    /// Cancels an erasure that is REQUESTED or FENCED, and returns it as CANCELLING or CANCELLED. Idempotent.
    pub async fn cancel(&self, erasure_id: &str) -> Result<Erasure, ClientError> {
        let request = CancelErasureRequest {
            tenant: self.client.tenant().to_owned(),
            erasure_id: erasure_id.to_owned(),
        };
        let rpc = |channel, request| async move { stub(channel).cancel_erasure(request).await };
        present(self.client.call(Repeat::Safe, request, rpc).await?.erasure)
    }

    /// Returns one erasure.
    pub async fn get(&self, erasure_id: &str) -> Result<Erasure, ClientError> {
        let request = GetErasureRequest {
            tenant: self.client.tenant().to_owned(),
            erasure_id: erasure_id.to_owned(),
            ticket: self.ticket.clone(),
        };
        let rpc = |channel, request| async move { stub(channel).get_erasure(request).await };
        present(self.client.call(Repeat::Safe, request, rpc).await?.erasure)
    }

    /// Returns the receipt for a DESTROYED erasure. Store it unchanged.
    pub async fn receipt(&self, erasure_id: &str) -> Result<String, ClientError> {
        Ok(self.receipt_with_annex(erasure_id).await?.receipt)
    }

    /// Like [`Self::receipt`], with the annex that shows which recipients have acknowledged the erasure.
    pub async fn receipt_with_annex(&self, erasure_id: &str) -> Result<GetReceiptResponse, ClientError> {
        let request = GetReceiptRequest {
            tenant: self.client.tenant().to_owned(),
            erasure_id: erasure_id.to_owned(),
            ticket: self.ticket.clone(),
        };
        let rpc = |channel, request| async move { stub(channel).get_receipt(request).await };
        self.client.call(Repeat::Safe, request, rpc).await
    }

    /// Lists the tenant's erasures in pages, newest first. `page_size` is at most 1,000, and 0 selects the
    /// server's default. No request is sent until the first page is read.
    pub fn list(&self, page_size: i32) -> ErasurePages {
        let request = ListErasuresRequest {
            tenant: self.client.tenant().to_owned(),
            page_size,
            page_token: String::new(),
        };
        ErasurePages {
            client: self.client.clone(),
            request: Some(request),
        }
    }

    /// Returns the page that an earlier response's `next_page_token` names, or the first page for an empty
    /// token. See also [`Erasures::list`].
    pub async fn page(&self, page_size: i32, page_token: &str) -> Result<ListErasuresResponse, ClientError> {
        let request = ListErasuresRequest {
            tenant: self.client.tenant().to_owned(),
            page_size,
            page_token: page_token.to_owned(),
        };
        let rpc = |channel, request| async move { stub(channel).list_erasures(request).await };
        self.client.call(Repeat::Safe, request, rpc).await
    }

    /// Watches one erasure. No request is sent until the first update is read.
    pub fn watch(&self, erasure_id: &str) -> ErasureWatch {
        ErasureWatch::new(self.client.clone(), erasure_id, &self.ticket)
    }

    /// Waits up to `within` for an erasure to reach `state` or a later one.
    ///
    /// A timeout or a cancellation is returned as a [`Waited`] variant, not as an error. After a timeout the
    /// erasure continues in the cluster.
    pub async fn wait_for(
        &self,
        erasure_id: &str,
        state: ErasureState,
        within: Duration,
    ) -> Result<Waited, ClientError> {
        let mut watch = self.watch(erasure_id);
        let mut last = None;
        let reached = tokio::time::timeout(within, async {
            while let Some(erasure) = watch.next().await.transpose()? {
                if matches!(
                    erasure.state(),
                    ErasureState::Cancelling | ErasureState::Cancelled
                ) {
                    return Ok(Some(Waited::Cancelled(erasure)));
                }
                if erasure.state() >= state {
                    return Ok(Some(Waited::Reached(erasure)));
                }
                last = Some(erasure);
            }
            Ok::<_, ClientError>(None)
        });
        match reached.await {
            Ok(Ok(Some(waited))) => Ok(waited),
            // A watch ends only after a final state.
            Ok(Ok(None)) => Err(ClientError::protocol_violation(
                "the watch ended before the erasure reached its final state",
            )),
            Ok(Err(error)) => Err(error),
            Err(_) => Ok(Waited::TimeOver(last)),
        }
    }
}

/// Pages of erasures. See [`Erasures::list`].
pub struct ErasurePages {
    client: Client,
    request: Option<ListErasuresRequest>,
}

impl ErasurePages {
    /// Returns the next page, or `None` after the last one. After an error, the next call requests the same
    /// page again.
    pub async fn next_page(&mut self) -> Result<Option<Vec<Erasure>>, ClientError> {
        let Some(request) = &self.request else {
            return Ok(None);
        };
        let erasures = self.client.erasures();
        let page = erasures.page(request.page_size, &request.page_token).await?;
        advance(&mut self.request, &page.next_page_token, |it| &mut it.page_token);
        Ok(Some(page.erasures))
    }

    /// Converts the pages into a stream of erasures, which ends after the first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<Erasure, ClientError>> + Send {
        stream::try_unfold(self, |mut pages| async move {
            Ok::<_, ClientError>(pages.next_page().await?.map(|page| (page, pages)))
        })
        .map_ok(|erasures| stream::iter(erasures).map(Ok))
        .try_flatten()
    }
}
