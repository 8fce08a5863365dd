//! The brake on mass erasure: its setting, and the decisions about the erasures that it holds.

use eunoe_proto::erasure::{
    DecideBrakedErasuresRequest, ErasureBrake, GetErasureBrakeRequest, GetErasureBrakeResponse,
    SetErasureBrakeRequest,
};

use crate::erasure::stub;
use crate::retry::Repeat;
use crate::{Client, ClientError};

/// The result of [`Client::decide_braked_erasures`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrakeOutcome {
    /// The erasures that were released or cancelled or, in a dry run, selected. A page that had to be repeated counts
    /// only what its last attempt decided.
    pub decided: u64,
    /// The selected ones that still wait.
    pub refused: u64,
}

impl Client {
    /// Sets the brake of a tenant or, with `None`, of all tenants that have none of their own. Without `brake`, it
    /// removes that setting. It needs the role operator.
    pub async fn set_erasure_brake(
        &self,
        tenant: Option<&str>,
        brake: Option<ErasureBrake>,
    ) -> Result<(), ClientError> {
        let request = SetErasureBrakeRequest {
            tenant: tenant.unwrap_or_default().to_owned(),
            brake,
        };
        let rpc = |channel, request| async move { stub(channel).set_erasure_brake(request).await };
        self.call(Repeat::Safe, request, rpc).await.map(drop)
    }

    /// Returns the brake of the client's tenant, and how many erasures it holds.
    pub async fn erasure_brake(&self) -> Result<GetErasureBrakeResponse, ClientError> {
        let request = GetErasureBrakeRequest {
            tenant: self.tenant().to_owned(),
        };
        let rpc = |channel, request| async move { stub(channel).get_erasure_brake(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Releases or cancels all selected erasures, page by page. It needs the role dpo, and is safe to repeat.
    pub async fn decide_braked_erasures(
        &self,
        mut request: DecideBrakedErasuresRequest,
    ) -> Result<BrakeOutcome, ClientError> {
        request.tenant = self.tenant().to_owned();
        let mut decided = 0;
        loop {
            let pass = self.decide_once(request.clone()).await?;
            decided += pass.decided;
            // One erasure can keep another from being cancelled, until it is cancelled itself.
            if pass.refused == 0 || pass.decided == 0 {
                return Ok(BrakeOutcome { decided, ..pass });
            }
        }
    }

    async fn decide_once(
        &self,
        mut request: DecideBrakedErasuresRequest,
    ) -> Result<BrakeOutcome, ClientError> {
        let mut outcome = BrakeOutcome::default();
        loop {
            let rpc = |channel, request| async move { stub(channel).decide_braked_erasures(request).await };
            let page = self.call(Repeat::Safe, request.clone(), rpc).await?;
            outcome.decided += page.decided;
            outcome.refused += page.refused;
            if page.next_page_token.is_empty() {
                return Ok(outcome);
            }
            request.page_token = page.next_page_token;
        }
    }
}
