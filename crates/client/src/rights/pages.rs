//! Pagination of cases and of a person's decisions, page by page or as a stream of items.

use eunoe_proto::rights::{
    Case, ListCasesRequest, ListConsentsRequest, ListConsentsResponse, PurposeDecision,
};
use futures::stream::{self, Stream, StreamExt as _, TryStreamExt as _};

use crate::pages::advance;
use crate::{Client, ClientError};

impl Client {
    /// Lists open cases by deadline, or closed ones by id, in pages. `page_size` is at most 200, and 0
    /// selects the server's default. No request is sent until the first page is read.
    pub fn case_pages(&self, closed: bool, page_size: i32) -> CasePages {
        let request = ListCasesRequest {
            closed,
            page_size,
            ..Default::default()
        };
        CasePages {
            client: self.clone(),
            request: Some(request),
        }
    }

    /// Lists a person's decisions in pages, oldest first. `page_size` is at most 1,000, and 0 selects the
    /// server's default. No request is sent until the first page is read.
    pub fn consent_pages(&self, subject: &str, page_size: i32) -> ConsentPages {
        let request = ListConsentsRequest {
            subject: subject.to_owned(),
            page_size,
            ..Default::default()
        };
        ConsentPages {
            client: self.clone(),
            request: Some(request),
        }
    }
}

/// Pages of cases. See [`Client::case_pages`].
pub struct CasePages {
    client: Client,
    request: Option<ListCasesRequest>,
}

impl CasePages {
    /// Returns the next page, or `None` after the last one. After an error, the next call requests the same
    /// page again.
    pub async fn next_page(&mut self) -> Result<Option<Vec<Case>>, ClientError> {
        let Some(request) = &self.request else {
            return Ok(None);
        };
        let page = self.client.list_cases(request.clone()).await?;
        advance(&mut self.request, &page.next_page_token, |it| &mut it.page_token);
        Ok(Some(page.cases))
    }

    /// Converts the pages into a stream of cases, which ends after the first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<Case, ClientError>> + Send {
        stream::try_unfold(self, |mut pages| async move {
            Ok::<_, ClientError>(pages.next_page().await?.map(|page| (page, pages)))
        })
        .map_ok(|items| stream::iter(items).map(Ok))
        .try_flatten()
    }
}

/// Pages of a person's decisions. See [`Client::consent_pages`].
pub struct ConsentPages {
    client: Client,
    request: Option<ListConsentsRequest>,
}

impl ConsentPages {
    /// Returns the next page, or `None` after the last one. After an error, the next call requests the same
    /// page again.
    pub async fn next_page(&mut self) -> Result<Option<ListConsentsResponse>, ClientError> {
        let Some(request) = &self.request else {
            return Ok(None);
        };
        let page = self.client.list_consents(request.clone()).await?;
        advance(&mut self.request, &page.next_page_token, |it| &mut it.page_token);
        Ok(Some(page))
    }

    /// Converts the pages into a stream of all decisions, which ends after the first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<PurposeDecision, ClientError>> + Send {
        stream::try_unfold(self, |mut pages| async move {
            Ok::<_, ClientError>(pages.next_page().await?.map(|page| (page.history, pages)))
        })
        .map_ok(|items| stream::iter(items).map(Ok))
        .try_flatten()
    }
}
