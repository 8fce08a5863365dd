//! The tokens of privacy links (docs/adr/0036-requests-in-the-console.md).
//!
//! A token is `el1.TENANT.` and then, in base64: a MAC under the tenant's key, the person's key id, the times of issue
//! and expiry, and the person's reference in an envelope under their key. The id of the link's case may follow the
//! reference.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::keyed::keyed;
use eunoe_chat::wire::{id16, stored_time, timestamp};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env::SystemEntropy;
use eunoe_crypto::{ContentKey, KeyRefs, RecordAad, SecretBytes, open, seal};
use eunoe_proto::rights::{CaseOutcome, CaseStepKind, CreatePrivacyLinkRequest, CreatePrivacyLinkResponse};
use eunoe_types::{Decoder, ErrorCode, Kid, Retry, Role, TenantId, TimeMs};

use super::RequestService;

/// How the token of a privacy link starts. No JSON Web Token does.
pub const PREFIX: &str = "el1.";
/// Separates the MAC and the envelope from all other uses of their keys.
const LABEL: &str = "privacy link";
/// Ends the reference in an envelope with a case. No text contains this byte.
const CASE_FOLLOWS: u8 = 0xff;
/// Maximum bytes of a token.
const TOKEN_BYTES_MAX: usize = 1_024;
/// The default lifetime in seconds, and the longest that a person can give their own link.
const TTL_DEFAULT_S: u32 = 3_600;
const TTL_MAX_S: u32 = 72 * 3_600;

/// Whom a valid token stands for.
pub struct LinkHolder {
    /// The tenant.
    pub tenant: TenantId,
    /// The person's reference. `None` once they are erased.
    pub subject: Option<String>,
    /// When the token was issued.
    pub issued: TimeMs,
    /// When it expires.
    pub until: TimeMs,
}

fn not_valid() -> ApiError {
    ApiError::new(
        ErrorCode::Unauthenticated,
        "TOKEN_SIGNATURE",
        "the privacy link is incomplete, or not from this cluster",
    )
}

/// Splits a token into its tenant and its decoded rest.
fn split(token: &str) -> Option<(TenantId, Vec<u8>)> {
    let (tenant, rest) = token
        .strip_prefix(PREFIX)
        .filter(|rest| rest.len() <= TOKEN_BYTES_MAX)?
        .rsplit_once('.')?;
    Some((TenantId::new(tenant).ok()?, URL_SAFE_NO_PAD.decode(rest).ok()?))
}

impl RequestService {
    /// Returns a token for a person's privacy page.
    #[boxed]
    pub async fn create_privacy_link(
        &self,
        tenant_id: &TenantId,
        request: CreatePrivacyLinkRequest,
        caller: &Caller,
    ) -> ApiResult<CreatePrivacyLinkResponse> {
        let ttl_max = if caller.role == Role::Subject {
            TTL_DEFAULT_S
        } else {
            TTL_MAX_S
        };
        if request.ttl_seconds > ttl_max {
            return Err(ApiError::invalid(
                "ttl_seconds",
                format!("must be at most {ttl_max}"),
            ));
        }
        if caller.role == Role::Dpo && request.case_id.is_empty() {
            return Err(ApiError::invalid(
                "case_id",
                "must be set: the role dpo creates a link only for a case",
            ));
        }
        let subject = self.gate.known_subject(tenant_id, &request.subject).await?;
        let mut content = subject.reference.clone().into_bytes();
        if !request.case_id.is_empty() {
            self.cases.require_identity(&subject, &request.case_id)?;
            self.cases
                .note_step(tenant_id, &request.case_id, caller, CaseStepKind::LinkCreated)
                .await?;
            content.push(CASE_FOLLOWS);
            content.extend(id16("case_id", &request.case_id)?);
        }
        let tenant = self.context.known_tenant(tenant_id).await?;
        let kid = subject.kid()?;
        let ttl = Some(request.ttl_seconds)
            .filter(|ttl| *ttl > 0)
            .unwrap_or(TTL_DEFAULT_S);
        let issued = stored_time(self.context.now());
        let until = TimeMs(issued.0 + u64::from(ttl) * 1_000);
        let key = self.link_key(subject.tenant, kid)?.ok_or_else(ApiError::erased)?;
        let envelope = seal(&key, &self.link_aad(until)?, &content, &mut SystemEntropy);
        let envelope = envelope.map_err(|_| ApiError::internal("failed to encrypt a link"))?;
        let signed = [
            &kid.0[..],
            &issued.0.to_be_bytes(),
            &until.0.to_be_bytes(),
            &envelope,
        ]
        .concat();
        let all = [&keyed(&tenant, LABEL, &[&signed])[..], &signed].concat();
        Ok(CreatePrivacyLinkResponse {
            token: format!("{PREFIX}{tenant_id}.{}", URL_SAFE_NO_PAD.encode(all)),
            expire_time: Some(timestamp(until)),
        })
    }

