//! Stores the evidence of decisions. A linked visitor's decision binds their person too, who therefore gets a copy
//! under the same id. It outlives the visitor's erasure.

use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::is_conflict;
use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_proto::rights::{NoticeShown, PurposeDecision};
use eunoe_types::{Kid, TenantId};

use super::RightsService;
use super::family::Family;
use super::notices::shown_name;

/// Bytes of a decision's id in a history: its time, and a keyed hash.
pub(super) const DECISION_ID_BYTES: usize = 12;

impl RightsService {
    /// Adds a decision to a person's history. Adding it again has no effect.
    pub(super) async fn store_evidence(
        &self,
        subject: &Subject,
        decision: &PurposeDecision,
    ) -> ApiResult<()> {
        let name = self
            .decision_name(&subject.tenant_id, subject.kid()?, decision)
            .await?;
        let owner = self.family(subject.tenant, &[name.owner])?.person();
        if owner != name.owner {
            self.put_decision(
                subject.tenant,
                RecordName {
                    owner,
                    ..name.clone()
                },
                decision,
            )
            .await?;
        }
        self.put_decision(subject.tenant, name, decision).await
    }

    /// Copies to a person the evidence of a visitor's earlier decisions that a link makes theirs.
    pub(super) async fn share_evidence(
        &self,
        tenant_id: &TenantId,
        family: &Family,
        made: &[(Kid, PurposeDecision)],
    ) -> ApiResult<()> {
        let records = self.context.records();
        let person = family.first();
        for (kid, decision) in made
            .iter()
            .filter(|(_, it)| person.state(&it.purpose) == it.state())
        {
            let name = self.decision_name(tenant_id, *kid, decision).await?;
            records.barriers(&name).await?;
            if let Some(stored) = records.fetch::<PurposeDecision>(&name).await? {
                self.put_decision(
                    family.tenant,
                    RecordName {
                        owner: person.kid,
                        ..name
                    },
                    &stored.value,
                )
                .await?;
            }
            if !decision.notice.is_empty()
                && let Some(shown) = self
                    .shown(&[*kid], &decision.notice, decision.notice_version)
                    .await?
            {
                self.keep_notice(family.tenant, person.kid, &shown).await?;
            }
        }
        Ok(())
    }

    /// Gives a person the record of the notice to which their consent refers, unless they have one.
    pub(super) async fn keep_notice(&self, tenant: Kid, person: Kid, shown: &NoticeShown) -> ApiResult<()> {
        let records = self.context.records();
        let name = shown_name(person, &shown.notice, shown.version)?;
        if records.fetch::<NoticeShown>(&name).await?.is_some() {
            return Ok(());
        }
        let write = records.put(name, &[tenant], Expected::Absent, shown)?;
        match records.write_data(vec![write]).await {
            Err(error) if is_conflict(&error) => Ok(()),
            written => written,
        }
    }

    pub(super) async fn decision_name(
        &self,
        tenant: &TenantId,
        kid: Kid,
        decision: &PurposeDecision,
    ) -> ApiResult<RecordName> {
        let time = stored_time(decision.time).0.to_be_bytes();
        let state = decision.state.to_be_bytes();
        let tenant = self.context.known_tenant(tenant).await?;
        // The id must not reveal the decision, which the plaintext of a row key would.
        let unique = [
            b"\xffdecision",
            &tenant.lasting_id(kid)[..],
            &time,
            &state,
            decision.purpose.as_bytes(),
        ]
        .concat();
        let unique = tenant.lasting_lookup().message_id(&unique);
        Ok(RecordName::new(
            Collection::Decision,
            kid,
            [&time[..], &unique.0[..DECISION_ID_BYTES - time.len()]].concat(),
        ))
    }

    async fn put_decision(&self, tenant: Kid, name: RecordName, decision: &PurposeDecision) -> ApiResult<()> {
        let write = self
            .context
            .records()
            .put(name, &[tenant], Expected::Any, decision)?;
        self.context.records().write_data(vec![write]).await
    }
}
