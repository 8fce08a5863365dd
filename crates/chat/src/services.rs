//! Connects the chat service and the parts that all services use. Each depends only on those that are created
//! before it.

use std::sync::Arc;

use eunoe_cluster::config::Limits;
use eunoe_cluster::config::permits::CallLimits;
use eunoe_cluster::context::NodeContext;
use eunoe_keyring::ScanCache;

use crate::call::CallContext;
use crate::call::permits::{CallLimiter, Kind};
use crate::cipher::Cipher;
use crate::gate::PolicyGate;
use crate::gate::rule_cache::RuleCache;
use crate::ledger::buffer::Ledger;
use crate::ledger::{AccessLedger, flush};
use crate::messaging::{ChatService, Hub, presence, screen};
use crate::retention_rules::RetentionService;
use crate::storage::cache::ConversationCache;
use crate::usage::{self, UsageService};

/// Limits on concurrent attachment uploads and downloads. Each uses about 1 MiB of memory: a chunk as
/// received, its ciphertext, and the connection's buffer.
const TRANSFERS: CallLimits = CallLimits {
    all: 128,
    per_tenant: 64,
    per_person: 4,
};

/// Creates a shared value from what it depends on, and from the fields of its own state.
#[macro_export]
macro_rules! connect {
    ($type:ident[$($dependency:ident),*] $({ $($state:tt)* })?) => {
        std::sync::Arc::new($type { $($dependency: std::sync::Arc::clone(&$dependency),)* $($($state)*)? })
    };
}

/// The services' state that must exist before the groups run, because applied entries and peers update it. Clones
/// share it.
#[derive(Clone)]
pub struct ServiceState {
    /// The chat service's subscriptions.
    pub hub: Arc<Hub>,
    /// The policy gate's decrypted rules.
    pub rules: Arc<RuleCache>,
    /// The reads that the access ledger has not stored yet.
    pub ledger: Arc<Ledger>,
}

impl ServiceState {
    /// Creates the state of a process that has served no call.
    pub fn new(shared: &NodeContext) -> Self {
        let cached = shared.config.limits.cached_conversations;
        Self {
            hub: Arc::new(Hub::new(shared.key_changes.clone())),
            rules: Arc::new(RuleCache::new(cached, shared.config.limits.require_policy)),
            ledger: Arc::new(Ledger::new(shared.boot, cached)),
        }
    }
}

/// The handles from which each further service takes those that it uses.
pub struct ChatServices {
    /// Groups, keys and barriers.
    pub context: Arc<CallContext>,
    /// The policy gate.
    pub gate: Arc<PolicyGate>,
    /// Encryption and decryption of content.
    pub cipher: Arc<Cipher>,
    /// Finds conversations.
    pub conversations: Arc<ConversationCache>,
    /// The access ledger.
    pub ledger: Arc<AccessLedger>,
    /// Limits the open tails and inbox watches together.
    pub tails: Arc<CallLimiter>,
    /// Limits uploads, downloads and exports together.
    pub transfers: Arc<CallLimiter>,
    /// Retention rules.
    pub retention: Arc<RetentionService>,
    /// Tenants' usage and quotas.
    pub usage: Arc<UsageService>,
    /// Conversations, messages, attachments and tails.
    pub chat: Arc<ChatService>,
}

impl ChatServices {
    /// Creates the services, without starting their tasks.
    pub fn new(context: Arc<CallContext>, state: ServiceState, limits: &Limits) -> Self {
        let gate = connect!(PolicyGate[context] { cache: state.rules, unreported: Default::default() });
        let cipher = connect!(Cipher[context, gate]);
        let conversations = connect!(ConversationCache[context] {
            entries: ScanCache::new(limits.cached_conversations),
        });
        let ledger = connect!(AccessLedger[context, gate, cipher] { buffer: state.ledger, marker: Default::default() });
        let tails = Arc::new(CallLimiter::new(Kind::Tails, limits.tails));
        let transfers = Arc::new(CallLimiter::new(Kind::Transfers, TRANSFERS));
        let retention = connect!(RetentionService[context]);
        let usage = connect!(UsageService[context, gate] { requests: Arc::default() });
        let chat = connect!(ChatService[context, gate, cipher, conversations, ledger, tails, transfers, retention] {
            hub: state.hub,
            subscriptions: Arc::new(CallLimiter::new(Kind::Tails, limits.subscriptions)),
            allowances: Default::default(),
            draft_rates: Default::default(),
            relays: Default::default(),
        });
        Self {
            context,
            gate,
            cipher,
            conversations,
            ledger,
            tails,
            transfers,
            retention,
            usage,
            chat,
        }
    }

    /// Starts the background tasks. They do not keep the services alive.
    pub fn start_tasks(&self, shared: &NodeContext) {
        shared.spawn(flush::run(&self.ledger));
        shared.spawn(screen::run(&self.chat));
        shared.spawn(presence::run(&self.chat));
        shared.spawn(usage::tasks::measure(&self.usage));
        shared.spawn(usage::tasks::report(&self.usage));
    }
}
