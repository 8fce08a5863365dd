//! Starts an export, and ends it as soon as any of its data is erased.

use std::collections::BTreeSet;
use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::cipher::decrypt::MessageView;
use eunoe_chat::gate::permit::{Refusal, Rules};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::inventory::{self, Duty, Value};
use eunoe_chat::ledger::buffer::Object;
use eunoe_chat::messaging::ConversationView;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::storage::scan::Conversations;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::Viewer;
use eunoe_proto::policy::LegalBasis;
use eunoe_proto::rights::export_subject_response::Item;
use eunoe_proto::rights::{CaseStep, CaseStepKind, ExportHeader, ExportSubjectRequest, ExportSummary};
use eunoe_types::{ErrorCode, Kid, Role, TenantId};
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::mpsc;

use crate::cases::store::CaseOf;
use crate::stored::fence_of;
use crate::subjects::RightsService;

/// Number of items that wait for a slow caller.
const BUFFER: usize = 8;

/// An item of an export.
pub enum ExportItem {
    /// Anything but a conversation or a message.
    Record(Box<Item>),
    /// A conversation.
    Conversation(Box<ConversationView>),
    /// A message.
    Message(Box<MessageView>),
}

/// An item with the keys that decrypted it.
type Keyed = ApiResult<(ExportItem, Arc<[Kid]>)>;

/// The task that produces an export. It holds key ids and no keys.
pub(super) struct Export {
    pub(super) rights: Arc<RightsService>,
    pub(super) subject: Subject,
    /// The keys of the person and of their linked visitors.
    pub(super) own: Arc<[Kid]>,
    pub(super) rules: Arc<Rules>,
    pub(super) is_portable: bool,
    /// Who asks. A visitor's own token gets no private note.
    pub(super) viewer: Viewer,
    pub(super) summary: ExportSummary,
    case: CaseOf,
    out: mpsc::Sender<Keyed>,
}

fn erased_meanwhile() -> ApiError {
    ApiError::new(
        ErrorCode::Aborted,
        "ERASED_MEANWHILE",
        "part of the data was erased during the export",
    )
}

impl RightsService {
    /// Streams everything that is stored about a person.
    #[boxed]
    pub async fn export_subject(
        self: &Arc<Self>,
        tenant: &TenantId,
        caller: &Caller,
        request: ExportSubjectRequest,
    ) -> ApiResult<BoxStream<'static, ApiResult<ExportItem>>> {
        let reader = match caller.role == Role::Dpo {
            true if request.case_id.is_empty() => {
                let message =
                    "this call needs the role platform or subject, or a case with a confirmed identity";
                return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
            }
            true => Reader::Tenant,
            false => caller.reader()?,
        };
        let permit = self.transfers.acquire(tenant, &reader)?;
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        if caller.role == Role::Dpo {
            self.cases.require_identity(&subject, &request.case_id)?;
        }
        let rules = self.gate.rules(subject.tenant)?;
        if rules.unconfirmed_since.is_some() {
            return Err(Refusal::RestoreUnconfirmed.into());
        }
        self.context.barrier_of_all().await?;
        let own = self
            .gate
            .keys(&subject, Reach::Owned)?
            .without_waiting(Waiting::HandledApart);
        if own.is_empty() {
            return Err(ApiError::erased());
        }
        let case = self.cases.case_of(&subject, Reach::Owned, &request.case_id)?;
        if let Some(visit) = self.ledger.visit(tenant, caller, Object::Export, "").await? {
            self.ledger.store_reads(&[(visit, own.clone())]).await?;
        }
        let (out, items) = mpsc::channel(BUFFER);
        let own: Arc<[Kid]> = own.into();
        let export = Export {
            rights: Arc::clone(self),
            subject,
            own: Arc::clone(&own),
            rules,
            is_portable: request.portable,
            viewer: match reader {
                Reader::Tenant => Viewer::TENANT,
                Reader::Participant(_) | Reader::Visitor(_) => Viewer::SUBJECT,
            },
            summary: ExportSummary::default(),
            case,
            out,
        };
        tokio::spawn(export.run(caller.clone()));
        let state = Some((Arc::clone(self), items, permit));
        let guarded = stream::unfold(state, move |state| {
            let own = Arc::clone(&own);
            async move {
                let (rights, mut items, permit) = state?;
                let item = items.recv().await?.and_then(|(item, keys)| {
                    // Content that was decrypted before a fence must not be delivered after it.
                    for kid in keys.iter().chain(own.iter()) {
                        rights.context.keys.key(*kid)?.ok_or_else(erased_meanwhile)?;
                    }
                    Ok(item)
                });
                let next = item.is_ok().then_some((rights, items, permit));
                Some((item, next))
            }
        });
        Ok(guarded.boxed())
    }
}

