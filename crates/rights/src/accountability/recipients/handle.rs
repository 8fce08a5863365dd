//! The handles by which recipients know people. A handle is a key id, encrypted deterministically for one
//! recipient (the SIV construction). Two recipients cannot match their handles, and a handle needs neither the
//! person's reference nor their key.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::call::keyed::lasting;
use eunoe_chat::gate::subject::Subject;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::hex_bytes::parse_hex;
use eunoe_keyring::Tenant;
use eunoe_proto::accountability::{
    GetHandlesRequest, GetHandlesResponse, WriteBackRequest, WriteBackResponse,
};
use eunoe_proto::rights::Attribute;
use eunoe_types::{Kid, TenantId};

use crate::accountability::AccountabilityService;
use crate::subjects::attributes::check_count;

fn masked(tenant: &Tenant, tag: &[u8], bytes: &[u8]) -> [u8; 16] {
    let mut mask = lasting(tenant, "handle mask", &[tag]);
    mask.iter_mut().zip(bytes).for_each(|(mask, byte)| *mask ^= byte);
    mask
}

fn seal(tenant: &Tenant, recipient: &str, kid: &[u8]) -> Vec<u8> {
    let tag = lasting(tenant, "handle", &[recipient.as_bytes(), kid]);
    [tag, masked(tenant, &tag, kid)].concat()
}

/// Returns a recipient's handle for a key id.
pub(super) fn handle(tenant: &Tenant, recipient: &str, kid: Kid) -> String {
    hex::encode(seal(tenant, recipient, &tenant.lasting_id(kid)))
}

/// Returns the key id in a handle that was made for this recipient.
fn open(tenant: &Tenant, recipient: &str, handle: &[u8; 32]) -> Option<Kid> {
    let kid = masked(tenant, &handle[..16], &handle[16..]);
    let expected = seal(tenant, recipient, &kid);
    // Comparing keyed hashes keeps the time of the comparison from revealing a valid prefix.
    let blinded = |bytes: &[u8]| lasting(tenant, "handle check", &[bytes]);
    (blinded(&expected) == blinded(handle)).then(|| Kid(tenant.lasting_id(Kid(kid))))
}

impl AccountabilityService {
    /// Returns the handle by which each recipient knows a person.
    #[boxed]
    pub async fn get_handles(
        &self,
        tenant: &TenantId,
        request: GetHandlesRequest,
    ) -> ApiResult<GetHandlesResponse> {
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        let tenant = self.context.known_tenant(tenant).await?;
        let kid = subject.kid()?;
        let recipients = self.gate.policy_of(subject.tenant)?.recipients.into_iter();
        let handles = recipients.map(|it| (it.name.clone(), handle(&tenant, &it.name, kid)));
        Ok(GetHandlesResponse {
            handles: handles.collect(),
        })
    }

    /// Stores attributes that a recipient has changed.
    #[boxed]
    pub async fn write_back(
        &self,
        tenant_id: &TenantId,
        request: WriteBackRequest,
        caller: &Caller,
    ) -> ApiResult<WriteBackResponse> {
        caller.check_recipient(&request.recipient)?;
        check_count(request.attributes.len())?;
        let handle =
            parse_hex(&request.handle).ok_or_else(|| ApiError::invalid("handle", "must be 64 hex digits"))?;
        let tenant = self.context.start_call(tenant_id).await?;
        let purpose = self.gate.declared(tenant, &request.purpose)?;
        if !purpose.recipients.contains(&request.recipient) {
            return Err(ApiError::invalid(
                "recipient",
                "must be a recipient of the purpose",
            ));
        }
        let kid = open(
            &*self.context.known_tenant(tenant_id).await?,
            &request.recipient,
            &handle,
        );
        let kid = kid.ok_or_else(|| ApiError::not_found("handle", "the recipient has no such handle"))?;
        if !self.context.groups.is_in_use(kid)? {
            return Err(ApiError::erased());
        }
        let attribute = |(name, value)| Attribute {
            name,
            value,
            submitted: true,
            ..Attribute::default()
        };
        let given: Vec<Attribute> = request.attributes.into_iter().map(attribute).collect();
        let subject = Subject::of_key(tenant_id, tenant, kid);
        let stored = self
            .rights
            .store_attributes(subject, &purpose, &given, caller, Some(&request.recipient))
            .await?;
        Ok(WriteBackResponse {
            attributes: stored.into_iter().map(|it| (it.name, it.value)).collect(),
        })
    }
}
