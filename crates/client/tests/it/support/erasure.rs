//! A mock `ErasureService` whose state changes are scripted by the test.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use eunoe_client::types::Timestamp;
use eunoe_proto::erasure::erasure_service_server::ErasureService;
use eunoe_proto::erasure::request_erasure_request::Target;
use eunoe_proto::erasure::*;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

/// A watch's next action after it has sent the current state.
#[derive(Clone)]
pub(crate) enum Step {
    /// Update the erasure to this value and send it.
    To(Box<Erasure>),
    /// Fail the stream.
    Break,
    /// End the stream although the erasure is not in a final state.
    End,
}

/// Creates a step that updates the erasure.
pub(crate) fn to(erasure: Erasure) -> Step {
    Step::To(Box::new(erasure))
}

/// The erasure state that all mock nodes share.
#[derive(Default)]
pub(crate) struct ErasureScript {
    /// Erasures with their request ids, oldest first.
    pub(crate) erasures: Mutex<Vec<(String, Erasure)>>,
    /// Requests in order of arrival.
    pub(crate) requests: Mutex<Vec<RequestErasureRequest>>,
    /// The scripted steps. Once they run out, watches send nothing more.
    pub(crate) steps: Mutex<VecDeque<Step>>,
    /// Errors to return for the next requests. The requests still take effect.
    pub(crate) lost_responses: Mutex<VecDeque<Status>>,
    pub(crate) watches: Mutex<usize>,
}

impl ErasureScript {
    pub(crate) fn push_steps(&self, steps: impl IntoIterator<Item = Step>) {
        self.steps.lock().unwrap().extend(steps);
    }

    /// Records an erasure, as an earlier call would have.
    pub(crate) fn put(&self, erasure: Erasure) {
        let request_id = format!("earlier {}", erasure.id);
        self.erasures.lock().unwrap().push((request_id, erasure));
    }

    /// Updates an erasure without notifying watches.
    pub(crate) fn replace(&self, erasure: Erasure) {
        let mut erasures = self.erasures.lock().unwrap();
        let existing = erasures
            .iter_mut()
            .find(|(_, existing)| existing.id == erasure.id);
        existing.unwrap().1 = erasure;
    }

    fn find(&self, id: &str) -> Result<Erasure, Status> {
        let erasures = self.erasures.lock().unwrap();
        let existing = erasures.iter().find(|(_, erasure)| erasure.id == id);
        existing
            .map(|(_, erasure)| erasure.clone())
            .ok_or_else(|| Status::not_found(""))
    }

    fn record(&self, request: &RequestErasureRequest) -> RequestErasureResponse {
        let whole_tenant = matches!(request.target, Some(Target::WholeTenant(true)));
        let mut erasures = self.erasures.lock().unwrap();
        let existing = erasures.iter_mut().find(|(id, _)| *id == request.request_id);
        if let Some((_, erasure)) = existing {
            // The second person has confirmed the request.
            if whole_tenant {
                *erasure = erasure_in_state(&erasure.id, ErasureState::Fenced, ErasureKind::Tenant);
            }
            let erasure = Some(erasure.clone());
            let created = false;
            let ticket = "a ticket".to_owned();
            return RequestErasureResponse {
                erasure,
                created,
                ticket,
                ..Default::default()
            };
        }
        let id = format!("{:032x}", erasures.len() + 1);
        let (state, kind) = match request.target {
            Some(Target::WholeTenant(_)) => (ErasureState::Requested, ErasureKind::Tenant),
            Some(Target::Subject(_)) => (ErasureState::Fenced, ErasureKind::Subject),
            Some(Target::ConversationId(_) | Target::ConversationExternalRef(_)) | None => {
                (ErasureState::Fenced, ErasureKind::Conversation)
            }
        };
        let erasure = erasure_in_state(&id, state, kind);
        erasures.push((request.request_id.clone(), erasure.clone()));
        RequestErasureResponse {
            erasure: Some(erasure),
            created: true,
            ticket: "a ticket".to_owned(),
            ..Default::default()
        }
    }
}

/// Creates an erasure in `state`, with the times and counts that a node would report. It is requested at
/// 1,000 s and reaches each later state 1 s after the previous one. Its grade is `FULL` once it is destroyed.
pub(crate) fn erasure_in_state(id: &str, state: ErasureState, kind: ErasureKind) -> Erasure {
    let since = |reached: ErasureState| {
        let seconds = 999 + i64::from(i32::from(reached));
        (state >= reached).then_some(Timestamp { seconds, nanos: 0 })
    };
    let rekeyed = state >= ErasureState::Rekeyed;
    let (missing_nodes, grade) = match state {
        ErasureState::Rekeyed => (vec![2, 3], ErasureGrade::Unspecified),
        ErasureState::Destroyed => (Vec::new(), ErasureGrade::Full),
        ErasureState::Unspecified
        | ErasureState::Requested
        | ErasureState::Fenced
        | ErasureState::Cancelling
        | ErasureState::Cancelled => (Vec::new(), ErasureGrade::Unspecified),
    };
    Erasure {
        deferred: false,
        id: id.to_owned(),
        braked: false,
        kind: kind.into(),
        state: state.into(),
        grade: grade.into(),
        reason: ErasureReason::SubjectRequest.into(),
        request_time: since(ErasureState::Requested),
        fence_time: since(ErasureState::Fenced),
        rekey_time: since(ErasureState::Rekeyed),
        destroy_time: since(ErasureState::Destroyed),
        fence_index: if state >= ErasureState::Fenced { 40 } else { 0 },
        epoch: rekeyed.then_some(7),
        missing_nodes,
        keys: 5,
        keys_left: if rekeyed { 0 } else { 5 },
        commitment: vec![0xc0; 32].into(),
        hold_end_time: None,
        cancel_time: None,
        awaits_export: false,
        purge_time: None,
        unpurged_nodes: Vec::new(),
        redacted_messages: 0,
    }
}

