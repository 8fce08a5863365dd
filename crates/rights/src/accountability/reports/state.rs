//! Reads everything that the checks and the totals of a tenant depend on.

use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::accountability::{Breach, Document, DocumentKind, Location, RecipientStatus, Totals};
use eunoe_proto::policy::{ProcessingPolicy, Purpose, Retention};
use eunoe_types::{Fault, Kid, TimeMs, limits};

use crate::accountability::AccountabilityService;
use crate::cases::deadline::parse;

/// A tenant's state at one time.
#[derive(Default)]
pub(super) struct TenantState {
    pub(super) now: TimeMs,
    pub(super) policy: ProcessingPolicy,
    pub(super) documents: Vec<Document>,
    /// The purposes that valid impact assessments cover, each as it was when one was recorded.
    pub(super) assessed: Vec<Purpose>,
    pub(super) retentions: Vec<Retention>,
    pub(super) locations: Vec<Location>,
    pub(super) recipients: Vec<RecipientStatus>,
    pub(super) breaches: Vec<Breach>,
    pub(super) totals: Totals,
    pub(super) unusual_readers: usize,
    /// The deferred erasures that wait for a decision of the DPO.
    pub(super) undecided_erasures: u64,
    pub(super) is_restore_unconfirmed: bool,
}

impl AccountabilityService {
    /// Reads the state of a tenant that has a policy.
    pub(super) async fn tenant_state(&self, tenant: Kid) -> ApiResult<TenantState> {
        let policy = self.gate.policy_of(tenant)?;
        let documents = self.documents(tenant)?;
        self.ledger.flush_all_ledgers().await?;
        let mut assessed = Vec::new();
        for dpia in documents
            .iter()
            .filter(|it| it.kind() == DocumentKind::Dpia && it.valid && it.policy_version > 0)
        {
            assessed.extend(
                self.policies
                    .policy_version(tenant, dpia.policy_version)?
                    .purposes,
            );
        }
        let now = stored_time(self.context.now());
        let breaches = self.breaches(tenant)?;
        Ok(TenantState {
            now,
            assessed,
            retentions: self.retention.applied_retentions(tenant)?,
            locations: self.locations()?,
            recipients: self.recipient_statuses(tenant, &policy, &documents).await?,
            totals: self.totals(tenant, &breaches, now)?,
            unusual_readers: self.ledger.unusual_hours(tenant).await?.len(),
            undecided_erasures: Box::pin(self.rights.undecided_erasures(tenant)).await?,
            is_restore_unconfirmed: self.gate.rules(tenant)?.unconfirmed_since.is_some(),
            breaches,
            documents,
            policy,
        })
    }

    fn totals(&self, tenant: Kid, breaches: &[Breach], now: TimeMs) -> ApiResult<Totals> {
        let (mut holds, newest) = self.context.groups.control().with_view(|view| {
            Ok::<_, Fault>((
                control::holds(view, Some(&tenant))?,
                control::erasures_of(view, &tenant, None, 1)?,
            ))
        })??;
        holds.retain(|(_, _, hold)| !hold.is_released);
        let mut totals = Totals {
            erasures: newest.first().map_or(0, |(_, row)| row.number + 1),
            holds: holds.len() as u64,
            holds_review_due: holds.iter().filter(|(_, _, hold)| hold.review <= now).count() as u64,
            breaches: breaches.len() as u64,
            unreported_breaches: breaches.iter().filter(|it| it.awaits_notification).count() as u64,
            ..Totals::default()
        };
        let prefix = RecordName::new(Collection::Deadline, tenant, []);
        let mut after = None;
        loop {
            let page = self
                .context
                .records()
                .rows(&prefix, after.as_ref(), limits::PAGE_MAX)?;
            if page.is_empty() {
                return Ok(totals);
            }
            for (name, _) in page {
                totals.open_cases += 1;
                totals.overdue_cases += u64::from(parse(&name)?.0 < now);
                after = Some(name);
            }
        }
    }
}
