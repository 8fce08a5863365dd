//! What answering a data subject's request needs across the other capabilities (docs/design/rights.md#requests).

mod describe;
mod erase;
pub mod link;
mod lookup;
mod mentions;
mod moving;
mod spellings;

use std::sync::Arc;

use eunoe_chat::call::CallContext;
use eunoe_chat::cipher::Cipher;
use eunoe_chat::gate::PolicyGate;
use eunoe_chat::ledger::AccessLedger;
use eunoe_desk::DeskService;
use eunoe_desk::search_index::Indexer;

use crate::cases::CaseService;
use crate::erasure::ErasureService;
use crate::policy::PolicyService;
use crate::subjects::RightsService;

/// The calls that find a person and act on their request.
pub struct RequestService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    pub(crate) ledger: Arc<AccessLedger>,
    pub(crate) policies: Arc<PolicyService>,
    pub(crate) cases: Arc<CaseService>,
    pub(crate) rights: Arc<RightsService>,
    pub(crate) desk: Arc<DeskService>,
    pub(crate) indexer: Arc<Indexer>,
    pub(crate) erasure: Arc<ErasureService>,
}
