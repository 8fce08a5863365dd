//! Serves notices, and records who was shown which version.

use eunoe_boxed::boxed;
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::records::is_conflict;
use eunoe_chat::wire::bounded;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_proto::policy::{Notice, ProcessingPolicy};
use eunoe_proto::rights::{
    GetNoticeRequest, GetNoticeResponse, NoticeShown, RecordNoticeShownRequest, RecordNoticeShownResponse,
};
use eunoe_types::{Kid, TenantId, limits};

use super::RightsService;

/// Returns the start of the ids of a notice's records. The version follows.
fn id_prefix(notice: &str) -> ApiResult<Vec<u8>> {
    bounded("notice", notice, 1, limits::PURPOSE_BYTES_MAX)?;
    Ok([notice.as_bytes(), &[0]].concat())
}

/// Returns the name of the record that a person was shown a version of a notice.
pub(super) fn shown_name(kid: Kid, notice: &str, version: u32) -> ApiResult<RecordName> {
    Ok(RecordName::new(
        Collection::NoticeShown,
        kid,
        [&id_prefix(notice)?[..], &version.to_be_bytes()].concat(),
    ))
}

impl RightsService {
    /// Returns a notice with the facts for its purposes.
    #[boxed]
    pub async fn get_notice(
        &self,
        tenant: &TenantId,
        request: GetNoticeRequest,
    ) -> ApiResult<GetNoticeResponse> {
        let tenant = self.context.start_call(tenant).await?;
        let (notice, policy) = self.notice(tenant, &request.notice, request.version)?;
        let facts = self
            .policies
            .facts(tenant, policy, |purpose| notice.purposes.contains(&purpose.name))?;
        Ok(GetNoticeResponse {
            notice: Some(notice),
            facts: Some(facts),
        })
    }

    /// Returns a version of a notice, or the current one for 0, with the newest policy that has it.
    pub(super) fn notice(
        &self,
        tenant: Kid,
        name: &str,
        version: u32,
    ) -> ApiResult<(Notice, ProcessingPolicy)> {
        bounded("notice", name, 1, limits::PURPOSE_BYTES_MAX)?;
        let rules = self.gate.rules(tenant)?;
        let mut policy = rules.settings.policy.clone().unwrap_or_default();
        let mut is_known = rules
            .settings
            .removed_notices
            .iter()
            .any(|notice| notice.name == name);
        loop {
            match policy.notices.iter().find(|notice| notice.name == name) {
                Some(notice) if version == 0 || version == notice.version => {
                    return Ok((notice.clone(), policy));
                }
                // Versions only increase.
                Some(notice) if version > notice.version => break,
                Some(_) => is_known = true,
                None => {}
            }
            if version == 0 || !is_known || policy.version <= 1 {
                break;
            }
            policy = self.policies.policy_version(tenant, policy.version - 1)?;
        }
        Err(ApiError::not_found(
            "notice",
            "the policy has no such notice, or never had this version of it",
        ))
    }

    /// Records that a person was shown a notice.
    #[boxed]
    pub async fn record_notice_shown(
        &self,
        tenant: &TenantId,
        request: RecordNoticeShownRequest,
    ) -> ApiResult<RecordNoticeShownResponse> {
        let mut subject = self.gate.subject(tenant, "subject", &request.subject).await?;
        let (notice, _) = self.notice(subject.tenant, &request.notice, request.version)?;
        self.gate.admit_key(&mut subject).await?;
        let name = shown_name(subject.kid()?, &notice.name, notice.version)?;
        // No barrier at first: the record never changes, and the write is refused if it exists.
        let shown = match self.first_showing(subject.tenant, &name, &notice).await {
            Err(error) if is_conflict(&error) || Growth::caused(&error) => {
                self.context.records().barriers(&name).await?;
                self.first_showing(subject.tenant, &name, &notice).await?
            }
            shown => shown?,
        };
        Ok(RecordNoticeShownResponse { shown: Some(shown) })
    }

    async fn first_showing(&self, tenant: Kid, name: &RecordName, notice: &Notice) -> ApiResult<NoticeShown> {
        let records = self.context.records();
        if let Some(earlier) = records.fetch(name).await? {
            return Ok(earlier.value);
        }
        self.gate.admit(tenant, Growth::Anywhere(notice.name.len()))?;
        let shown = NoticeShown {
            notice: notice.name.clone(),
            version: notice.version,
            time: self.context.now(),
            purposes: notice.purposes.clone(),
        };
        let write = records.put(name.clone(), &[tenant], Expected::Absent, &shown)?;
        records.write_data(vec![write]).await?;
        Ok(shown)
    }

    /// Returns the given version of a notice, or the newest for 0, if any of these keys was shown it.
    pub(super) async fn shown(
        &self,
        kids: &[Kid],
        notice: &str,
        version: u32,
    ) -> ApiResult<Option<NoticeShown>> {
        let mut newest: Option<NoticeShown> = None;
        for kid in kids {
            // The record of a version never changes, so one that this node has needs no barrier.

            if let Some(shown) = self
                .context
                .records()
                .fetch(&shown_name(*kid, notice, version)?)
                .await?
            {
                return Ok(Some(shown.value));
            }
            let prefix = RecordName::new(Collection::NoticeShown, *kid, id_prefix(notice)?);
            self.context.records().barriers(&prefix).await?;
            // A notice has at most as many versions as the policy.
            let (page, _) = self
                .context
                .records()
                .fetch_page::<NoticeShown>(&prefix, None, limits::PAGE_MAX)
                .await?;
            let shown = page.into_iter().map(|shown| shown.value);
            let wanted =
                shown.filter(|shown| shown.notice == notice && (version == 0 || shown.version == version));
            newest = wanted.chain(newest).max_by_key(|shown| shown.version);
        }
        Ok(newest)
    }
}
