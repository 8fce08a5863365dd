//! The services that answer client calls, one for each capability. This is the only place that connects them,
//! and each depends only on those that are created before it.
//!
//! A service takes validated input. It encrypts content before anything is proposed, and decrypts it after the
//! control barrier. No layer below sees plaintext.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::sync::Semaphore;

use crate::accountability::AccountabilityService;
use crate::api_error::ApiResult;
use crate::call::CallContext;
use crate::chat::service::RELAYS_MAX;
use crate::chat::{ChatService, presence, screen};
use crate::cipher::Cipher;
use crate::context::NodeContext;
use crate::conversations::cache::ConversationCache;
use crate::desk::{DeskService, index};
use crate::eraser::Eraser;
use crate::erasure::ErasureService;
use crate::gate::PolicyGate;
use crate::ledger::{AccessLedger, flush};
use crate::notifier::Notifier;
use crate::requests::RequestService;
use crate::retention::rules::RetentionService;
use crate::rights::{RightsService, jobs};

/// Creates a shared value from what it depends on, and from the fields of its own state.
macro_rules! connect {
    ($type:ident[$($dependency:ident),*] $({ $($state:tt)* })?) => {
        Arc::new($type { $($dependency: Arc::clone(&$dependency),)* $($($state)*)? })
    };
}

/// The services of one node. Clones share them.
#[derive(Clone)]
pub struct Services {
    /// Retention rules.
    pub retention: Arc<RetentionService>,
    /// Conversations, messages, attachments and tails.
    pub chat: Arc<ChatService>,
    /// Policies, consent, the rights of data subjects, cases and legal holds.
    pub rights: Arc<RightsService>,
    /// The support desk.
    pub desk: Arc<DeskService>,
    /// Erasures.
    pub erasure: Arc<ErasureService>,
    /// Finding a person, and acting on their request.
    pub requests: Arc<RequestService>,
    /// Recipients, the access ledger, breaches, documents and reports.
    pub accountability: Arc<AccountabilityService>,
}

impl Services {
    pub(crate) fn new(shared: &NodeContext, context: CallContext) -> Self {
        let (context, limits) = (Arc::new(context), &shared.config.limits);
        let gate = connect!(PolicyGate[context] {
            cache: Arc::clone(&shared.rules),
        });
        let cipher = connect!(Cipher[context, gate]);
        let conversations = connect!(ConversationCache[context] {
            entries: quick_cache::sync::Cache::new(limits.cached_conversations),
        });
        let ledger = connect!(AccessLedger[context, gate, cipher] {
            buffer: Arc::clone(&shared.ledger),
        });
        let retention = connect!(RetentionService[context]);
        let notifier = connect!(Notifier[context, gate, conversations]);
        let eraser = connect!(Eraser[context, notifier]);
        let chat = connect!(ChatService[context, gate, cipher, conversations, ledger, retention] {
            hub: Arc::clone(&shared.hub),
            tokens_have_control_index: AtomicBool::new(false),
            marks_positions: AtomicBool::new(false),
            allowances: Default::default(),
            relays: Arc::new(Semaphore::new(RELAYS_MAX)),
        });
        let rights = connect!(RightsService[
            context, gate, cipher, conversations, ledger, retention, notifier, eraser, chat
        ]);
        let desk = connect!(DeskService[context, gate, cipher, conversations, ledger, chat, rights] {
            polls: Default::default(),
        });
        let erasure =
            connect!(ErasureService[context, gate, conversations, ledger, notifier, eraser, rights]);
        let requests = connect!(RequestService[context, gate, cipher, ledger, rights, desk, erasure]);
        let accountability = connect!(AccountabilityService[
            context, gate, ledger, retention, notifier, rights
        ]);
        Self {
            retention,
            chat,
            rights,
            desk,
            erasure,
            requests,
            accountability,
        }
    }

    /// Starts the background tasks of the services. They do not keep the services alive.
    pub(crate) fn start_tasks(&self, shared: &Arc<NodeContext>) {
        shared.spawn(jobs::run(&self.rights));
        shared.spawn(index::run(&self.desk));
        shared.spawn(flush::run(&self.chat.ledger));
        shared.spawn(screen::run(&self.chat));
        shared.spawn(presence::run(&self.chat));
    }

    /// Stores this node's buffered reads in the access ledger. Do not cancel it unless the node is stopping.
    pub async fn flush_ledger(&self) -> ApiResult<()> {
        self.chat.ledger.flush_ledger().await
    }
}
