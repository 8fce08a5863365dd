//! Fetches what both a command and a page of the console show.

use eunoe_cli_common::context::{dpo_client, operator_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::millis;
use eunoe_cli_common::options::Global;
use eunoe_client::Client;
use eunoe_client::accountability_types::{
    Breach, CheckTenantRequest, Finding, GetRecordOfProcessingRequest, ListBreachesRequest,
    RecordOfProcessing, Severity,
};
use eunoe_client::types::{FindSubjectsRequest, FindSubjectsResponse, FoundSubject};
use eunoe_types::Role;

/// Checks the tenant's documents, recipients and deadlines.
pub async fn check_tenant(global: &Global) -> Result<Vec<Finding>, Failure> {
    let client = tenant_client_as(global, Role::Dpo).await?;
    Ok(client.check_tenant(CheckTenantRequest::default()).await?.findings)
}

/// Names the caller's tenants that have no processing policy. The nodes refuse those by default.
pub async fn check_policies(global: &Global) -> Result<Vec<Finding>, Failure> {
    let lacking = dpo_client(global)
        .await?
        .policies()
        .tenants_without_policy()
        .await?;
    let finding = |severity: Severity, message, fix: &str| Finding {
        check: "policy".to_owned(),
        severity: severity.into(),
        message,
        fix: fix.to_owned(),
        article: String::new(),
    };
    let fix = "Create one with `eunoe policy init`, and apply it. Until then, nodes refuse the tenant unless they have \
               `limits.require_policy = false`.";
    let lacks = |tenant| {
        finding(
            Severity::Failure,
            format!("The tenant {tenant} has no processing policy."),
            fix,
        )
    };
    Ok(match lacking.is_empty() {
        true => vec![finding(
            Severity::Ok,
            "Every tenant of this credential has a processing policy.".to_owned(),
            "",
        )],
        false => lacking.into_iter().map(lacks).collect(),
    })
}

/// Checks the cluster's health.
pub async fn check_cluster(global: &Global) -> Result<Vec<Finding>, Failure> {
    let client = operator_client(global, None).await?;
    let findings = client.cluster().check().await?;
    Ok(findings)
}

/// Fetches the tenant's record.
pub async fn fetch_record(global: &Global) -> Result<RecordOfProcessing, Failure> {
    let client = tenant_client_as(global, Role::Dpo).await?;
    let request = GetRecordOfProcessingRequest::default();
    let response = client.get_record_of_processing(request).await?;
    Ok(response.record.unwrap_or_default())
}

/// Returns the tenant's breaches, earliest deadline first.
pub async fn list_breaches(client: &Client) -> Result<Vec<Breach>, Failure> {
    let mut breaches = Vec::<Breach>::new();
    let mut page_token = String::new();
    loop {
        let request = ListBreachesRequest {
            page_token,
            ..Default::default()
        };
        let page = client.list_breaches(request).await?;
        breaches.extend(page.breaches);
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    breaches.sort_by_key(|breach| breach.due_time.as_ref().map(millis));
    Ok(breaches)
}

/// Adds one page of a search for people to `found`, and returns the rest of the response.
pub async fn find_page(
    client: &Client,
    request: FindSubjectsRequest,
    found: &mut Vec<FoundSubject>,
) -> Result<FindSubjectsResponse, Failure> {
    let mut page = client.find_subjects(request).await?;
    for more in std::mem::take(&mut page.subjects) {
        let Some(known) = found.iter_mut().find(|known| known.subject == more.subject) else {
            found.push(more);
            continue;
        };
        known.by_reference |= more.by_reference;
        known.attributes.extend(more.attributes);
        known.attributes.sort_unstable();
        known.attributes.dedup();
        known.own_messages += more.own_messages;
        known.staff_messages += more.staff_messages;
        known.conversations += more.conversations;
        known.first_time = known
            .first_time
            .into_iter()
            .chain(more.first_time)
            .min_by_key(millis);
        known.last_time = known
            .last_time
            .into_iter()
            .chain(more.last_time)
            .max_by_key(millis);
    }
    Ok(page)
}
