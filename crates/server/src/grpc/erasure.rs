//! `eunoe.erasure.v1.ErasureService`.

use std::sync::Arc;

use eunoe_chat::messaging::ConversationName;
use eunoe_chat::wire::unknown_value_except;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::Faults;
use eunoe_core::control::ErasureState;
use eunoe_crypto::KeyKind;
use eunoe_evidence::{Grade, Ticket};
use eunoe_node::services::Services;
use eunoe_proto::erasure as proto;
use eunoe_proto::erasure::request_erasure_request::Target;
use eunoe_rights::erasure::ErasureService;
use eunoe_rights::erasure::cancel::ErasureCanceller;
use eunoe_rights::erasure::request::{ErasureRequest, ErasureTarget, ErasureView, ErasureViewer};
use eunoe_rights::requests::RequestService;
use eunoe_types::{ErasureId, ErrorCode, Outcome, Role, TenantId, TimeMs, limits};
use futures::StreamExt as _;

use super::audit::{api_error, prove_all};
use super::service::{ResponseStream, service};
use super::status::to_status;
use super::{auth, convert, input};
use crate::audit_trail::trace;
use crate::tls::{ClientIdentity, TenantScope};
use crate::transparency::audit::Audit;

/// The erasure service of one node.
#[derive(Clone)]
pub struct Erasures {
    service: Arc<ErasureService>,
    requests: Arc<RequestService>,
    log: Arc<dyn Audit>,
    faults: Faults,
}

impl Erasures {
    /// Serves a node's erasures over gRPC, with receipts from `log`.
    pub fn new(node: &Services, log: Arc<dyn Audit>, faults: Faults) -> Self {
        Self {
            service: Arc::clone(&node.erasure),
            requests: Arc::clone(&node.requests),
            log,
            faults,
        }
    }

