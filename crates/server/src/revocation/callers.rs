//! Refuses the calls of clients whose key or token is revoked.

use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::identity::revocations::{Revocations, Revoked};
use eunoe_custody::Keyring;
use eunoe_types::{ErrorCode, Outcome, Retry};
use futures::future::BoxFuture;

use crate::tls::ClientIdentity;

/// Checks callers against a node's revocations. The default refuses no caller.
#[derive(Clone, Default)]
pub struct RevokedCallers {
    revocations: Revocations,
    keyring: Option<Arc<Keyring>>,
}

impl RevokedCallers {
    /// Enforces `revocations`. The subjects of tokens are hashed with a key from `keyring`.
    pub fn new(revocations: Revocations, keyring: Arc<Keyring>) -> Self {
        Self {
            revocations,
            keyring: Some(keyring),
        }
    }

    /// Fails if the caller's key or token is revoked, or if this node cannot check that.
    pub(crate) fn check(&self, caller: &ClientIdentity) -> ApiResult<()> {
        let keyring = self.keyring.as_deref();
        self.revocations
            .read(|revoked| refusal(revoked, keyring, caller))
            .map_or(Ok(()), Err)
    }

    /// Completes with the error for a call in progress when [`check`](Self::check) starts to fail.
    pub(crate) fn until_refused(&self, caller: ClientIdentity) -> BoxFuture<'static, ApiError> {
        let keyring = self.keyring.clone();
        self.revocations.until(move |revoked| {
            Some(ApiError {
                outcome: Outcome::Unknown,
                ..refusal(revoked, keyring.as_deref(), &caller)?
            })
        })
    }
}

fn refusal(revoked: &Revoked, keyring: Option<&Keyring>, caller: &ClientIdentity) -> Option<ApiError> {
    if caller.key.is_some_and(|key| revoked.has_key(&key)) {
        let message = "the certificate's key is revoked";
        return Some(ApiError::new(ErrorCode::Unauthenticated, "KEY_REVOKED", message));
    }
    let may_be_revoked = caller.by_token && revoked.may_have_token(caller.issued);
    let subject = caller.subject.as_deref().filter(|_| may_be_revoked)?;
    let Some(keys) = keyring.and_then(|keyring| keyring.unsealed().ok()) else {
        let message = "without the root key, this node cannot check whether the token is revoked; use a \
                       newly issued token with `iat`, a certificate or another node";
        return Some(ApiError {
            retry: Retry::OtherNode,
            ..ApiError::unavailable("NODE_SEALED", message)
        });
    };
    if !revoked.has_token(&keys.token_subject(subject), caller.issued) {
        return None;
    }
    if caller.issued.is_none() {
        let message = "the subject's older tokens are revoked, and this one counts as old because its `iat` is \
                       missing, not a number of seconds, or in the future";
        return Some(ApiError::new(
            ErrorCode::Unauthenticated,
            "TOKEN_REVOKED",
            message,
        ));
    }
    Some(ApiError::new(
        ErrorCode::Unauthenticated,
        "TOKEN_REVOKED",
        "the token is revoked",
    ))
}
