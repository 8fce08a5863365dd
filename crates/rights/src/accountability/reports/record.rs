//! Generates the record of processing activities (GDPR Art. 30(1)).

use std::collections::BTreeMap;

use eunoe_boxed::boxed;
use eunoe_chat::ledger::buffer::HOUR_MS;
use eunoe_chat::ledger::profile::COUNTRY_HOURS;
use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::placement::Site;
use eunoe_proto::accountability::{
    Disclosure, Document, DocumentKind, GetRecordOfProcessingRequest, GetRecordOfProcessingResponse,
    Location, ReaderGroup, RecordOfProcessing, TransferBasis,
};
use eunoe_proto::policy::{ProcessingPolicy, Recipient};
use eunoe_types::{Day, Fault, Kid, TenantId};

use super::measures::measures;
use crate::accountability::AccountabilityService;
use crate::accountability::recipients::transfer;

fn is_valid_agreement(document: &Document) -> bool {
    document.valid && document.kind() == DocumentKind::Agreement
}

fn disclosure(
    recipient: &Recipient,
    policy: &ProcessingPolicy,
    documents: &[Document],
    today: Day,
) -> Disclosure {
    let (basis, instrument) = transfer::basis(recipient, documents, today);
    let purposes = policy
        .purposes
        .iter()
        .filter(|it| it.recipients.contains(&recipient.name));
    Disclosure {
        recipient: Some(recipient.clone()),
        purposes: purposes.map(|it| it.name.clone()).collect(),
        transfer_basis: basis.into(),
        instrument: instrument.cloned(),
        agreement: documents
            .iter()
            .rfind(|it| is_valid_agreement(it) && it.party == recipient.name)
            .cloned(),
    }
}

impl AccountabilityService {
    /// Returns a tenant's record of processing activities.
    #[boxed]
    pub async fn get_record_of_processing(
        &self,
        tenant_id: &TenantId,
        _request: GetRecordOfProcessingRequest,
    ) -> ApiResult<GetRecordOfProcessingResponse> {
        let tenant = self.context.start_call(tenant_id).await?;
        let policy = self.gate.policy_of(tenant)?;
        let documents = self.documents(tenant)?;
        self.ledger.flush_all_ledgers().await?;
        let record = self
            .record_of_processing(tenant_id, tenant, &policy, &documents)
            .await?;
        Ok(GetRecordOfProcessingResponse { record: Some(record) })
    }

    pub(super) async fn record_of_processing(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        policy: &ProcessingPolicy,
        documents: &[Document],
    ) -> ApiResult<RecordOfProcessing> {
        let time = self.context.now();
        let control = self.context.groups.control();
        let locations = self.locations()?;
        let today = stored_time(time).day();
        let is_recipient = |party: &str| policy.recipients.iter().any(|it| it.name == party);
        let others = documents
            .iter()
            .filter(|it| is_valid_agreement(it) && !is_recipient(&it.party));
        let other_processors = others.cloned().collect();
        let placement = control.with_view(control::placement_policy)??;
        Ok(RecordOfProcessing {
            readers: self.reader_groups(tenant).await?,
            tenant: tenant_id.as_str().to_owned(),
            time,
            policy_version: policy.version,
            policy_time: policy.put_time,
            controller: policy.controller.clone(),
            purposes: policy.purposes.clone(),
            disclosures: policy
                .recipients
                .iter()
                .map(|it| disclosure(it, policy, documents, today))
                .collect(),
            retentions: self.retention.applied_retentions(tenant)?,
            measures: control.with_view(|view| measures(view, &locations))??,
            locations,
            placement_policy: placement.map(|policy| policy.to_string()).unwrap_or_default(),
            realm: self.context.keys.unsealed()?.realm().to_string(),
            other_processors,
        })
    }

    /// Returns the sites of the nodes, and of the backups that were ever recorded.
    pub(super) fn locations(&self) -> ApiResult<Vec<Location>> {
        let (nodes, recovery_holders, backups) = self.context.groups.control().with_view(|view| {
            Ok::<_, Fault>((
                control::nodes(view)?,
                control::recovery_holders(view)?,
                control::backup_sites(view)?,
            ))
        })??;
        let mut sites: BTreeMap<(usize, String), Vec<u64>> = BTreeMap::new();
        for node in nodes.into_iter().filter(|node| node.state.is_admitted()) {
            let kind = usize::from(recovery_holders.contains(&node.id));
            sites.entry((kind, node.site)).or_default().push(node.id.0);
        }
        sites.extend(backups.into_iter().map(|site| ((2, site), Vec::new())));
        let location = |((kind, site), node_ids): ((usize, String), Vec<u64>)| Location {
            kind: ["node", "recovery holder", "backup"][kind].to_owned(),
            country: Site::parse(&site)
                .map_or("", |site| site.country().code())
                .to_owned(),
            site,
            node_ids,
        };
        Ok(sites.into_iter().map(location).collect())
    }

    async fn reader_groups(&self, tenant: Kid) -> ApiResult<Vec<ReaderGroup>> {
        let now = stored_time(self.context.now());
        // A reader has a profile on each node, and they are adjacent. Each group remembers its last reader.
        let mut groups: BTreeMap<(String, String), (u64, Option<Kid>)> = BTreeMap::new();
        self.ledger
            .for_each_profile(tenant, |person, profile| {
                let recent = profile
                    .countries
                    .into_iter()
                    .filter(|(_, hour)| hour + COUNTRY_HOURS > now.0 / HOUR_MS);
                for (country, _) in recent {
                    let (readers, last) = groups.entry((profile.role.clone(), country)).or_default();
                    let reader = person.unwrap_or(tenant);
                    *readers += u64::from(last.replace(reader) != Some(reader));
                }
            })
            .await?;
        let instruments = self.context.groups.control().with_view(control::transfers)??;
        let basis = |code: &str| match code {
            "" => TransferBasis::Unspecified,
            code if transfer::needs_none(code, now.day()) => TransferBasis::Covered,
            code if instruments.iter().any(|country| country.code() == code) => TransferBasis::Instrument,
            _ => TransferBasis::None,
        };
        let group = |((role, country), (readers, _)): ((String, String), _)| ReaderGroup {
            transfer_basis: basis(&country).into(),
            role,
            country,
            readers,
        };
        Ok(groups.into_iter().map(group).collect())
    }
}
