//! The edge implements the chat service's calls, from validated input to response. It encrypts content before
//! anything is proposed and decrypts it after the control barrier. No layer below sees plaintext.

mod access;
mod append;
pub(crate) mod attachment;
pub(crate) mod cache;
mod content;
pub(crate) mod conversations;
mod create;
pub(crate) mod dating;
pub(crate) mod decrypt;
mod encrypt;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub(crate) mod idempotency;
mod leader_hint;
mod origin;
mod ownership;
pub(crate) mod page_size;
pub(crate) mod permits;
mod quota;
pub(crate) mod read;
mod references;
mod rejection;
pub(crate) mod revision;
pub(crate) mod scan;
mod sequence;
pub(crate) mod sight;
mod tail;
pub(crate) mod tokens;

use std::cell::RefCell;
use std::num::NonZeroU32;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use eunoe_core::control;
use eunoe_core::data::ParticipantKind;
use eunoe_crypto::{Entropy, PooledEntropy};
use eunoe_custody::Tenant;
use eunoe_raft::GroupHandle;
use eunoe_types::{ConversationId, Incarnation, LogPosition, Seq, TenantId};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::accountability::ledger::buffer::Ledger;
use crate::api_error::{ApiError, ApiResult};
use crate::config::Limits;
use crate::config::permits::CallLimits;
use crate::custody::keys::{self, Keys};
use crate::env::SystemEntropy;
use crate::groups::{Groups, Submitted};
use crate::peer::calls::Peers;
use crate::records::Records;
use crate::rights::cache::RuleCache;
use crate::telemetry::metrics;
use crate::telemetry::trace::{self, Stage};
use permits::{CallLimiter, Kind};

pub use crate::identity::caller::{Caller, Reader};
pub use append::{Ack, MessageInput};
pub use attachment::download::Piece;
pub use attachment::upload::{Upload, UploadInput};
pub use content::{PartContent, PartInput};
pub use conversations::{ConversationView, DeskView};
pub use create::NewConversation;
pub use decrypt::{MaybeErased, MessageView, PartView, ParticipantView};
pub use quota::Quota;
pub use read::{MessagePage, MessageRef, PageRequest, PageStart};
pub use revision::edit::{EditAck, EditInput};
pub use revision::redact::RedactionAck;
pub use sequence::Sequencer;
pub use tail::feed::{FeedEvent, FeedHandle};
pub use tail::hub::{Hub, TypingNotice};
pub(crate) use tail::screen;
pub use tail::subscription::{TailEvent, TailRequest, TailStart};
pub use tokens::Position;

/// How long a call waits for a group's read index.
const BARRIER_TIMEOUT: Duration = keys::BARRIER_TIMEOUT;
/// How long an operation waits for queue capacity before its call is rejected.
const CAPACITY_TIMEOUT: Duration = Duration::from_secs(5);

/// Limits on concurrent attachment uploads and downloads. Each uses about 1 MiB of memory: a chunk as
/// received, its ciphertext, and the connection's buffer.
const TRANSFERS: CallLimits = CallLimits {
    all: 128,
    per_tenant: 64,
    per_person: 4,
};

/// Maximum typing notices in flight to other nodes.
const RELAYS_MAX: usize = 256;

/// A person as identified by a caller.
#[derive(Clone, PartialEq, Eq)]
pub struct Person {
    /// The tenant's reference for the person.
    pub subject: String,
    /// The role.
    pub kind: ParticipantKind,
}

/// How a caller identifies a conversation.
#[derive(Clone)]
pub enum ConversationName {
    /// By the server's id.
    Id(ConversationId),
    /// By the tenant's own reference.
    ExternalRef(String),
}

/// The edge of one node. Clones share it.
#[derive(Clone)]
pub struct Edge {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) groups: Arc<Groups>,
    pub(crate) keys: Keys,
    pub(crate) peers: Peers,
    hub: Arc<Hub>,
    pub(crate) rules: Arc<RuleCache>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) quota: Quota,
    pub(crate) tails: Arc<CallLimiter>,
    pub(crate) transfers: Arc<CallLimiter>,
    cache: cache::Cache,
    incarnation: OnceLock<Incarnation>,
    /// Whether every node can decode page tokens that include the control index.
    tokens_have_control_index: AtomicBool,
    /// Permits for typing notices in flight to other nodes.
    relays: Arc<Semaphore>,
    pub(crate) stopping: CancellationToken,
}