impl Export {
    async fn run(mut self, caller: Caller) {
        let stopping = self.rights.context.stopping.clone();
        let result = stopping
            .run_until_cancelled(Box::pin(self.produce(&caller)))
            .await;
        if let Err(error) = result.unwrap_or_else(|| Err(ApiError::stopping())) {
            let error = if error.reason == ApiError::erased().reason {
                erased_meanwhile()
            } else {
                error
            };
            // If the caller has disconnected, the error is not needed.
            let _gone = self.out.send(Err(error)).await;
        }
    }

    async fn produce(&mut self, caller: &Caller) -> ApiResult<()> {
        let rights = Arc::clone(&self.rights);
        let tenant = self.subject.tenant;
        let policy = self.rules.settings.policy.clone().unwrap_or_default();
        let access_gaps = self.flush_accesses().await?;
        let is_left_out = |value: &&Value| match value.duties().export {
            Duty::By(inventory::Export::Every) => false,
            Duty::By(inventory::Export::ByStaff) => self.viewer.is_visitor,
            Duty::No(_) => true,
        };
        let header = ExportHeader {
            access_gaps,
            left_out: Value::ALL
                .iter()
                .filter(is_left_out)
                .map(|it| it.name().to_owned())
                .collect(),
            subject: self.subject.reference.clone(),
            portable: self.is_portable,
            time: rights.context.now(),
            facts: Some(rights.policies.facts(tenant, policy, |_| true)?),
            status: Some(rights.subject_status(tenant, self.subject.kid()?)?),
        };
        self.send_record(Item::Header(header)).await?;
        self.send_records().await?;
        self.send_conversations().await?;
        self.summary.waiting_erasures = self.count_waiting_erasures().await?;
        retry_conflicts(|| rights.cases.note_action(&self.case)).await?;
        let step = CaseStep {
            kind: CaseStepKind::Exported.into(),
            ..CaseStep::default()
        };
        Box::pin(rights.cases.note_in_cases(
            tenant,
            &self.own,
            Some((&self.subject.tenant_id, caller)),
            step,
        ))
        .await?;
        // The summary claims that the export is complete, so every acknowledged erasure must be known.
        rights.context.keys.barrier().await?;
        self.send_record(Item::Summary(self.summary)).await
    }

    /// Counts the erasures that keep some of the person's data out of the export, and can still be cancelled.
    async fn count_waiting_erasures(&self) -> ApiResult<u64> {
        let context = &self.rights.context;
        let mut erasures = BTreeSet::new();
        let mut note = |kid| {
            let waiting = fence_of(context, kid)?.filter(|(_, row)| row.is_waiting());
            erasures.extend(waiting.map(|(id, _)| id));
            ApiResult::Ok(())
        };
        for kid in self.rights.gate.keys(&self.subject, Reach::Owned)?.waiting() {
            note(*kid)?;
        }
        for person in self.own.iter() {
            let mut conversations = Conversations::of(&context.groups, *person);
            while let Some((id, _)) = conversations.next().await? {
                note(id.kid())?;
            }
        }
        Ok(erasures.len() as u64)
    }

    /// Sends an item that these keys decrypted. Fails once the caller has disconnected.
    pub(super) async fn send(&self, item: ExportItem, keys: &Arc<[Kid]>) -> ApiResult<()> {
        let sent = self.out.send(Ok((item, Arc::clone(keys)))).await;
        sent.map_err(|_| ApiError::stopping())
    }

    /// Sends an item that depends only on the person's own keys.
    pub(super) async fn send_record(&self, item: Item) -> ApiResult<()> {
        self.send(ExportItem::Record(Box::new(item)), &Arc::default())
            .await
    }

    /// Whether data that is stored for a purpose belongs in the export. A portable export has only purposes
    /// that are based on consent or a contract. One that the policy does not declare may be either.
    pub(super) fn covers(&self, purpose: &str) -> bool {
        let is_portable = |basis| matches!(basis, LegalBasis::Consent | LegalBasis::Contract);
        !self.is_portable
            || self
                .rules
                .purpose(purpose)
                .is_none_or(|purpose| is_portable(purpose.basis()))
    }
}