/// Returns a cancelled copy of `erasure`.
pub(crate) fn cancelled(erasure: &Erasure) -> Erasure {
    let mut cancelled = erasure.clone();
    cancelled.set_state(ErasureState::Cancelled);
    cancelled.keys_left = 0;
    cancelled.cancel_time = Some(Timestamp {
        seconds: 1_010,
        nanos: 0,
    });
    cancelled
}

pub(crate) struct Erasures(pub(crate) Arc<ErasureScript>);

#[tonic::async_trait]
impl ErasureService for Erasures {
    async fn request_erasure(
        &self,
        request: Request<RequestErasureRequest>,
    ) -> Result<Response<RequestErasureResponse>, Status> {
        let request = request.into_inner();
        let answer = self.0.record(&request);
        self.0.requests.lock().unwrap().push(request);
        match self.0.lost_responses.lock().unwrap().pop_front() {
            Some(status) => Err(status),
            None => Ok(Response::new(answer)),
        }
    }

    async fn set_erasure_brake(
        &self,
        _: Request<SetErasureBrakeRequest>,
    ) -> Result<Response<SetErasureBrakeResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn get_erasure_brake(
        &self,
        _: Request<GetErasureBrakeRequest>,
    ) -> Result<Response<GetErasureBrakeResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn decide_braked_erasures(
        &self,
        _: Request<DecideBrakedErasuresRequest>,
    ) -> Result<Response<DecideBrakedErasuresResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn cancel_erasure(
        &self,
        request: Request<CancelErasureRequest>,
    ) -> Result<Response<CancelErasureResponse>, Status> {
        let request = request.into_inner();
        assert_eq!(request.tenant, "acme");
        let existing = self.0.find(&request.erasure_id)?;
        let state = existing.state();
        if state >= ErasureState::Rekeyed && state != ErasureState::Cancelled {
            return Err(Status::failed_precondition(""));
        }
        let erasure = cancelled(&existing);
        self.0.replace(erasure.clone());
        match self.0.lost_responses.lock().unwrap().pop_front() {
            Some(status) => Err(status),
            None => Ok(Response::new(CancelErasureResponse {
                erasure: Some(erasure),
            })),
        }
    }

    async fn get_erasure(
        &self,
        request: Request<GetErasureRequest>,
    ) -> Result<Response<GetErasureResponse>, Status> {
        let request = request.into_inner();
        assert_eq!(request.tenant, "acme");
        let erasure = Some(self.0.find(&request.erasure_id)?);
        Ok(Response::new(GetErasureResponse { erasure }))
    }

    async fn get_receipt(
        &self,
        request: Request<GetReceiptRequest>,
    ) -> Result<Response<GetReceiptResponse>, Status> {
        let request = request.into_inner();
        assert_eq!(request.tenant, "acme");
        let erasure = self.0.find(&request.erasure_id)?;
        if erasure.state() != ErasureState::Destroyed {
            return Err(Status::failed_precondition(""));
        }
        let receipt = format!("a receipt of {}", erasure.id);
        Ok(Response::new(GetReceiptResponse {
            receipt,
            ..Default::default()
        }))
    }

    async fn list_erasures(
        &self,
        request: Request<ListErasuresRequest>,
    ) -> Result<Response<ListErasuresResponse>, Status> {
        let request = request.into_inner();
        assert_eq!(request.tenant, "acme");
        let first: usize = request.page_token.parse().unwrap_or(0);
        let size = match request.page_size {
            0 => 2,
            size => size as usize,
        };
        let all = self.0.erasures.lock().unwrap();
        let newest_first = all.iter().rev().map(|(_, erasure)| erasure.clone());
        let erasures: Vec<_> = newest_first.skip(first).take(size).collect();
        let next = first + erasures.len();
        let next_page_token = if next < all.len() {
            next.to_string()
        } else {
            String::new()
        };
        Ok(Response::new(ListErasuresResponse {
            erasures,
            next_page_token,
        }))
    }

    type WatchErasureStream = ReceiverStream<Result<WatchErasureResponse, Status>>;

    async fn watch_erasure(
        &self,
        request: Request<WatchErasureRequest>,
    ) -> Result<Response<Self::WatchErasureStream>, Status> {
        let mut now = self.0.find(&request.into_inner().erasure_id)?;
        *self.0.watches.lock().unwrap() += 1;
        let script = Arc::clone(&self.0);
        let (sender, receiver) = mpsc::channel(1);
        tokio::spawn(async move {
            loop {
                let last = now.grade() == ErasureGrade::Full || now.state() == ErasureState::Cancelled;
                let erasure = Some(now.clone());
                let sent = sender.send(Ok(WatchErasureResponse { erasure })).await;
                if last || sent.is_err() {
                    return;
                }
                let step = script.steps.lock().unwrap().pop_front();
                match step {
                    Some(Step::To(next)) => {
                        now = *next;
                        script.replace(now.clone());
                    }
                    Some(Step::Break) => {
                        let _ = sender.send(Err(Status::unavailable("broken"))).await;
                        return;
                    }
                    Some(Step::End) => return,
                    None => return sender.closed().await,
                }
            }
        });
        Ok(Response::new(ReceiverStream::new(receiver)))
    }
}
