//! A tenant's processing policy, and consents under it.

use eunoe_client::types::{
    ConsentMethod, Controller, CreateConversationRequest, LegalBasis, Notice, ProcessingPolicy, Purpose,
    PutProcessingPolicyRequest, RecordConsentRequest, RecordNoticeShownRequest, StartConversationRequest,
};
use eunoe_client::{Client, ClientError};

use crate::cases::PURPOSE;

const NOTICE: &str = "chat";
/// The policy's second purpose, which always needs consent.
pub const OTHER_PURPOSE: &str = "marketing";

/// Applies the policy as the tenant's DPO. `basis` is the legal basis of [`PURPOSE`].
pub async fn put_policy(dpo: &Client, basis: LegalBasis) -> Result<(), ClientError> {
    let request = PutProcessingPolicyRequest {
        policy: Some(policy(basis)),
        ..Default::default()
    };
    dpo.put_processing_policy(request).await?;
    Ok(())
}

fn policy(basis: LegalBasis) -> ProcessingPolicy {
    let purpose = |name: &str, basis: LegalBasis| Purpose {
        name: name.into(),
        description: "A purpose of the benchmark".into(),
        basis: basis.into(),
        categories: vec!["messages".into()],
        ..Default::default()
    };
    ProcessingPolicy {
        controller: Some(Controller {
            name: "Example GmbH".into(),
            contact: "privacy@example.com".into(),
            ..Default::default()
        }),
        purposes: vec![
            purpose(OTHER_PURPOSE, LegalBasis::Consent),
            purpose(PURPOSE, basis),
        ],
        notices: vec![Notice {
            name: NOTICE.into(),
            language: "en".into(),
            purposes: vec![OTHER_PURPOSE.into(), PURPOSE.into()],
            text: "We store this chat.".into(),
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// Creates a conversation whose visitor has seen the notice and consented to [`PURPOSE`], and returns its id.
pub async fn start(client: &Client, conversation: CreateConversationRequest) -> Result<String, ClientError> {
    let request = StartConversationRequest {
        conversation: Some(conversation),
        notice: NOTICE.into(),
        notice_version: 1,
        consented_purposes: vec![PURPOSE.into()],
        method: ConsentMethod::Checkbox.into(),
        ..Default::default()
    };
    let started = client.start_conversation(request).await?;
    Ok(started.conversation.unwrap_or_default().id)
}

/// Records that a person saw the notice and consented to a purpose.
pub async fn consent(client: &Client, subject: &str, purpose: &str) -> Result<(), ClientError> {
    let shown = RecordNoticeShownRequest {
        subject: subject.into(),
        notice: NOTICE.into(),
        version: 1,
        ..Default::default()
    };
    client.record_notice_shown(shown).await?;
    let consent = RecordConsentRequest {
        subject: subject.into(),
        purpose: purpose.into(),
        notice: NOTICE.into(),
        notice_version: 1,
        method: ConsentMethod::Checkbox.into(),
        ..Default::default()
    };
    client.record_consent(consent).await?;
    Ok(())
}
