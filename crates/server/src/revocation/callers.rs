//! Refuses the calls of clients whose key or token is revoked.

use std::sync::Arc;

use eunoe_chat::gate::PolicyGate;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::identity::revocations::Revocations;
use eunoe_keyring::Keyring;
use eunoe_types::{ErrorCode, Outcome, Retry, TenantId};
use futures::future::BoxFuture;

use crate::tls::{ClientIdentity, TenantScope};

/// Returns the name under which tokens are revoked in one tenant, or with `None` in all.
pub(crate) fn scoped_name(scope: Option<&TenantId>, name: &str) -> String {
    match scope {
        Some(tenant) => format!("\0tenant {tenant}\0{name}"),
        None => name.to_owned(),
    }
}

/// Checks callers against a node's revocations. The default refuses no caller.
#[derive(Clone, Default)]
pub struct RevokedCallers {
    revocations: Revocations,
    names: Option<(Arc<Keyring>, Arc<PolicyGate>)>,
}

impl RevokedCallers {
    /// Enforces `revocations`. The subjects of tokens are resolved by `people`, and hashed with a key from `keyring`.
    pub fn new(revocations: Revocations, keyring: Arc<Keyring>, people: Arc<PolicyGate>) -> Self {
        Self {
            revocations,
            names: Some((keyring, people)),
        }
    }

    /// Fails if the caller's key or token is revoked, or if this node cannot check that.
    pub(crate) fn check(&self, caller: &ClientIdentity) -> ApiResult<()> {
        if caller.key.is_some_and(|key| self.revocations.has_key(&key)) {
            let message = "the certificate's key is revoked";
            return Err(ApiError::new(ErrorCode::Unauthenticated, "KEY_REVOKED", message));
        }
        let message = match (self.has_token_of(caller)?, caller.issued) {
            (false, _) => return Ok(()),
            (true, Some(_)) => "the token is revoked",
            (true, None) => {
                "the subject's older tokens are revoked, and this one counts as old because its `iat` is \
                 missing, not a number of seconds, or in the future"
            }
        };
        Err(ApiError::new(
            ErrorCode::Unauthenticated,
            "TOKEN_REVOKED",
            message,
        ))
    }

    /// Completes with the error for a call in progress when [`check`](Self::check) starts to fail.
    pub(crate) fn until_refused(&self, caller: Arc<ClientIdentity>) -> BoxFuture<'static, ApiError> {
        let callers = self.clone();
        let mut changes = self.revocations.watch();
        Box::pin(async move {
            loop {
                if let Err(error) = callers.check(&caller) {
                    return ApiError {
                        outcome: Outcome::Unknown,
                        ..error
                    };
                }
                let _sender_is_alive = changes.changed().await;
            }
        })
    }

    fn has_token_of(&self, caller: &ClientIdentity) -> ApiResult<bool> {
        let may_be_revoked = caller.by_token && self.revocations.read(|it| it.may_have_token(caller.issued));
        let Some(subject) = caller.subject.as_deref().filter(|_| may_be_revoked) else {
            return Ok(false);
        };
        let Some((Ok(keys), people)) = self
            .names
            .as_ref()
            .map(|(keyring, people)| (keyring.unsealed(), people))
        else {
            let message = "without the root key, this node cannot check whether the token is revoked; use a \
                           newly issued token with `iat`, a certificate or another node";
            return Err(ApiError {
                retry: Retry::OtherNode,
                ..ApiError::unavailable("NODE_SEALED", message)
            });
        };
        let others = match &caller.tenant {
            TenantScope::Name(tenant) => people.names_of_token(tenant, subject)?,
            TenantScope::Any => Vec::new(),
        };
        let mut hashes = others
            .iter()
            .map(String::as_str)
            .chain([subject])
            .flat_map(|name| [None, caller.tenant.name()].map(|scope| scoped_name(scope, name)))
            .map(|name| keys.token_subject(&name));
        Ok(self
            .revocations
            .read(|it| hashes.any(|hash| it.has_token(&hash, caller.issued))))
    }
}
