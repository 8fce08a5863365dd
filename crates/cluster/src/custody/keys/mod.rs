//! Resolves the names that callers use to keys, creating keys on first use.
//!
//! A lookup reads the control group's applied state on this node. Missing keys are created through the
//! control group, many per command. If another node created the key first, that key is used.

mod creator;
mod fences;
mod moved;

use std::hash::{DefaultHasher, Hash, Hasher};

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::KeyOutcome;
use eunoe_crypto::{ContentKey, EventKey, KeyRef, KeyRefs, SecretKey};
use eunoe_keyring::{
    ArrivingTenant, Conversation, HeldKey, Keyring, KeyringError, NewPerson, PreparedKey, Tenant, Unsealed,
    UnusedNames,
};
use eunoe_types::{Bucket, ConversationId, Kid, TenantId};
use tokio::sync::Mutex;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use crate::api_error::{ApiError, ApiResult};
use crate::env::{self, SystemEntropy};
use crate::groups::{Groups, while_held};
use creator::Creator;
use eunoe_raft::Moment;
use eunoe_types::sabotage::{self, Sabotage};
use fences::Fences;

pub use fences::FENCE_SPREAD;

/// How long a caller waits for the control group's read index.
pub const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);

/// How long key creation is retried. An attempt fails if it races with another node or with a re-key.
const CREATE_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay after an attempt that a re-key blocked.
const FROZEN_RETRY_DELAY: Duration = Duration::from_millis(20);
/// Maximum epoch changes during one lookup.
const EPOCHS_MAX: usize = 8;
/// How long a lookup waits for the keyring to switch to an epoch that the state has entered. The keyring
/// switches immediately, on the thread that applied the entry.
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(1);
/// Number of lock stripes. Creations of one name are mutually exclusive, so that a burst of messages from a
/// new author creates one key. With this many stripes, few of hundreds of concurrent names wait for each
/// other.
const STRIPES: usize = 4_096;

/// The keys of the node.
pub struct Keys {
    keyring: Arc<Keyring>,
    groups: Arc<Groups>,
    creator: Creator,
    stripes: Vec<Mutex<()>>,
    fences: Fences,
}

/// The keys that were created for a new person.
pub struct FirstKeys {
    /// Their own.
    pub person: Kid,
    /// That of their conversation.
    pub conversation: ConversationId,
    /// One for each grant, in order.
    pub purposes: Vec<Kid>,
}

