//! Why a token is rejected, and what its sender is to change.

use eunoe_cluster::api_error::ApiError;
use eunoe_types::ErrorCode;
use jsonwebtoken::errors::{Error, ErrorKind};

/// Why a token is rejected. Errors never quote the token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenError {
    /// The token is not a signed JSON Web Token.
    Malformed,
    /// The token exceeds the configured size.
    TooLong,
    /// The token's header names no key.
    NoKeyId,
    /// The token has expired.
    Expired,
    /// The token is not valid yet.
    NotYetValid,
    /// The issuer's key set has no usable key with the token's key id.
    UnknownKey,
    /// The token's algorithm is not one of its key's.
    Algorithm,
    /// The signature is wrong.
    Signature,
    /// No issuer is configured.
    NoIssuer,
    /// The token comes from another issuer.
    Issuer,
    /// Its issuer is not trusted for its role or its tenant.
    NotGranted,
    /// Its issuer is not trusted for its subject.
    SubjectPrefix,
    /// Its issuer may not name its agent.
    AgentPrefix,
    /// The token lasts longer than its issuer's may.
    Lifetime,
    /// The token is for another audience.
    Audience,
    /// A registered claim is missing or has the wrong type.
    Claims,
    /// The role claim does not have exactly one known role.
    Role,
    /// The tenant claim is missing or invalid.
    Tenant,
    /// The subject claim is invalid, or missing for a person's role.
    Subject,
    /// The claim that names an agent is invalid.
    Agent,
    /// The country claim is invalid.
    Country,
}

impl From<Error> for TokenError {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the library may add kinds")]
    fn from(error: Error) -> Self {
        match error.kind() {
            ErrorKind::ExpiredSignature => Self::Expired,
            ErrorKind::ImmatureSignature => Self::NotYetValid,
            ErrorKind::InvalidIssuer => Self::Issuer,
            ErrorKind::InvalidAudience => Self::Audience,
            ErrorKind::MissingRequiredClaim(_) | ErrorKind::InvalidClaimFormat(_) => Self::Claims,
            ErrorKind::Base64(_) | ErrorKind::Json(_) | ErrorKind::Utf8(_) | ErrorKind::InvalidToken => {
                Self::Malformed
            }
            _ => Self::Signature,
        }
    }
}

impl From<TokenError> for ApiError {
    fn from(error: TokenError) -> Self {
        let (reason, message) = match error {
            TokenError::Malformed => (
                "TOKEN_MALFORMED",
                "the authorization must be one bearer token: a signed JWT with a supported `alg` and no `crit`",
            ),
            TokenError::TooLong => (
                "TOKEN_MALFORMED",
                "the token is longer than its issuer's `token_bytes_max`; leave out claims such as groups",
            ),
            TokenError::NoKeyId => ("TOKEN_MALFORMED", "the token's header has no key id (`kid`)"),
            TokenError::Expired => ("TOKEN_EXPIRED", "the token has expired"),
            TokenError::NotYetValid => ("TOKEN_NOT_YET_VALID", "the token is not valid yet"),
            TokenError::UnknownKey => (
                "TOKEN_SIGNATURE",
                "the node's copy of the issuer's keys has no usable key with the token's `kid`",
            ),
            TokenError::Algorithm => (
                "TOKEN_SIGNATURE",
                "the token's `alg` is not an algorithm of the key that it names",
            ),
            TokenError::Signature => (
                "TOKEN_SIGNATURE",
                "the token is not signed by a key of the issuer",
            ),
            TokenError::NoIssuer => (
                "TOKEN_ISSUER",
                "this node accepts no tokens, because it has no `[identity.oidc]` or `[[identity.issuers]]`",
            ),
            TokenError::Issuer => (
                "TOKEN_ISSUER",
                "the token's `iss` is not exactly an `issuer` in the node's `[identity]`",
            ),
            TokenError::NotGranted => (
                "TOKEN_ISSUER",
                "the token's role or tenant is not among its issuer's `roles` and `tenants`",
            ),
            TokenError::SubjectPrefix => (
                "TOKEN_ISSUER",
                "the token's subject does not start with its issuer's `subject_prefix`",
            ),
            TokenError::AgentPrefix => (
                "TOKEN_ISSUER",
                "the token's `eunoe_agent` does not start with its issuer's `agent_prefix`",
            ),
            TokenError::Lifetime => (
                "TOKEN_ISSUER",
                "the token lasts longer than its issuer's `token_days_max`",
            ),
            TokenError::Audience => (
                "TOKEN_AUDIENCE",
                "the token's `aud` does not include its issuer's `audience`",
            ),
            TokenError::Claims => (
                "TOKEN_CLAIMS",
                "the token must have `iss`, `aud` and `exp`, and its times must be numbers of seconds",
            ),
            TokenError::Role => (
                "TOKEN_CLAIMS",
                "the token's role claim must name exactly one known role",
            ),
            TokenError::Tenant => (
                "TOKEN_CLAIMS",
                "the token's tenant claim must be a tenant's name, or `*` for an operator",
            ),
            TokenError::Subject => (
                "TOKEN_CLAIMS",
                "the token's subject claim must be an integer or a text of 1 to 128 bytes",
            ),
            TokenError::Agent => (
                "TOKEN_CLAIMS",
                "the token's `eunoe_agent` must be a reference of 1 to 128 bytes",
            ),
            TokenError::Country => (
                "TOKEN_CLAIMS",
                "the token's country claim must be a country's two-letter code",
            ),
        };
        ApiError::new(ErrorCode::Unauthenticated, reason, message)
    }
}
