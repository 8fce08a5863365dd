//! Moves a tenant to another cluster with everybody's rights (docs/design/moves.md).

mod cursor;
mod export;
mod import;
mod keys;
mod page;
mod records;
mod source;
mod target;
mod walk;

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::cipher::Cipher;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::ledger::AccessLedger;
use eunoe_chat::records::Opened;
use eunoe_chat::retention_rules::RetentionService;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_proto::record::Move;
use eunoe_proto::rights::MovePart;
use eunoe_types::{ErrorCode, Kid, Role};

use crate::erasure::ErasureService;
use crate::notifier::Notifier;

/// The calls of a move, in both clusters.
pub struct MoveService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) retention: Arc<RetentionService>,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) erasure: Arc<ErasureService>,
}

/// Returns the part that a caller moves.
fn part_of(caller: &Caller) -> ApiResult<MovePart> {
    match caller.role {
        Role::Dpo => Ok(MovePart::Rights),
        Role::Platform => Ok(MovePart::Content),
        Role::Agent | Role::Subject | Role::Auditor | Role::Operator | Role::Recipient => Err(wrong_role()),
    }
}

fn wrong_role() -> ApiError {
    let message = "the rights of a move need the role dpo, and its content needs the role platform";
    ApiError::new(ErrorCode::PermissionDenied, "ROLE", message)
}

impl MoveService {
    /// Returns a tenant's move in progress, from this node's state.
    fn state(&self, tenant: Kid) -> ApiResult<Option<Opened<Move>>> {
        self.context.records().get(&control::move_name(tenant))
    }
}