/// The name that a key is looked up by and created for.
enum Name<'a> {
    Tenant(&'a TenantId),
    ArrivingTenant(&'a TenantId, &'a ArrivingTenant),
    Subject(&'a Tenant, &'a str),
    /// A purpose key of a subject, by a name that is unique to one grant.
    Purpose(&'a Tenant, Kid, &'a [u8]),
    Bucket(&'a Tenant, Bucket),
    Conversation(&'a Tenant, Option<Kid>, &'a [u8]),
}

impl Keys {
    /// Wraps `keyring`, which may still be sealed.
    pub fn new(keyring: Arc<Keyring>, groups: Arc<Groups>, tasks: &TaskTracker) -> Self {
        let creator = Creator::start(Arc::clone(&groups), tasks);
        let fences = Fences::start(Arc::clone(&keyring), Arc::clone(&groups), tasks);
        let stripes = (0..STRIPES).map(|_| Mutex::new(())).collect();
        Self {
            keyring,
            groups,
            creator,
            stripes,
            fences,
        }
    }

    /// Returns the unsealed keyring, or an error while the node is sealed.
    pub fn unsealed(&self) -> ApiResult<Arc<Unsealed>> {
        Ok(self.keyring.unsealed()?)
    }

    /// Waits until this node has applied every control group rule in effect at the time of the call
    /// (docs/design/erasure.md, rule R2), and returns that index. This barrier precedes every decryption.
    pub async fn barrier(&self) -> ApiResult<u64> {
        // Boxed: an append may need a barrier at many points but rarely does, and its future would otherwise
        // reserve space for each.
        Ok(Box::pin(self.while_held(self.fences.barrier())).await??)
    }

    /// The barrier for a live message that was submitted before `logged`. It has usually passed with the message's
    /// own round.
    pub async fn barrier_after(&self, logged: Moment) -> ApiResult<()> {
        let barrier = self.groups.control().read_barrier_after(logged, BARRIER_TIMEOUT);
        self.while_held(barrier).await??;
        // The message may have waited for a slow reader since then.
        match sabotage::is(Sabotage::PreviousBarrier) {
            true => Ok(()),
            false => self.sync_acknowledged_fences().await,
        }
    }

    /// Waits until this node knows every fence acknowledged before the call. Under load it already does.
    pub async fn sync_acknowledged_fences(&self) -> ApiResult<()> {
        if self.fences.are_known() {
            return Ok(());
        }
        tokio::select! {
            passed = self.barrier() => passed.map(drop),
            // A barrier already in flight may pass sooner.
            () = Box::pin(self.fences.wait_known()) => Ok(()),
        }
    }

    /// Awaits the reply to a submitted operation while prefetching barriers, so that fences committed in the
    /// meantime are known by then or soon after.
    pub async fn with_fence_barrier<T>(&self, wait: impl Future<Output = T>) -> T {
        self.fences.with_prefetch(wait).await
    }

    /// Awaits `wait`, but fails if the node had keys and loses them.
    pub async fn while_held<T>(&self, wait: impl Future<Output = T>) -> ApiResult<T> {
        Ok(while_held(&self.keyring, wait).await?)
    }

    /// Returns a value from memory, or else looks it up in applied state. Most lookups need no view of the
    /// state.
    fn held_or<T>(
        &self,
        held: impl FnOnce(&Unsealed) -> Option<T>,
        read: impl Fn(&Unsealed, &dyn StateView) -> Result<Option<T>, KeyringError>,
    ) -> ApiResult<Option<T>> {
        if let Some(held) = held(&*self.keyring.unsealed()?) {
            return Ok(Some(held));
        }
        self.lookup(read)
    }

    /// Looks up a value in applied state.
    fn lookup<T>(&self, read: impl Fn(&Unsealed, &dyn StateView) -> Result<T, KeyringError>) -> ApiResult<T> {
        let mut unsealed = self.keyring.unsealed()?;
        for _ in 0..EPOCHS_MAX {
            match self.groups.control().with_view(|view| read(&unsealed, view))? {
                // The epoch changed during the lookup.
                Err(KeyringError::StaleRoot) => {
                    unsealed = self.keyring.wait_for_replacement(&unsealed, FOLLOW_TIMEOUT)?
                }
                found => return Ok(found?),
            }
        }
        Err(KeyringError::StaleRoot.into())
    }

    /// Returns the unsealed keyring, after starting its search index if it has none.
    pub fn with_search_index(&self) -> ApiResult<Arc<Unsealed>> {
        if self.unsealed()?.search_index().is_none() {
            self.lookup(|keys, view| keys.start_search_index(view, &mut SystemEntropy).map(drop))?;
        }
        self.unsealed()
    }

    /// Returns a tenant if it already has keys.
    pub fn known_tenant(&self, id: &TenantId) -> ApiResult<Option<Arc<Tenant>>> {
        self.held_or(|keys| keys.held_tenant(id), |keys, view| keys.tenant(view, id))
    }

    /// Returns a tenant, creating its key on first use.
    pub async fn tenant(&self, id: &TenantId) -> ApiResult<Arc<Tenant>> {
        let in_use = |keys: &Unsealed, view: &dyn StateView| {
            let tenant = keys.tenant(view, id)?;
            Ok(tenant.filter(|tenant| !keys.is_fenced(&tenant.key().kid())))
        };
        if let Some(tenant) = self.held_or(|keys| keys.held_tenant(id), in_use)? {
            return Ok(tenant);
        }
        self.ensure(&Name::Tenant(id)).await?;
        self.known_tenant(id)?
            .ok_or_else(|| ApiError::internal("a tenant's key is missing after creation"))
    }

    /// Returns a subject's kid if it has a key, fenced or not. For erasure requests.
    pub fn known_subject(&self, tenant: &Tenant, subject: &str) -> ApiResult<Option<Kid>> {
        self.held_or(
            |keys| keys.held_subject(tenant, subject),
            |keys, view| keys.subject(view, tenant, subject),
        )
    }

    /// Returns all keys for a subject's name, including fenced ones.
    pub fn subjects(&self, tenant: &Tenant, subject: &str) -> ApiResult<Vec<Kid>> {
        self.lookup(|keys, view| keys.subjects(view, tenant, subject))
    }

    /// Returns all keys in use for a tenant's name, as for a subject.
    pub fn tenants_in_use(&self, id: &TenantId) -> ApiResult<Vec<Kid>> {
        self.lookup(|keys, view| keys.tenants_in_use(view, id))
    }

    /// Returns a subject's kid if it has a key in use. An erased subject is indistinguishable from one that
    /// never existed.
    pub fn present_subject(&self, tenant: &Tenant, subject: &str) -> ApiResult<Option<Kid>> {
        self.held_or(
            |keys| keys.held_subject(tenant, subject),
            |keys, view| Ok(unless_fenced(keys, keys.subject(view, tenant, subject)?)),
        )
    }

    /// Returns a subject's kid. The key is created on first use, and again after an erasure.
    pub async fn subject(&self, tenant: &Tenant, subject: &str) -> ApiResult<Kid> {
        let held = self.unsealed()?.held_subject(tenant, subject);
        match held {
            Some(kid) => Ok(kid),
            // Read the state only once: key creation finds an existing key itself.
            None => self.ensure(&Name::Subject(tenant, subject)).await,
        }
    }

    /// Returns the kid of the purpose key that `grant` names, creating the key on first use. It is erased
    /// with the subject's key.
    pub async fn purpose_key(&self, tenant: &Tenant, subject: Kid, grant: &[u8]) -> ApiResult<Kid> {
        self.ensure(&Name::Purpose(tenant, subject, grant)).await
    }

    /// Returns whether a key is fenced. A sealed node knows of no fence, but decrypts nothing either.
    pub fn is_fenced(&self, kid: &Kid) -> bool {
        self.keyring.is_fenced(kid)
    }

    /// Returns the kid of a day's retention bucket, creating the key on first use.
    pub async fn bucket(&self, tenant: &Tenant, bucket: Bucket) -> ApiResult<Kid> {
        let existing = self.held_or(
            |keys| keys.held_bucket(tenant, bucket),
            |keys, view| Ok(unless_fenced(keys, keys.bucket(view, tenant, bucket)?)),
        )?;
        match existing {
            Some(kid) => Ok(kid),
            None => self.ensure(&Name::Bucket(tenant, bucket)).await,
        }
    }

    /// Returns the conversation that `reference` resolves to, if any.
    pub fn known_conversation(&self, tenant: &Tenant, reference: &[u8]) -> ApiResult<Option<ConversationId>> {
        self.lookup(|keys, view| keys.conversation_id(view, tenant, reference))
    }

    /// Returns whether `reference` can get no further conversation until a re-key.
    pub fn is_conversation_name_full(&self, tenant: &Tenant, reference: &[u8]) -> ApiResult<bool> {
        self.lookup(|keys, view| keys.is_conversation_name_full(view, tenant, reference))
    }

    /// Returns the conversation that `reference` resolves to. Its key, and thus its id, is created on first
    /// use, and again after an erasure.
    pub async fn conversation(
        &self,
        tenant: &Tenant,
        principal: Option<Kid>,
        reference: &[u8],
    ) -> ApiResult<ConversationId> {
        let kid = self
            .ensure(&Name::Conversation(tenant, principal, reference))
            .await?;
        Ok(ConversationId(kid.0))
    }

    /// Searches the names of a person and of a conversation. Returns `None` if one has a key, even a fenced one.
    pub fn unused_names(
        &self,
        tenant: &Tenant,
        subject: &str,
        conversation: &[u8],
    ) -> ApiResult<Option<UnusedNames>> {
        self.lookup(|keys, view| keys.unused_names(view, tenant, subject, conversation))
    }

    /// Creates in one command the keys of a new person, of their purposes and of a conversation about them. Returns
    /// `None` if a name has a key already. The caller then takes the keys one by one.
    pub async fn person_with_conversation(
        &self,
        tenant: &Tenant,
        mut names: NewPerson<'_>,
    ) -> ApiResult<Option<FirstKeys>> {
        let deadline = Instant::now() + CREATE_TIMEOUT;
        while Instant::now() < deadline {
            let prepared = self
                .lookup(|keys, view| keys.new_person(view, tenant, names, env::now(), &mut SystemEntropy));
            let Some(keys) = prepared? else { return Ok(None) };
            let created = FirstKeys {
                person: keys[0].kid,
                conversation: ConversationId::from(&keys[1]),
                purposes: keys[2..].iter().map(|key| key.kid).collect(),
            };
            let outcomes = Box::pin(self.while_held(self.creator.create(keys))).await??;
            match outcomes.into_iter().find(|it| *it != KeyOutcome::Created) {
                None => return Ok(Some(created)),
                Some(outcome) => self.prepare_retry(outcome).await?,
            }
            names.unused = None;
        }
        Err(contention())
    }

    /// Returns a conversation's keys. `None` if it is erased or not yet applied on this node.
    pub fn of_conversation(&self, id: &ConversationId) -> ApiResult<Option<Arc<Conversation>>> {
        self.held_or(
            |keys| keys.held_conversation(id),
            |keys, view| keys.conversation(view, id),
        )
    }

    /// Returns the blind of a key's public commitment. `None` if the key is erased or not yet applied on this
    /// node.
    pub fn blind(&self, kid: Kid) -> ApiResult<Option<SecretKey>> {
        self.lookup(|keys, view| keys.blind(view, kid))
    }

    /// Returns the key of a person's pseudonyms in audit events, even if they are fenced.
    pub fn event_key(&self, person: Kid) -> ApiResult<Option<EventKey>> {
        self.lookup(|keys, view| keys.event_key(view, person))
    }

    /// Returns a record key. `None` if it is erased or not yet applied on this node.
    pub fn key(&self, kid: Kid) -> ApiResult<Option<Arc<HeldKey>>> {
        self.held_or(|keys| keys.held_key(kid), |keys, view| keys.key(view, kid))
    }

    /// Returns the content key for these references. `None` if one of them is erased or not yet applied on
    /// this node.
    pub fn content_key(&self, refs: &KeyRefs) -> ApiResult<Option<Arc<ContentKey>>> {
        self.held_or(
            |keys| keys.held_content_key(refs),
            |keys, view| keys.content_key(view, refs),
        )
    }

    /// Like [`Self::content_key`], even under a fence. Nothing that it decrypts may be served.
    pub fn content_key_despite_fence(&self, refs: &KeyRefs) -> ApiResult<Option<ContentKey>> {
        self.lookup(|keys, view| keys.content_key_despite_fence(view, refs))
    }

    /// Returns the newest generation of a key, even if it is fenced.
    pub fn newest_despite_fence(&self, kid: Kid) -> ApiResult<Option<KeyRef>> {
        self.lookup(|keys, view| keys.newest_despite_fence(view, kid))
    }

    /// Returns the kid for a name, creating the key if there is none.
    async fn ensure(&self, name: &Name<'_>) -> ApiResult<Kid> {
        // Boxed, as in `barrier`.
        Box::pin(self.find_or_create(name)).await
    }

    #[expect(clippy::disallowed_methods, reason = "the resolver has chosen the spelling")]
    async fn find_or_create(&self, name: &Name<'_>) -> ApiResult<Kid> {
        let stripe = &self.stripes[name.stripe()];
        let _guard = match stripe.try_lock() {
            Ok(guard) => guard,
            Err(_) => {
                // A subject that already has a key need not wait for the creation of another name's key.
                if let Name::Subject(tenant, subject) = name
                    && let Some(kid) = self.present_subject(tenant, subject)?
                {
                    return Ok(kid);
                }
                self.while_held(stripe.lock()).await?
            }
        };
        let deadline = Instant::now() + CREATE_TIMEOUT;
        while Instant::now() < deadline {
            let prepared = match self.lookup(|keys, view| name.prepare(keys, view))? {
                Ok(prepared) => prepared,
                Err(in_use) => return Ok(in_use),
            };
            let kid = prepared.kid;
            let outcome = self.while_held(self.creator.create(vec![prepared])).await??[0];
            if outcome == KeyOutcome::Created {
                return Ok(kid);
            }
            self.prepare_retry(outcome).await?;
        }
        Err(contention())
    }

    /// Waits until a creation with this outcome can be repeated, or fails if it cannot.
    async fn prepare_retry(&self, outcome: KeyOutcome) -> ApiResult<()> {
        // The leader knows what prevented the creation. Apply that on this node too.
        self.barrier().await?;
        match outcome {
            KeyOutcome::Created | KeyOutcome::Exists | KeyOutcome::Stale => {}
            KeyOutcome::Frozen => tokio::time::sleep(FROZEN_RETRY_DELAY).await,
            KeyOutcome::ParentErased => return Err(ApiError::erased()),
            KeyOutcome::DayExpired => return Err(ApiError::clock_behind()),
        }
        Ok(())
    }
}

fn contention() -> ApiError {
    ApiError::unavailable("KEY_CONTENTION", "a key could not be created; try again")
}

impl Name<'_> {
    fn stripe(&self) -> usize {
        let mut hasher = DefaultHasher::new();
        match self {
            Self::Tenant(id) | Self::ArrivingTenant(id, _) => id.hash(&mut hasher),
            Self::Subject(tenant, subject) => (tenant.id(), subject).hash(&mut hasher),
            Self::Purpose(_, subject, grant) => (subject, grant).hash(&mut hasher),
            Self::Bucket(tenant, name) => (tenant.id(), name).hash(&mut hasher),
            Self::Conversation(tenant, _, reference) => (tenant.id(), reference).hash(&mut hasher),
        }
        usize::try_from(hasher.finish() % STRIPES as u64).unwrap_or_default()
    }

    /// Prepares a new key for this name, or returns the kid of the key already in use.
    fn prepare(
        &self,
        keys: &Unsealed,
        view: &dyn StateView,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        let now = env::now();
        let entropy = &mut SystemEntropy;
        match self {
            Self::Tenant(id) => keys.new_tenant(view, id, now, entropy),
            Self::ArrivingTenant(id, arriving) => keys.new_arriving_tenant(view, id, arriving, now, entropy),
            Self::Subject(tenant, subject) => keys.new_subject(view, tenant, subject, now, entropy),
            Self::Purpose(tenant, subject, grant) => {
                keys.new_purpose(view, tenant, *subject, grant, now, entropy)
            }
            Self::Bucket(tenant, bucket) => keys.new_bucket(view, tenant, *bucket, now, entropy),
            Self::Conversation(tenant, principal, reference) => {
                keys.new_conversation(view, tenant, *principal, Some(reference), now, entropy)
            }
        }
    }
}

/// Returns a name's key unless it is fenced.
fn unless_fenced(keys: &Unsealed, named: Option<Kid>) -> Option<Kid> {
    named.filter(|kid| !keys.is_fenced(kid))
}