    /// Verifies a token against this node's state.
    pub fn open_link(&self, token: &str) -> ApiResult<LinkHolder> {
        let (tenant_id, bytes) = split(token).ok_or_else(not_valid)?;
        let (mac, signed) = bytes.split_first_chunk::<16>().ok_or_else(not_valid)?;
        let tenant = self
            .context
            .keys
            .known_tenant(&tenant_id)?
            .ok_or_else(not_valid)?;
        let expected = SecretBytes::new(keyed(&tenant, LABEL, &[signed]).to_vec());
        if !expected.matches(&SecretBytes::new(mac.to_vec())) {
            return Err(not_valid());
        }
        let mut fields = Decoder::new(signed);
        let kid = Kid(fields.array().map_err(|_| not_valid())?);
        let mut time = || {
            fields
                .array()
                .map(|bytes| TimeMs(u64::from_be_bytes(bytes)))
                .map_err(|_| not_valid())
        };
        let issued = time()?;
        let until = time()?;
        if until <= stored_time(self.context.now()) {
            return Err(ApiError::new(
                ErrorCode::Unauthenticated,
                "TOKEN_EXPIRED",
                "the privacy link has expired",
            ));
        }
        if self.context.groups.key_state(&kid)?.is_none() {
            let error = ApiError::unavailable(
                "NO_QUORUM",
                "this node does not know the link's person yet; try another node",
            );
            return Err(ApiError {
                retry: Retry::OtherNode,
                ..error
            });
        }
        let subject = match self.link_key(tenant.key().kid(), kid)? {
            Some(key) => {
                let content = open(&key, &self.link_aad(until)?, fields.rest()).map_err(|_| not_valid())?;
                Some(self.unless_refused(tenant.key().kid(), content.expose())?)
            }
            None => None,
        };
        Ok(LinkHolder {
            tenant: tenant_id,
            subject,
            issued,
            until,
        })
    }

    /// Returns the reference in a link's envelope, unless its case was refused. A deleted case may have been.
    fn unless_refused(&self, tenant: Kid, content: &[u8]) -> ApiResult<String> {
        let mut parts = content.splitn(2, |byte| *byte == CASE_FOLLOWS);
        let reference = String::from_utf8_lossy(parts.next().unwrap_or_default()).into_owned();
        if let Some(id) = parts.next()
            && self
                .cases
                .case_with_id(tenant, id)?
                .is_none_or(|case| case.outcome() == CaseOutcome::Refused)
        {
            return Err(ApiError::new(
                ErrorCode::Unauthenticated,
                "TOKEN_REVOKED",
                "the privacy link has ended with its case",
            ));
        }
        Ok(reference)
    }

    /// Returns the key of a link's envelope, unless the person is fenced or erased.
    fn link_key(&self, tenant: Kid, person: Kid) -> ApiResult<Option<Arc<ContentKey>>> {
        let keys = &self.context.keys;
        let Some((tenant, person)) = keys.key(tenant)?.zip(keys.key(person)?) else {
            return Ok(None);
        };
        let refs = KeyRefs::new(vec![tenant.newest(), person.newest()]);
        keys.content_key(&refs.map_err(|_| ApiError::internal("failed to derive the key of a link"))?)
    }

    fn link_aad(&self, until: TimeMs) -> ApiResult<RecordAad<'static>> {
        Ok(RecordAad {
            realm: self.context.keys.unsealed()?.realm(),
            name: LABEL.as_bytes(),
            version: until.0,
        })
    }
}
