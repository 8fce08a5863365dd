//! Returns erasures and follows their progress.

use std::sync::Arc;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_chat::messaging::tokens::{decode_number, encode_number};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::wait_changed;
use eunoe_core::StateView;
use eunoe_core::control::{self, ErasureRow, ErasureState, KeyState};
use eunoe_core::record::{Collection, RecordName};
use eunoe_evidence::Annex;
use eunoe_proto::record::ErasureNote;
use eunoe_types::{ErasureId, Fault, KeyKind, Kid, NodeId, TenantId};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::ErasureService;
use super::request::{ErasureView, ErasureViewer, erasure_not_found};

/// Number of updates buffered for a slow watcher.
const WATCH_BUFFER: usize = 4;
/// How often an erasure is polled when there is no change notification.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

impl ErasureService {
    /// Returns the annex of an erasure from this node's state, if recipients are notified of it.
    pub fn annex(&self, tenant: Kid, erasure: &ErasureId) -> ApiResult<Option<Annex>> {
        self.notifier.erasure_annex(tenant, erasure)
    }

    /// Returns one erasure. Without a tenant, it may belong to any tenant.
    #[boxed]
    pub async fn erasure(
        &self,
        tenant: Option<&TenantId>,
        id: &ErasureId,
        viewer: &ErasureViewer,
    ) -> ApiResult<ErasureView> {
        self.context.keys.barrier().await?;
        self.readable_erasure(tenant, id, viewer)
    }

    /// Returns an erasure of this tenant if the viewer may see it. Once the tenant itself is erased, its name
    /// no longer resolves to its key. Its erasures are then visible to callers that act for all tenants, and
    /// to callers whose tenant has no keys either.
    fn readable_erasure(
        &self,
        tenant: Option<&TenantId>,
        id: &ErasureId,
        viewer: &ErasureViewer,
    ) -> ApiResult<ErasureView> {
        let view = self.existing_erasure(id)?;
        if let (None, ErasureViewer::AnyTenant) = (tenant, viewer) {
            return Ok(view);
        }
        let name = tenant;
        let tenant = tenant
            .map(|tenant| self.context.keys.known_tenant(tenant))
            .transpose()?;
        let named = tenant.flatten();
        let own = named
            .as_ref()
            .filter(|tenant| tenant.key().kid() == view.row.tenant);
        let is_visible = match (viewer, own) {
            (ErasureViewer::Requester(person, ticket), _) => {
                let is_own =
                    own.is_some() && self.requester(view.row.target, id, person)? == Some(view.row.requester);
                is_own || self.is_proven_by(ticket.as_ref(), name, id, &view.row)?
            }
            (ErasureViewer::Any | ErasureViewer::AnyTenant, Some(_)) => true,
            (ErasureViewer::AnyTenant, None) => self.is_erased(&view.row.tenant)?,
            (ErasureViewer::Any, None) => named.is_none() && self.is_erased(&view.row.tenant)?,
        };
        if is_visible {
            Ok(view)
        } else {
            Err(erasure_not_found())
        }
    }

    fn existing_erasure(&self, id: &ErasureId) -> ApiResult<ErasureView> {
        self.erasure_view(id)?.ok_or_else(erasure_not_found)
    }

    fn is_erased(&self, kid: &Kid) -> ApiResult<bool> {
        let row = self.context.groups.key_state(kid)?;
        Ok(row.is_some_and(|row| matches!(row.state, KeyState::Erased { .. })))
    }

    /// Lists a tenant's deferred erasures and then the others, newest first, starting after a token. Also returns the next
    /// page's token.
    #[boxed]
    pub async fn erasures(
        &self,
        tenant: &TenantId,
        size: usize,
        token: Option<&str>,
    ) -> ApiResult<(Vec<ErasureView>, Option<String>)> {
        let tenant = self.context.tenant_despite_move(tenant).await?.key().kid();
        self.context.keys.barrier().await?;
        let mut ids = Vec::new();
        let mut before = None;
        // After a deferred erasure, the token is its target's key, which is longer than any number.
        let after = token.and_then(|token| Kid::try_from(&hex::decode(token).ok()?[..]).ok());
        match token.filter(|_| after.is_none()) {
            Some(token) => before = Some(decode_number(token)?),
            None => ids.extend(
                self.rights
                    .deferrals(tenant, after, size + 1)?
                    .iter()
                    .map(|it| it.request.id),
            ),
        }
        let mut page = self.context.groups.control().with_view(|view| {
            let mut rows = Vec::new();
            for id in ids {
                let row = control::erasure(view, &id)?.filter(|row| row.state == ErasureState::Deferred);
                rows.extend(row.map(|row| (id, row)));
            }
            rows.extend(control::erasures_of(view, &tenant, before, size + 1)?);
            let rows = rows.into_iter().take(size + 1);
            rows.map(|(id, row)| load_erasure_view(view, id, row))
                .collect::<Result<Vec<_>, Fault>>()
        })??;
        let is_last = page.len() <= size;
        page.truncate(size);
        let next =
            page.last()
                .filter(|_| !is_last)
                .map(|view| match view.row.state == ErasureState::Deferred {
                    true => hex::encode(view.row.target.0),
                    false => encode_number(view.row.number),
                });
        let page = page.into_iter().map(|view| self.with_note(view));
        Ok((page.collect::<ApiResult<_>>()?, next))
    }