    async fn request(
        &self,
        caller: ClientIdentity,
        request: proto::RequestErasureRequest,
    ) -> ApiResult<proto::RequestErasureResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let case_id = request.case_id.clone();
        let accepts_deferral = request.accept_deferral;
        let accessor = auth::accessor(&caller);
        let request = erasure_request(&caller, request)?;
        let mut id = None;
        let result = match case_id.as_str() {
            "" => {
                self.service
                    .erase_and_tell_id(&tenant, &accessor, request, &mut id)
                    .await
            }
            case => {
                self.requests
                    .erase_for_case(&tenant, &accessor, request, case, &mut id)
                    .await
            }
        };
        let result = result.and_then(|mut it| it.deferral.take_if(|_| !accepts_deferral).map_or(Ok(it), Err));
        let requested = result.inspect_err(|error| {
            if let Some(id) = id.filter(|_| error.outcome != Outcome::NoEffect) {
                trace::note_erasure(id);
            }
        })?;
        Ok(proto::RequestErasureResponse {
            erasure: Some(erasure(requested.view)),
            deferral: requested
                .deferral
                .inspect(trace::note_deferral)
                .map(|why| proto::Deferral {
                    reason: why.reason.to_owned(),
                    message: why.message.to_string(),
                }),
            created: requested.created,
            ticket: requested
                .ticket
                .map(|ticket| ticket.to_string())
                .unwrap_or_default(),
            conversations: requested.coverage.map(|it| it.conversations),
            shared_conversations: requested.coverage.map_or(0, |it| it.shared),
            linked_tickets: requested.linked_tickets.iter().map(ToString::to_string).collect(),
            recipients: requested.recipients,
            ticket_after_cancellation: requested
                .ticket_after_cancellation
                .map(|ticket| ticket.to_string())
                .unwrap_or_default(),
        })
    }

    async fn cancel(
        &self,
        caller: ClientIdentity,
        request: proto::CancelErasureRequest,
    ) -> ApiResult<proto::CancelErasureResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let id = ErasureId(input::id16("erasure_id", &request.erasure_id)?);
        let by = ErasureCanceller {
            caller: auth::accessor(&caller),
            person: caller.person(),
        };
        let view = self.service.cancel_erasure(&tenant, &id, &by).await?;
        Ok(proto::CancelErasureResponse {
            erasure: Some(erasure(view)),
        })
    }

    async fn set_brake(
        &self,
        caller: ClientIdentity,
        request: proto::SetErasureBrakeRequest,
    ) -> ApiResult<proto::SetErasureBrakeResponse> {
        let tenant = optional_tenant(&caller, &request.tenant)?;
        self.service.set_brake(tenant.as_ref(), request.brake).await?;
        Ok(proto::SetErasureBrakeResponse {})
    }

    async fn brake(
        &self,
        caller: ClientIdentity,
        request: proto::GetErasureBrakeRequest,
    ) -> ApiResult<proto::GetErasureBrakeResponse> {
        self.service.brake(&auth::tenant(&caller, &request.tenant)?).await
    }

    async fn decide(
        &self,
        caller: ClientIdentity,
        request: proto::DecideBrakedErasuresRequest,
    ) -> ApiResult<proto::DecideBrakedErasuresResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let by = ErasureCanceller {
            caller: auth::accessor(&caller),
            person: caller.person(),
        };
        self.service
            .decide_braked(&tenant, &request, &by, trace::note_people)
            .await
    }

    async fn get(
        &self,
        caller: ClientIdentity,
        request: proto::GetErasureRequest,
    ) -> ApiResult<proto::GetErasureResponse> {
        let tenant = optional_tenant(&caller, &request.tenant)?;
        let id = ErasureId(input::id16("erasure_id", &request.erasure_id)?);
        let view = self
            .service
            .erasure(tenant.as_ref(), &id, &viewer(&caller, &request.ticket)?)
            .await?;
        Ok(proto::GetErasureResponse {
            erasure: Some(erasure(view)),
        })
    }

    async fn receipt(
        &self,
        caller: ClientIdentity,
        request: proto::GetReceiptRequest,
    ) -> ApiResult<proto::GetReceiptResponse> {
        let tenant = optional_tenant(&caller, &request.tenant)?;
        let id = ErasureId(input::id16("erasure_id", &request.erasure_id)?);
        // Check that the caller may see the erasure.
        let view = self
            .service
            .erasure(tenant.as_ref(), &id, &viewer(&caller, &request.ticket)?)
            .await?;
        let receipt = self.log.receipt(&id).await.map_err(api_error)?;
        let annex = Vec::from_iter(self.service.annex(view.row.tenant, &id)?);
        let annex = prove_all(&*self.log, annex).await?.pop().unwrap_or_default();
        Ok(proto::GetReceiptResponse { receipt, annex })
    }

    async fn list(
        &self,
        caller: ClientIdentity,
        request: proto::ListErasuresRequest,
    ) -> ApiResult<proto::ListErasuresResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let size = input::page_size(request.page_size)?;
        let token = input::page_token(&request.page_token);
        let (page, next) = self.service.erasures(&tenant, size, token).await?;
        Ok(proto::ListErasuresResponse {
            erasures: page.into_iter().map(erasure).collect(),
            next_page_token: next.unwrap_or_default(),
        })
    }

    async fn watch(
        &self,
        caller: ClientIdentity,
        request: proto::WatchErasureRequest,
    ) -> ApiResult<ResponseStream<proto::WatchErasureResponse>> {
        let tenant = optional_tenant(&caller, &request.tenant)?;
        let id = ErasureId(input::id16("erasure_id", &request.erasure_id)?);
        let is_final = |view: &ErasureView| {
            let state = view.row.state;
            matches!(
                state,
                ErasureState::Destroyed { full: Some(_), .. } | ErasureState::Cancelled { .. }
            )
        };
        let steps = self
            .service
            .watch_erasure(tenant, id, viewer(&caller, &request.ticket)?, is_final)
            .await?;
        let faults = self.faults.clone();
        let to_response = move |step: ApiResult<ErasureView>| match step {
            Ok(view) => Ok(proto::WatchErasureResponse {
                erasure: Some(erasure(view)),
            }),
            Err(error) => Err(to_status(&error, &faults)),
        };
        Ok(auth::until_expired(caller, steps).map(to_response).boxed())
    }
}

/// Returns the tenant named in a request. If none is named, returns the caller's own, or `None` for a caller
/// that may act for all tenants: an erasure's id alone identifies it.
fn optional_tenant(caller: &ClientIdentity, name: &str) -> ApiResult<Option<TenantId>> {
    match (&caller.tenant, name) {
        (TenantScope::Any, "") => Ok(None),
        (TenantScope::Name(own), "") => Ok(Some(own.clone())),
        (TenantScope::Any | TenantScope::Name(_), name) => auth::tenant(caller, name).map(Some),
    }
}

/// Returns which erasures a caller may see. A subject sees only those that it requested.
fn viewer(caller: &ClientIdentity, ticket: &str) -> ApiResult<ErasureViewer> {
    let ticket = match ticket {
        "" => None,
        ticket => {
            let problem =
                |_| ApiError::invalid("ticket", "must be the ticket that the request returned, or empty");
            Some(Ticket::parse(ticket.as_bytes()).map_err(problem)?)
        }
    };
    Ok(match (caller.role, &caller.tenant) {
        (Role::Subject, _) => ErasureViewer::Requester(caller.person(), ticket),
        (
            Role::Dpo | Role::Platform | Role::Agent | Role::Auditor | Role::Operator | Role::Recipient,
            scope,
        ) => match scope {
            TenantScope::Any => ErasureViewer::AnyTenant,
            TenantScope::Name(_) => ErasureViewer::Any,
        },
    })
}

