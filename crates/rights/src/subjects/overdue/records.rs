//! Deletes the records of an expired day. The recipients of an attribute get an update, so that their copy ends too.

use eunoe_boxed::boxed;
use eunoe_chat::attribute_ids::attribute_id;
use eunoe_chat::gate::permit::{self, Rules};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::storage::keeping::{Keeping, Kept, Removal};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::VersionsUnderKey;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::policy::Purpose;
use eunoe_proto::record::{ExpiredAttributes, Job};
use eunoe_types::{Fault, Kid, TenantId};
use futures::future::try_join_all;
use prost::Message as _;
use prost::bytes::Bytes;

use crate::stored::{fence_of, stored_kid};
use crate::subjects::RightsService;
use crate::subjects::reinstate::reinstatement_of;

/// Which records of a day are deleted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Which {
    /// All that nothing keeps, because the day's key stays.
    Unkept,
    /// Only the attributes that have recipients. The erasure of the day's key removes the rest.
    Shared,
}

impl RightsService {
    /// Precedes the erasure of an expired day key, after which nobody could tell the recipients what has expired.
    #[boxed]
    pub async fn announce_expiry(&self, tenant: Kid, day: Kid) -> ApiResult<()> {
        let rules = self.gate.rules(tenant)?;
        let mut purposes = rules.settings.policy.iter().flat_map(|policy| &policy.purposes);
        if purposes.all(|it| it.recipients.is_empty() || it.attributes.is_empty()) {
            return Ok(());
        }
        let keeping = Keeping::of(self.context.records(), tenant);
        self.delete_expired(keeping, day, Which::Shared, &mut keeping.start()?)
            .await
    }

    pub(super) async fn delete_expired(
        &self,
        keeping: Keeping<'_>,
        day: Kid,
        which: Which,
        kept: &mut Kept,
    ) -> ApiResult<()> {
        let records = self.context.records();
        let rules = self.gate.rules(keeping.tenant)?;
        for group in records.groups.data() {
            let mut after = None;
            loop {
                let page = group.ask(VersionsUnderKey { kid: day, after }).await?;
                after = page.last().map(|(name, _)| name.clone());
                let mut silent = Vec::new();
                let mut announced = Vec::new();
                for (name, version) in page {
                    let Some(version) = version else { continue };
                    if which == Which::Shared && name.collection != Collection::Attribute {
                        continue;
                    }
                    if let Err(keeper) = keeping.record(&name, Removal::ByController).await? {
                        kept.note(keeper);
                        continue;
                    }
                    let updates = Box::pin(self.updates_for_expiry(keeping.tenant, &rules, &name)).await?;
                    let deletion = RecordWrite::delete(name, Expected::Version(version));
                    match updates.is_empty() {
                        true => silent.extend((which == Which::Unkept).then_some(deletion)),
                        false => announced.push([updates, vec![deletion]].concat()),
                    }
                }
                // This may delete an earlier update, which a new one must not have replaced yet.
                records.write_data(silent).await?;
                try_join_all(announced.into_iter().map(|writes| records.write_data(writes))).await?;
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Returns the updates that tell the recipients of a record's expiry. Only an attribute has any.
    async fn updates_for_expiry(
        &self,
        tenant: Kid,
        rules: &Rules,
        name: &RecordName,
    ) -> ApiResult<Vec<RecordWrite>> {
        if name.collection != Collection::Attribute {
            return Ok(Vec::new());
        }
        let mut purposes = rules.settings.policy.iter().flat_map(|policy| &policy.purposes);
        let purpose = purposes.find(|it| name.id.starts_with(&attribute_id(&it.name, "")));
        let (Some(purpose), Some(tenant_id)) = (purpose, self.context.tenant_name(tenant)?) else {
            return Ok(Vec::new());
        };
        if self.context.groups.is_in_use(name.owner)? {
            let subject = Subject::of_key(&tenant_id, tenant, name.owner);
            return self.updates_of(&subject, rules, purpose).await;
        }
        // Nothing can be written under a fence, so a cancellation catches up.
        if let Some((_, erasure)) = fence_of(&self.context, name.owner)?
            && erasure.target != tenant
            && !purpose.recipients.is_empty()
        {
            let expired = ExpiredAttributes {
                person: name.owner.0.to_vec().into(),
                purpose: purpose.name.clone(),
            };
            let expired = Bytes::from(expired.encode_to_vec());
            let note = |job: &mut Job| {
                let known = &mut reinstatement_of(job, &tenant_id).expired;
                known.extend((!known.contains(&expired)).then(|| expired.clone()));
            };
            self.change_job(tenant, erasure.target, &note).await?;
        }
        Ok(Vec::new())
    }

    /// Tells the recipients of the attributes that expired while an erasure was waiting.
    pub(in crate::subjects) async fn announce_missed_expiry(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        missed: &[Bytes],
    ) -> ApiResult<()> {
        let rules = self.gate.rules(tenant)?;
        for encoded in missed {
            let expired = ExpiredAttributes::decode(&encoded[..])
                .map_err(|_| Fault::broken("a job's expired attributes do not decode"))?;
            let person = stored_kid(&expired.person)?;
            if let Some(purpose) = rules.purpose(&expired.purpose)
                && self.context.groups.is_in_use(person)?
            {
                let subject = Subject::of_key(tenant_id, tenant, person);
                let updates = self.updates_of(&subject, &rules, purpose).await?;
                self.context.records().write_data(updates).await?;
            }
        }
        Ok(())
    }

    async fn updates_of(
        &self,
        subject: &Subject,
        rules: &Rules,
        purpose: &Purpose,
    ) -> ApiResult<Vec<RecordWrite>> {
        let status = self.gate.status(rules, subject.kid()?)?;
        let entry = permit::entry(status.as_ref().map(|it| &it.status), &purpose.name);
        // The recipients were told to delete all of the purpose's data.
        if entry.is_some_and(|it| permit::ends(permit::state(it))) {
            return Ok(Vec::new());
        }
        let keys = Vec::from_iter(
            [subject.tenant]
                .into_iter()
                .chain(entry.and_then(permit::current_key)),
        );
        self.notifier
            .update_notifications(subject, purpose, &keys, None)
            .await
    }
}
