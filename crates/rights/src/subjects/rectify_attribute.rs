//! Rectifies an attribute for a case. The DPO cannot read the old value, and need not know its purposes.

use eunoe_boxed::boxed;
use eunoe_chat::attribute_ids::attribute_id;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::permit::{self, Rules};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::keeping::Removal;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::policy::Purpose;
use eunoe_proto::rights::{Attribute, CaseStepKind, RectifyAttributeRequest, RectifyAttributeResponse};
use eunoe_types::{Kid, TenantId, limits};

use super::RightsService;
use super::attributes::{AttributeChange, minimised};

impl RightsService {
    /// Replaces or deletes an attribute wherever it is stored for a person, also under restriction.
    #[boxed]
    pub async fn rectify_attribute(
        &self,
        tenant: &TenantId,
        request: RectifyAttributeRequest,
        caller: &Caller,
    ) -> ApiResult<RectifyAttributeResponse> {
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        self.cases.require_identity(&subject, &request.case_id)?;
        let case = self.cases.case_of(&subject, Reach::Named, &request.case_id)?;
        let given = Attribute {
            name: request.name,
            value: request.value,
            submitted: true,
            ..Attribute::default()
        };
        let mut purposes = Vec::new();
        let replaced = Box::pin(self.replace_everywhere(&subject, &given, caller, &mut purposes)).await;
        match purposes.is_empty() {
            true => replaced?,
            false => replaced.map_err(ApiError::after_the_effect)?,
        }
        if purposes.is_empty() {
            return Err(ApiError::not_found(
                "name",
                "no such attribute is stored for a purpose that declares it and has not ended",
            ));
        }
        let noted = retry_conflicts(|| self.cases.note_action(&case)).await;
        noted.map_err(ApiError::after_the_effect)?;
        self.cases
            .note_step(tenant, &request.case_id, caller, CaseStepKind::Rectified)
            .await?;
        purposes.sort_unstable();
        purposes.dedup();
        Ok(RectifyAttributeResponse { purposes })
    }

    /// Adds each purpose to `changed` once its value is replaced, so that a failure can report a partial effect.
    async fn replace_everywhere(
        &self,
        subject: &Subject,
        given: &Attribute,
        caller: &Caller,
        changed: &mut Vec<String>,
    ) -> ApiResult<()> {
        let rules = self.gate.rules(subject.tenant)?;
        if let Some(refusal) = rules.pause() {
            return Err(refusal.into());
        }
        let purposes = rules.settings.policy.iter().flat_map(|policy| &policy.purposes);
        let purposes = Vec::from_iter(purposes.filter(|it| it.attributes.contains(&given.name)));
        let own = self.gate.keys(subject, Reach::Owned)?;
        for kid in own.without_waiting(Waiting::NotServed) {
            let owner = match subject.current_key() == Some(kid) {
                true => subject.clone(),
                false => Subject::of_key(&subject.tenant_id, subject.tenant, kid),
            };
            for purpose in &purposes {
                let change = AttributeChange {
                    purpose,
                    attributes: vec![minimised(purpose, given)?],
                    source: None,
                    removal: Removal::Exempt,
                };
                if self.has_value_in_use(&rules, kid, purpose, &given.name).await? {
                    Box::pin(self.write_attributes(&owner, change, caller)).await?;
                    changed.push(purpose.name.clone());
                }
            }
        }
        Ok(())
    }

    /// Whether a key has a value that is served, or will be again after a restriction or an objection. One whose
    /// purpose has ended or that has expired only waits for its removal, and a new value would bring it back.
    async fn has_value_in_use(
        &self,
        rules: &Rules,
        kid: Kid,
        purpose: &Purpose,
        name: &str,
    ) -> ApiResult<bool> {
        let records = self.context.records();
        let wanted = RecordName::new(Collection::Attribute, kid, attribute_id(&purpose.name, name));
        let prefix = RecordName::new(Collection::Attribute, kid, attribute_id(&purpose.name, ""));
        records.barriers(&prefix).await?;
        let rows = records.fetch_rows(&prefix, None, limits::PAGE_MAX).await?;
        let Some((_, row)) = rows.iter().find(|(stored, _)| stored.id == wanted.id) else {
            return Ok(false);
        };
        let refs = &row.sealed.refs;
        let cached = self.gate.status(rules, kid)?;
        let entry = permit::entry(cached.as_ref().map(|cached| &cached.status), &purpose.name);
        let has_ended = entry.is_some_and(|entry| {
            let has_current_key = permit::current_key(entry).is_some_and(|key| refs.contains(key));
            permit::ends(permit::state(entry)) || (entry.has_ended && !has_current_key)
        });
        Ok(!has_ended && self.context.keys.content_key(refs)?.is_some())
    }
}