impl Edge {
    /// Creates an edge over groups and keys. Long-running calls end when `stopping` is cancelled.
    pub fn new(
        groups: Arc<Groups>,
        keys: Keys,
        peers: Peers,
        (hub, rules, ledger): (Arc<Hub>, Arc<RuleCache>, Arc<Ledger>),
        limits: &Limits,
        stopping: CancellationToken,
    ) -> Self {
        let inner = Inner {
            groups,
            keys,
            peers,
            hub,
            rules,
            ledger,
            quota: Quota::new(NonZeroU32::new(limits.tenant_messages_per_second)),
            tails: Arc::new(CallLimiter::new(Kind::Tails, limits.tails)),
            transfers: Arc::new(CallLimiter::new(Kind::Transfers, TRANSFERS)),
            cache: cache::Cache::new(limits.cached_conversations),
            incarnation: OnceLock::new(),
            tokens_have_control_index: AtomicBool::new(false),
            relays: Arc::new(Semaphore::new(RELAYS_MAX)),
            stopping,
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Resolves when the node starts to shut down.
    pub async fn stopping(&self) {
        self.inner.stopping.cancelled().await;
    }

    /// The records of all groups.
    pub(crate) fn records(&self) -> Records<'_> {
        Records {
            keys: &self.inner.keys,
            groups: &self.inner.groups,
        }
    }

    /// Returns a tenant that has keys. A tenant without keys has no conversation to read or append to.
    pub(crate) async fn known_tenant(&self, id: &TenantId) -> ApiResult<Arc<Tenant>> {
        if let Some(tenant) = self.inner.keys.known_tenant(id)? {
            return Ok(tenant);
        }
        // Another node may have just created its keys.
        self.inner.keys.barrier().await?;
        let tenant = self.inner.keys.known_tenant(id)?;
        tenant.ok_or_else(|| ApiError::not_found("tenant", "no such tenant"))
    }

    /// Submits an operation, waiting for queue capacity.
    async fn submit_operation(
        &self,
        conversation: &ConversationId,
        operation: Vec<u8>,
    ) -> ApiResult<Submitted> {
        let deadline = Instant::now() + CAPACITY_TIMEOUT;
        Ok(self
            .inner
            .groups
            .submit(conversation, operation, deadline)
            .await?)
    }

    /// Passes the barriers of a conversation's group and of the control group in parallel. Nothing is
    /// decrypted until both have passed (docs/design/erasure.md, rule R2).
    pub(crate) async fn barriers(&self, conversation: &ConversationId) -> ApiResult<()> {
        let data = self.barrier_of(self.inner.groups.of(conversation));
        let started = Instant::now();
        let both = async { tokio::join!(self.inner.keys.barrier(), data) };
        let (control, data) = trace::within(Stage::Barrier, &[], both).await;
        metrics::record_duration(&metrics::BARRIER, started.elapsed(), &[]);
        control?;
        data?;
        Ok(())
    }

    /// Passes the barrier of one group.
    pub(crate) async fn barrier_of(&self, group: &GroupHandle) -> ApiResult<()> {
        let barrier = group.read_barrier(BARRIER_TIMEOUT);
        // Boxed, like the control group's barrier.
        Box::pin(self.inner.keys.while_held(barrier)).await??;
        Ok(())
    }

    pub(crate) fn incarnation(&self) -> ApiResult<Incarnation> {
        if let Some(cached) = self.inner.incarnation.get() {
            return Ok(*cached);
        }
        let genesis = self.inner.groups.control().with_view(control::genesis)??;
        let genesis = genesis
            .ok_or_else(|| ApiError::unavailable("NODE_SEALED", "the realm is not bootstrapped yet"))?;
        Ok(*self.inner.incarnation.get_or_init(|| genesis.incarnation))
    }

    /// Rejects a token from another incarnation, where sequence numbers may refer to different messages.
    pub(crate) fn check_incarnation(&self, given: Incarnation) -> ApiResult<()> {
        if given == self.incarnation()? {
            return Ok(());
        }
        let message = "the data was restored after this position was issued; read again";
        Err(ApiError::precondition("OTHER_INCARNATION", message))
    }

    /// Returns the control group's applied index on this node.
    fn control_index(&self) -> u64 {
        let applied: Option<LogPosition> = self.inner.groups.control().applied();
        applied.map_or(0, |at| at.index)
    }

    fn position(&self, seq: Seq, revision: u64) -> ApiResult<Position> {
        Ok(Position {
            incarnation: self.incarnation()?,
            control_index: self.control_index(),
            seq,
            revision,
        })
    }
}

/// Provides randomness for encryption nonces (never for keys).
fn with_nonces<T>(f: impl FnOnce(&mut dyn Entropy) -> T) -> T {
    thread_local! {
        static POOL: RefCell<PooledEntropy<SystemEntropy>> = RefCell::new(PooledEntropy::new(SystemEntropy));
    }
    POOL.with_borrow_mut(|pool| f(pool))
}
