//! The facts that a notice and an export state: what the policy declares, and what only the cluster knows.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::placement::Site;
use eunoe_proto::policy::{ProcessingPolicy, Purpose};
use eunoe_proto::rights::ProcessingFacts;
use eunoe_types::Kid;

use super::PolicyService;

impl PolicyService {
    /// Returns the facts for the selected purposes of a policy.
    pub(crate) fn facts(
        &self,
        tenant: Kid,
        policy: ProcessingPolicy,
        is_selected: impl Fn(&Purpose) -> bool,
    ) -> ApiResult<ProcessingFacts> {
        let sites = self
            .context
            .groups
            .control()
            .with_view(control::storage_sites)??;
        let sites = sites.iter().filter_map(|site| Site::parse(site).ok());
        let countries: BTreeSet<&str> = sites.map(|site| site.country().code()).collect();
        let mut purposes = policy.purposes;
        let mut recipients = policy.recipients;
        purposes.retain(is_selected);
        recipients.retain(|recipient| {
            purposes
                .iter()
                .any(|purpose| purpose.recipients.contains(&recipient.name))
        });
        Ok(ProcessingFacts {
            controller: policy.controller,
            purposes,
            recipients,
            countries: countries.into_iter().map(str::to_owned).collect(),
            retentions: self.retention.applied_retentions(tenant)?,
        })
    }
}
