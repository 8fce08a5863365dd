//! The export of everything that is stored about a person.

use eunoe_proto::rights::export_subject_response::Item;
use eunoe_proto::rights::subject_service_client::SubjectServiceClient;
use eunoe_proto::rights::{ExportSubjectRequest, ExportSubjectResponse};
use futures::stream::{self, Stream};

use crate::channels::Connection;
use crate::client::RESPONSE_BYTES_MAX;
use crate::resumable_stream::ResumableStream;
use crate::{Client, ClientError};

fn stub(channel: Connection) -> SubjectServiceClient<Connection> {
    SubjectServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

/// The items of an export. See [`Client::export_subject`].
pub struct ExportStream {
    stream: ResumableStream<ExportSubjectResponse>,
    request: ExportSubjectRequest,
    first: Option<ExportSubjectResponse>,
    /// Set after the summary or an error.
    end: Option<Result<(), ClientError>>,
}

impl Client {
    /// Starts an export of a person's data (GDPR Art. 15 and 20).
    ///
    /// The call is retried until the first item arrives. After that an export cannot be resumed: if it fails,
    /// discard its items and start another.
    pub async fn export_subject(
        &self,
        mut request: ExportSubjectRequest,
    ) -> Result<ExportStream, ClientError> {
        request.tenant = self.tenant().to_owned();
        let mut export = ExportStream {
            stream: ResumableStream::new(self.clone()),
            request,
            first: None,
            end: None,
        };
        loop {
            match export.receive().await {
                Ok(first) => {
                    export.first = Some(first);
                    return Ok(export);
                }
                Err(error) => export.stream.recover(error).await?,
            }
        }
    }
}

impl ExportStream {
    /// Returns the next item, or `None` after the summary. A stream that ends without it is an error.
    /// After an error, every later call returns that error again.
    ///
    /// This method is cancel-safe.
    pub async fn next(&mut self) -> Result<Option<ExportSubjectResponse>, ClientError> {
        if let Some(end) = &self.end {
            return end.clone().map(|()| None);
        }
        let received = match self.first.take() {
            Some(first) => Ok(first),
            None => self.receive().await,
        };
        self.end = match &received {
            Ok(response) => matches!(response.item, Some(Item::Summary(_))).then_some(Ok(())),
            Err(error) => Some(Err(error.clone())),
        };
        received.map(Some)
    }

    /// Converts the export into a stream of items, which ends after the summary or the first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<ExportSubjectResponse, ClientError>> + Send {
        stream::try_unfold(self, |mut export| async move {
            Ok::<_, ClientError>(export.next().await?.map(|item| (item, export)))
        })
    }

    async fn receive(&mut self) -> Result<ExportSubjectResponse, ClientError> {
        let rpc = |connection, request| async move { stub(connection).export_subject(request).await };
        self.stream.receive(&self.request, rpc).await
    }
}