/// A subject may request only its own erasure.
fn check_target(caller: &ClientIdentity, target: &ErasureTarget) -> ApiResult<()> {
    let own = match (caller.role, target) {
        (Role::Dpo | Role::Platform, _) => return Ok(()),
        (Role::Subject, ErasureTarget::Subject(subject)) => caller.subject.as_ref() == Some(subject),
        (Role::Subject | Role::Agent | Role::Auditor | Role::Operator | Role::Recipient, _) => false,
    };
    if own {
        return Ok(());
    }
    let message = "the caller may request only its own erasure";
    Err(ApiError {
        field: Some("target".into()),
        ..ApiError::new(ErrorCode::PermissionDenied, "SUBJECT", message)
    })
}

/// Fails unless the caller can be one of the two people who request a tenant's erasure.
fn check_counts_as_person(caller: &ClientIdentity) -> ApiResult<()> {
    if caller.by_token && caller.subject.is_none() {
        let message = "a tenant's erasure must be requested by people: the token must identify a person";
        return Err(ApiError::new(ErrorCode::PermissionDenied, "SUBJECT", message));
    }
    if caller.is_from_further_issuer {
        let message = "one person may have accounts at two issuers, so a tenant's erasure needs tokens from the \
                       first issuer that has the role dpo for it";
        return Err(ApiError::new(ErrorCode::PermissionDenied, "SUBJECT", message));
    }
    Ok(())
}

pub(super) fn erasure_request(
    caller: &ClientIdentity,
    request: proto::RequestErasureRequest,
) -> ApiResult<ErasureRequest> {
    let reason = request.reason();
    let reserved = [proto::ErasureReason::Retention];
    if reason == proto::ErasureReason::Unspecified || reserved.contains(&reason) {
        let mut error = unknown_value_except("reason", proto::ErasureReason::as_str_name, &reserved);
        error.message += "; only the cluster erases for retention, under PolicyService's rules";
        return Err(error);
    }
    input::bounded("request_id", &request.request_id, 0, limits::REFERENCE_BYTES_MAX)?;
    if request.hold_seconds > limits::HOLD_S_MAX {
        return Err(ApiError::invalid(
            "hold_seconds",
            "must be at most 2592000, 30 days",
        ));
    }
    let nonce = match &request.nonce[..] {
        [] => None,
        nonce => {
            let nonce = nonce.try_into();
            Some(nonce.map_err(|_| ApiError::invalid("nonce", "must be 32 bytes, or empty"))?)
        }
    };
    let target = match request.target {
        None => return Err(ApiError::invalid("target", "must name what to erase")),
        Some(Target::Subject(subject)) => ErasureTarget::Subject(input::subject("subject", subject)?),
        Some(Target::ConversationId(id)) => ErasureTarget::Conversation(ConversationName::Id(
            input::conversation_id("conversation_id", &id)?,
        )),
        Some(Target::ConversationExternalRef(name)) => {
            input::bounded("conversation_external_ref", &name, 1, limits::REFERENCE_BYTES_MAX)?;
            ErasureTarget::Conversation(ConversationName::ExternalRef(name))
        }
        Some(Target::WholeTenant(true)) => {
            if request.request_id.is_empty() {
                return Err(ApiError::invalid(
                    "request_id",
                    "must be set: a second person confirms by repeating it",
                ));
            }
            ErasureTarget::Tenant
        }
        Some(Target::WholeTenant(false)) => {
            return Err(ApiError::invalid("whole_tenant", "must be true"));
        }
    };
    check_target(caller, &target)?;
    let is_tenant = matches!(target, ErasureTarget::Tenant);
    if is_tenant {
        check_counts_as_person(caller)?;
    }
    if request.include_conversations_of_others && caller.role != Role::Dpo {
        let message = "only the role dpo may erase the conversations of others with a person";
        return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
    }
    Ok(ErasureRequest {
        target,
        request_id: request.request_id,
        reason: u8::try_from(i32::from(reason)).unwrap_or_default(),
        urgent: request.urgent,
        hold_s: request.hold_seconds,
        nonce,
        includes_others: request.include_conversations_of_others,
        may_start: caller.role == Role::Dpo || !is_tenant,
        own_ids: caller.role == Role::Subject,
        person: caller.person(),
    })
}

