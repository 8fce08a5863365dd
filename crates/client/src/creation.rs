//! The calls that create conversations.

use eunoe_proto::chat::{
    Conversation, CreateConversationRequest, CreateConversationResponse, CreateConversationsRequest,
    create_result,
};
use eunoe_proto::rights::consent_service_client::ConsentServiceClient;
use eunoe_proto::rights::{StartConversationRequest, StartConversationResponse};
use eunoe_types::limits::BATCH_CONVERSATIONS_MAX;
use futures::future::join_all;
use prost::Message as _;

use crate::chat::present;
use crate::client::chat;
use crate::retry::{CallState, Repeat, ensure_request_id};
use crate::{Client, ClientError};

/// The most bytes of requests in one call, well below what a node accepts.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// The result of [`Client::create_conversation`].
#[derive(Clone)]
pub struct Created {
    /// The stored conversation.
    pub conversation: Conversation,
    /// False if the conversation already existed.
    pub created: bool,
}

fn created(reply: CreateConversationResponse) -> Result<Created, ClientError> {
    Ok(Created {
        conversation: present(reply.conversation)?,
        created: reply.created,
    })
}

impl Client {
    /// Creates a conversation for the client's tenant. Generates a random request id if it is empty.
    pub async fn create_conversation(
        &self,
        mut request: CreateConversationRequest,
    ) -> Result<Created, ClientError> {
        request.tenant = self.tenant().to_owned();
        ensure_request_id(&mut request.request_id);
        let reply = self
            .call(Repeat::Safe, request, |channel, request| async move {
                chat(channel).create_conversation(request).await
            })
            .await?;
        created(reply)
    }

    /// Creates any number of conversations with few calls, and returns each one's result in order. Each is retried as
    /// by [`Self::create_conversation`].
    pub async fn create_conversations(
        &self,
        mut requests: Vec<CreateConversationRequest>,
    ) -> Vec<Result<Created, ClientError>> {
        for request in &mut requests {
            request.tenant.clear();
            ensure_request_id(&mut request.request_id);
        }
        let mut results = Vec::with_capacity(requests.len());
        let mut rest = &requests[..];
        while !rest.is_empty() {
            let mut bytes = 0;
            let fitting = rest.iter().take(BATCH_CONVERSATIONS_MAX).take_while(|request| {
                bytes += request.encoded_len();
                bytes <= BATCH_BYTES_MAX
            });
            let (batch, later) = rest.split_at(fitting.count().max(1));
            results.extend(self.create_batch(batch).await);
            rest = later;
        }
        results
    }

    async fn create_batch(&self, batch: &[CreateConversationRequest]) -> Vec<Result<Created, ClientError>> {
        let request = CreateConversationsRequest {
            tenant: self.tenant().to_owned(),
            conversations: batch.to_vec(),
        };
        let rpc = |channel, request| async move { chat(channel).create_conversations(request).await };
        let alone = |request: &CreateConversationRequest| Box::pin(self.create_conversation(request.clone()));
        let state = CallState::within(self.timeouts().call);
        let (results, earlier) = match self
            .call_with_earlier_outcome(state, None, Repeat::Safe, request, rpc)
            .await
        {
            Ok((reply, earlier)) if reply.results.len() == batch.len() => (reply.results, earlier),
            Ok(_) => return vec![Err(ClientError::protocol_violation("a batch lacks results")); batch.len()],
            Err(error) => return vec![Err(error); batch.len()],
        };
        let results = results
            .into_iter()
            .zip(batch)
            .map(|(result, request)| async move {
                match present(result.result)? {
                    create_result::Result::Stored(reply) => created(reply),
                    create_result::Result::Error(status) => {
                        match ClientError::from_rpc(&status).after(earlier) {
                            error if error.is_retryable() => {
                                alone(request).await.map_err(|last| last.after(error.outcome))
                            }
                            error => Err(error),
                        }
                    }
                }
            });
        join_all(results).await
    }

    /// Records that a conversation's first visitor was shown a notice and consented, and creates the conversation.
    /// Generates a random request id if the conversation's is empty.
    pub async fn start_conversation(
        &self,
        mut request: StartConversationRequest,
    ) -> Result<StartConversationResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        if let Some(conversation) = &mut request.conversation {
            conversation.tenant.clear();
            ensure_request_id(&mut conversation.request_id);
        }
        let rpc = |channel, request| async move {
            ConsentServiceClient::new(channel)
                .start_conversation(request)
                .await
        };
        self.call(Repeat::Safe, request, rpc).await
    }
}
