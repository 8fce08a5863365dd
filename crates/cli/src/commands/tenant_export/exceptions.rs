//! Keeps an export from using an exception to a restriction that its user did not name.

use std::collections::BTreeSet;

use eunoe_client::types::{GetProcessingPolicyRequest, GetSubjectRequest};
use eunoe_client::{Client, ClientError, ErrorCode};

/// Returns the tenant's purposes that continue under a restriction.
pub(super) async fn exempt_purposes(client: &Client) -> Result<Vec<String>, ClientError> {
    let policy = client
        .get_processing_policy(GetProcessingPolicyRequest::default())
        .await?
        .policy;
    let purposes = policy.into_iter().flat_map(|policy| policy.purposes);
    Ok(purposes
        .filter(|it| it.restriction_exception)
        .map(|it| it.name)
        .collect())
}

/// Returns whether any of these people is restricted.
pub(super) async fn any_restricted(client: &Client, people: BTreeSet<String>) -> Result<bool, ClientError> {
    for subject in people.into_iter().filter(|subject| !subject.is_empty()) {
        let request = GetSubjectRequest {
            subject,
            ..Default::default()
        };
        let status = match client.get_subject(request).await {
            Err(error) if error.code == ErrorCode::NotFound => continue,
            response => response?.status.unwrap_or_default(),
        };
        if status.restriction.is_some() || status.erasure_deferred {
            return Ok(true);
        }
    }
    Ok(false)
}