/// Converts an erasure to its protocol message.
fn erasure(view: ErasureView) -> proto::Erasure {
    let row = view.row;
    let held = row.hold_s > 0 && row.has_started();
    let hold_end = held.then(|| TimeMs(row.fenced.0.0.saturating_add(u64::from(row.hold_s) * 1_000)));
    let (state, epoch, rekeyed, destroyed) = match row.state {
        ErasureState::Cancelling { .. } => (proto::ErasureState::Cancelling, None, None, None),
        ErasureState::Cancelled { .. } => (proto::ErasureState::Cancelled, None, None, None),
        ErasureState::Requested | ErasureState::Deferred => {
            (proto::ErasureState::Requested, None, None, None)
        }
        ErasureState::Fenced => (proto::ErasureState::Fenced, None, None, None),
        ErasureState::Rekeyed { epoch, time } => {
            (proto::ErasureState::Rekeyed, Some(epoch), Some(time), None)
        }
        ErasureState::Destroyed {
            epoch, rekeyed, time, ..
        } => (
            proto::ErasureState::Destroyed,
            Some(epoch),
            Some(rekeyed),
            Some(time),
        ),
    };
    let timestamp = |time: Option<TimeMs>| time.map(convert::timestamp);
    let grade = match row.state {
        ErasureState::Destroyed { grade, .. } => match grade {
            Grade::Evidence => proto::ErasureGrade::Evidence,
            Grade::Threshold => proto::ErasureGrade::Threshold,
            Grade::Full => proto::ErasureGrade::Full,
        },
        ErasureState::Requested
        | ErasureState::Deferred
        | ErasureState::Fenced
        | ErasureState::Rekeyed { .. }
        | ErasureState::Cancelling { .. }
        | ErasureState::Cancelled { .. } => proto::ErasureGrade::Unspecified,
    };
    proto::Erasure {
        id: view.id.to_string(),
        kind: kind(row.kind, view.is_of_purpose).into(),
        state: state.into(),
        grade: grade.into(),
        reason: i32::from(row.reason),
        request_time: timestamp(Some(row.requested)),
        fence_time: timestamp(row.has_started().then_some(row.fenced.0)),
        rekey_time: timestamp(rekeyed),
        destroy_time: timestamp(destroyed),
        fence_index: row.fenced.1,
        epoch,
        missing_nodes: view.missing.iter().map(|node| node.0).collect(),
        keys: row.keys,
        redacted_messages: view.redacted_messages,
        braked: view.is_braked,
        deferred: row.state == ErasureState::Deferred,
        keys_left: row.left,
        commitment: bytes::Bytes::copy_from_slice(&row.commit),
        hold_end_time: timestamp(hold_end),
        cancel_time: timestamp(row.state.cancelled()),
        awaits_export: view.unexported && state == proto::ErasureState::Rekeyed,
        purge_time: timestamp(row.purged),
        unpurged_nodes: view.unpurged.iter().map(|node| node.0).collect(),
    }
}

fn kind(tag: u8, is_of_purpose: bool) -> proto::ErasureKind {
    match KeyKind::from_tag(tag) {
        Ok(KeyKind::Subject) if is_of_purpose => proto::ErasureKind::Purpose,
        Ok(KeyKind::Subject) => proto::ErasureKind::Subject,
        Ok(KeyKind::Conv) => proto::ErasureKind::Conversation,
        Ok(KeyKind::Tenant) => proto::ErasureKind::Tenant,
        Ok(KeyKind::Bucket) => proto::ErasureKind::RetentionBucket,
        Ok(KeyKind::Purpose | KeyKind::Hold) | Err(_) => proto::ErasureKind::Unspecified,
    }
}

service! {
    ERASURE: erasure_service_server for Erasures {
        request_erasure(RequestErasureRequest) -> RequestErasureResponse = request(caller, body);
        get_erasure(GetErasureRequest) -> GetErasureResponse = get(caller, body);
        list_erasures(ListErasuresRequest) -> ListErasuresResponse = list(caller, body);
        cancel_erasure(CancelErasureRequest) -> CancelErasureResponse = cancel(caller, body);
        get_receipt(GetReceiptRequest) -> GetReceiptResponse = receipt(caller, body);
        set_erasure_brake(SetErasureBrakeRequest) -> SetErasureBrakeResponse = set_brake(caller, body);
        get_erasure_brake(GetErasureBrakeRequest) -> GetErasureBrakeResponse = brake(caller, body);
        decide_braked_erasures(DecideBrakedErasuresRequest) -> DecideBrakedErasuresResponse
            = decide(caller, body);
        watch_erasure(WatchErasureRequest) -> [WatchErasureResponse] = watch(caller, body);
    }
}