    /// Streams an erasure's current state and every later change. The stream ends after the first state that
    /// satisfies `is_final`.
    #[boxed]
    pub async fn watch_erasure(
        self: &Arc<Self>,
        tenant: Option<TenantId>,
        id: ErasureId,
        viewer: ErasureViewer,
        is_final: fn(&ErasureView) -> bool,
    ) -> ApiResult<ReceiverStream<ApiResult<ErasureView>>> {
        let first = self.erasure(tenant.as_ref(), &id, &viewer).await?;
        let (out, steps) = mpsc::channel(WATCH_BUFFER);
        let erasure = Arc::clone(self);
        tokio::spawn(async move {
            let mut applied = erasure.context.groups.control().watch_applied();
            let mut next = Ok(first);
            let mut last: Option<(ErasureRow, Vec<NodeId>, bool)> = None;
            loop {
                applied.mark_unchanged();
                match next {
                    Ok(view) => {
                        let now = Some((view.row.clone(), view.missing.clone(), view.unexported));
                        let ends = is_final(&view);
                        let is_step = now != last && !is_grade_pending(view.row.state, &view.missing);
                        if is_step && out.send(Ok(view)).await.is_err() || ends {
                            return;
                        }
                        last = now;
                    }
                    Err(error) => {
                        // If the caller has disconnected, the error is not needed.
                        let _gone = out.send(Err(error)).await;
                        return;
                    }
                }
                tokio::select! {
                    biased;
                    () = erasure.context.stopping.cancelled() => {
                        next = Err(ApiError::stopping());
                        continue;
                    }
                    () = out.closed() => return,
                    () = wait_changed(&mut applied, WATCH_INTERVAL) => {}
                }
                // Access was checked at the start, so the watcher sees the end even once the requester can no
                // longer be identified.
                next = erasure.existing_erasure(&id);
            }
        });
        Ok(ReceiverStream::new(steps))
    }

    pub(crate) fn erasure_view(&self, id: &ErasureId) -> ApiResult<Option<ErasureView>> {
        let control = self.context.groups.control();
        let view = control.with_view(|view| match control::erasure(view, id)? {
            Some(row) => load_erasure_view(view, *id, row).map(Some),
            None => Ok(None),
        })??;
        view.map(|view| self.with_note(view)).transpose()
    }

    /// Adds what an erasure's record reports.
    fn with_note(&self, mut view: ErasureView) -> ApiResult<ErasureView> {
        let name = RecordName::new(Collection::ErasureNote, view.row.tenant, view.id.0);
        let note = self.context.records().get::<ErasureNote>(&name)?;
        let note = note.map(|note| note.value).unwrap_or_default();
        view.redacted_messages = note.redacted_messages;
        view.is_of_purpose |= note.is_of_purpose;
        Ok(view)
    }
}

/// Returns whether no holder is missing but the erasure's final grade is not yet recorded. One attestation
/// advances a limited number of erasures, and the next advances the rest. A watcher that saw this state would
/// mistake its grade for the final one.
fn is_grade_pending(state: ErasureState, missing: &[NodeId]) -> bool {
    matches!(state, ErasureState::Destroyed { full: None, .. }) && missing.is_empty()
}

fn load_erasure_view(view: &dyn StateView, id: ErasureId, row: ErasureRow) -> Result<ErasureView, Fault> {
    let missing = control::missing_holders(view, &row)?;
    let unexported = control::awaits_export(view, false)?;
    let unpurged = control::unpurged_nodes(view, &row)?;
    // An erased key has no parent, and then only the erasure's note shows this.
    let parent = control::key_state(view, &row.target)?.and_then(|key| key.parent);
    let is_of_purpose = row.kind == KeyKind::Subject.tag() && parent.is_some_and(|kid| kid != row.tenant);
    Ok(ErasureView {
        id,
        is_braked: control::braked(view, &row)?.is_some(),
        row,
        missing,
        unexported,
        unpurged,
        redacted_messages: 0,
        is_of_purpose,
    })
}

#[cfg(test)]
mod tests {
    use eunoe_evidence::Grade;
    use eunoe_types::TimeMs;

    use super::*;

    #[test]
    fn erasure_awaiting_its_final_grade_is_not_reported() {
        let state = |full, grade| ErasureState::Destroyed {
            epoch: 1,
            rekeyed: TimeMs(1),
            time: TimeMs(2),
            full,
            grade,
        };
        let open = state(None, Grade::Threshold);
        assert!(is_grade_pending(open, &[]));
        assert!(!is_grade_pending(open, &[NodeId(3)]));
        assert!(!is_grade_pending(state(Some(TimeMs(3)), Grade::Full), &[]));
        let epoch = 1;
        let time = TimeMs(1);
        assert!(!is_grade_pending(ErasureState::Rekeyed { epoch, time }, &[]));
    }
}
