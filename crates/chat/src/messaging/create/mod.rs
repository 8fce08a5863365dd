//! Creates a conversation, once per name. A creation that is refused leaves no key of a person behind, unless the rules
//! change during the call.

mod existing;
mod new_person;

use std::sync::Arc;

use bytes::Bytes;
use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::custody::keys::FirstKeys;
use eunoe_cluster::groups::{Chained, SubmitError};
use eunoe_core::data::{
    self, ConversationState, CreateConversation, NewParticipant, Operation, ParticipantKind, Profile, Reply,
};
use eunoe_core::record::{RecordName, RecordWrite};
use eunoe_keyring::{NewPerson, Tenant};
use eunoe_proto::record::Status;
use eunoe_types::{ConversationId, Kid, RetentionClass, Seq, TenantId, TimeMs};
use tokio::time::Instant;

use super::ChatService;
use super::conversations::{ConversationView, reply_error};
use super::origin::OriginFile;
use super::service::CAPACITY_TIMEOUT;
use crate::call::caller::Caller;
use crate::cipher::decrypt::ParticipantView;
use crate::gate::growth::Growth;
use crate::gate::masking::Masking;
use crate::gate::subject::generation;
use crate::inventory::Value;
use crate::records::conflict;
use crate::storage::cache::by_external_ref;
use crate::storage::content::{Naming, ROW_CONVERSATION};
use crate::storage::naming::Person;
use crate::storage::rejection::rejection_error;
use existing::Found;

/// About the size of a participant's row without the reference.
const PARTICIPANT_BYTES: usize = 150;

/// A conversation to create, already validated against the limits.
#[derive(Clone)]
pub struct NewConversation {
    /// Determines whose keys encrypt its parts.
    pub profile: Profile,
    /// May be empty.
    pub external_ref: String,
    /// Identifies the conversation if there is no external reference.
    pub request_id: String,
    /// May be empty.
    pub title: String,
    /// The participants, without duplicates. The first visitor is the principal of a SUPPORT conversation.
    pub participants: Vec<Person>,
    /// The purposes for which messages may be stored and read.
    pub purposes: Vec<String>,
    /// The name of its retention class.
    pub retention_class: String,
    /// Identifies the record of an import file that it comes from. May be empty.
    pub origin: Vec<u8>,
    /// That file.
    pub origin_file: Option<OriginFile>,
    /// When it started, if it is imported.
    pub time: Option<TimeMs>,
    /// The [generation](crate::gate::subject::generation) that its first visitor must have.
    pub visitor_generation: Option<[u8; 16]>,
}

pub(super) fn by_request_id(request_id: &str) -> Vec<u8> {
    [&[1], request_id.as_bytes()].concat()
}

/// The creation time and encrypted fields of a new conversation, as stored in the state.
struct EncryptedConversation {
    time: TimeMs,
    /// Title and external reference.
    naming: Vec<u8>,
    /// The participants' references, in order.
    references: Vec<Vec<u8>>,
}

/// A creation that has passed its checks. It holds no key, so a call may keep it while it waits for a quorum.
pub struct Creation {
    tenant: Kid,
    new: NewConversation,
    name: Vec<u8>,
    retention: RetentionClass,
    origin: Option<RecordName>,
    found: Found,
    /// The keys of its new person, if they are already created.
    first_keys: Option<FirstKeys>,
    /// Records of the principal, to store in the same command.
    pub records: Vec<RecordWrite>,
}

impl Creation {
    /// Whether neither its principal nor its name has a key.
    pub fn is_about_new_person(&self) -> bool {
        let found = &self.found;
        found.id.is_none() && !found.is_own_principal && found.kids.get(found.first) == Some(&None)
    }

    /// The reference of its first visitor, spelled as it is stored.
    pub fn visitor(&self) -> &str {
        let first = self.new.first_visitor();
        first.map_or("", |at| &self.new.participants[at].subject)
    }

    /// Whether its name is known to have no key, not even a fenced one.
    pub fn has_unused_name(&self) -> bool {
        self.found.unused.is_some()
    }
}

/// The keys of a conversation to create.
pub struct CreationKeys {
    /// The conversation's id.
    pub id: ConversationId,
    /// The principal's key, unless the conversation is its own principal.
    pub principal: Option<Kid>,
    /// The purpose keys of the grants, in order. Empty unless they were created together with the principal's.
    pub purposes: Vec<Kid>,
    kids: Vec<Kid>,
}

/// A conversation that is stored.
pub struct StoredCreation {
    /// The conversation.
    pub view: ConversationView,
    /// False if it already existed.
    pub is_new: bool,
    /// The reply to the control command that was to follow. Without one, the caller must propose that itself.
    pub next_reply: Option<Bytes>,
}

fn differs() -> ApiError {
    rejection_error(&data::Rejection::ConversationDiffers)
}

impl NewConversation {
    /// The name under which a repeated creation finds it.
    pub fn name(&self) -> Vec<u8> {
        match self.external_ref.as_str() {
            "" => by_request_id(&self.request_id),
            reference => by_external_ref(reference),
        }
    }

    fn growth(&self) -> Growth {
        let people = self
            .participants
            .iter()
            .map(|it| PARTICIPANT_BYTES + it.subject.len());
        Growth::Anywhere(self.title.len() + self.external_ref.len() + people.sum::<usize>())
    }

    /// The position of the first visitor among the participants.
    pub fn first_visitor(&self) -> Option<usize> {
        self.participants
            .iter()
            .position(|person| person.kind == ParticipantKind::Visitor)
    }
}

impl ChatService {
    /// Creates a conversation or finds the existing one. Also returns whether it was created.
    #[boxed]
    pub async fn create_conversation(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        new: NewConversation,
    ) -> ApiResult<(ConversationView, bool)> {
        self.context.quota.take(tenant_id, 1)?;
        let mut checked = None;
        if let Some(rules) = self.rules_for_new_person(tenant_id, &new).await? {
            checked = Box::pin(self.create_new_person(tenant_id, rules, new.clone(), None, &[])).await?;
        }
        let mut creation = match checked {
            Some(creation) => creation,
            None => Box::pin(self.check_creation(tenant_id, new, None)).await?,
        };
        let mut existing = self.existing(&creation.new, &creation.found).await;
        if existing.is_err() && creation.found.kids.contains(&None) {
            // A concurrent creation may have added those keys, and then the rows.
            creation = Box::pin(self.check_creation(tenant_id, creation.new, None)).await?;
            existing = self.existing(&creation.new, &creation.found).await;
        }
        if let Some(id) = existing? {
            self.store_origin(creation.tenant, creation.origin, id.kid())
                .await?;
            return Ok((self.view_of_existing(tenant_id, caller, &id).await?, false));
        }
        let keys = Box::pin(self.create_keys(tenant_id, &mut creation, &[])).await?;
        let stored = Box::pin(self.store_creation(tenant_id, caller, creation, keys, None)).await?;
        Ok((stored.view, stored.is_new))
    }

    /// Checks a creation against the policy and the stored names, and changes nothing. `granted` is the status that
    /// its person is about to get, if they are new. The caller has then passed the control barrier.
    pub async fn check_creation(
        &self,
        tenant_id: &TenantId,
        new: NewConversation,
        granted: Option<&Status>,
    ) -> ApiResult<Creation> {
        self.check(tenant_id, new, granted, granted.is_none()).await
    }

    async fn check(
        &self,
        tenant_id: &TenantId,
        mut new: NewConversation,
        granted: Option<&Status>,
        may_need_barrier: bool,
    ) -> ApiResult<Creation> {
        let date = |time| self.date("create_time", Some(time));
        new.time = new.time.map(date).transpose()?;
        if self.context.keys.known_tenant(tenant_id)?.is_none() {
            self.gate.admit_to_disks(Growth::Anywhere(0))?;
        }
        let tenant = self.context.tenant(tenant_id).await?;
        let retention = self
            .retention
            .retention_class(&tenant, &new.retention_class)
            .await?;
        let origin = Box::pin(self.new_origin(&tenant, &new.origin)).await?;
        if let Some(file) = &new.origin_file {
            Box::pin(self.check_file(&tenant, file)).await?;
        }
        let name = new.name();
        // The search for an origin has passed the barrier too.
        let is_current = !may_need_barrier || origin.is_some();
        let found = self
            .find_current(&tenant, &mut new, &name, granted, is_current)
            .await?;
        if let Some(expected) = new.visitor_generation {
            let kid = new.first_visitor().and_then(|at| found.kids[at]);
            if kid.map(|kid| generation(&tenant, kid)) != Some(expected) {
                return Err(ApiError::erased());
            }
        }
        let rules = self.gate.rules(tenant.key().kid())?;
        let purposes = new.purposes.iter();
        Masking::of(&rules, purposes.map(String::as_str)).text(Value::Title, &mut new.title);
        if let Some(id) = found.id.filter(|_| !new.origin.is_empty())
            && self.had_other_title(tenant.key().kid(), &id)?
        {
            new.title.clear();
        }
        Ok(Creation {
            tenant: tenant.key().kid(),
            new,
            name,
            retention,
            origin,
            found,
            first_keys: None,
            records: Vec::new(),
        })
    }

    /// Creates the keys that a creation lacks. A new principal also gets the purpose keys that `grants` name.
    pub async fn create_keys(
        &self,
        tenant_id: &TenantId,
        Creation {
            tenant,
            new,
            name,
            found,
            first_keys,
            ..
        }: &mut Creation,
        grants: &[Vec<u8>],
    ) -> ApiResult<CreationKeys> {
        self.gate.admit(*tenant, new.growth())?;
        let keys = &self.context.keys;
        let tenant = self.same_tenant(tenant_id, *tenant)?;
        if found.first > 0 {
            new.participants[..=found.first].rotate_right(1);
            found.kids[..=found.first].rotate_right(1);
        }
        let mut purposes = Vec::new();
        let (principal, id) = match found.is_own_principal {
            true => (None, keys.conversation(&tenant, None, name).await?),
            // The person may have been erased since the check, and must then get no new key.
            false if new.visitor_generation.is_some() => (
                found.kids[0],
                keys.conversation(&tenant, found.kids[0], name).await?,
            ),
            false => {
                let names = NewPerson {
                    subject: &new.participants[0].subject,
                    conversation: name,
                    grants,
                    unused: found.unused,
                };
                let is_new = found.kids[0].is_none();
                let first = match first_keys.take() {
                    Some(first) => first,
                    None => self.principal_keys(&tenant, names, is_new).await?,
                };
                purposes = first.purposes;
                (Some(first.person), first.conversation)
            }
        };
        // A concurrent creation may have taken the name, so the other participants' keys come last.
        let parent = self
            .context
            .groups
            .key_state(&id.kid())?
            .and_then(|key| key.parent);
        if parent.ok_or_else(ApiError::erased)? != principal.unwrap_or(tenant.key().kid()) {
            return Err(differs());
        }
        let others = new.participants.iter().skip(usize::from(principal.is_some()));
        let others = futures::future::try_join_all(
            others.map(|person| self.gate.current_or_new_key(&tenant, &person.subject)),
        );
        let kids = principal.into_iter().chain(others.await?).collect();
        Ok(CreationKeys {
            id,
            principal,
            purposes,
            kids,
        })
    }

    /// Returns the keys of a principal and of the conversation with a name, and creates those that are missing.
    async fn principal_keys(
        &self,
        tenant: &Tenant,
        names: NewPerson<'_>,
        is_new: bool,
    ) -> ApiResult<FirstKeys> {
        let keys = &self.context.keys;
        if is_new {
            if let Some(created) = keys.person_with_conversation(tenant, names).await? {
                return Ok(created);
            }
            let is_taken = keys
                .known_conversation(tenant, names.conversation)?
                .is_some_and(|id| !keys.is_fenced(&id.kid()));
            if is_taken && self.gate.current_key(tenant, names.subject)?.is_none() {
                return Err(differs());
            }
        }
        let person = self.gate.current_or_new_key(tenant, names.subject).await?;
        Ok(FirstKeys {
            person,
            conversation: keys
                .conversation(tenant, Some(person), names.conversation)
                .await?,
            purposes: Vec::new(),
        })
    }

    /// Stores a conversation. `next` is a control command that must follow its records, and that a remote leader may
    /// propose without another round trip.
    pub async fn store_creation(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        creation: Creation,
        CreationKeys {
            id, principal, kids, ..
        }: CreationKeys,
        next: Option<Bytes>,
    ) -> ApiResult<StoredCreation> {
        let Creation {
            new,
            retention,
            origin,
            records,
            tenant: tenant_kid,
            ..
        } = creation;
        let tenant = self.same_tenant(tenant_id, tenant_kid)?;
        let (operation, encrypted) = self
            .encode_creation(&tenant, &id, &new, retention, principal, &kids)
            .await?;
        // Release the keys first: waiting for a quorum may take a long time.
        drop(tenant);
        // Run the fence barrier in parallel, as for a message's ack.
        let execution = self
            .context
            .keys
            .with_fence_barrier(self.execute_after(&id, records, operation, next));
        let (reply, origin_stored) = tokio::join!(
            execution,
            Box::pin(self.store_origin(tenant_kid, origin, id.kid()))
        );
        let (reply, next_reply) = reply?;
        let Reply::Created { new: is_new } = reply else {
            return Err(reply_error(&reply));
        };
        origin_stored.map_err(ApiError::after_the_effect)?;
        let view = match is_new {
            true => self
                .view_of_new(id, new, &encrypted)
                .await
                .map_err(ApiError::after_the_effect),
            false => self.view_of_existing(tenant_id, caller, &id).await,
        };
        Ok(StoredCreation {
            view: view?,
            is_new,
            next_reply,
        })
    }

    /// Returns the tenant whose rules a creation was checked against. Its name may have a new key by now.
    fn same_tenant(&self, id: &TenantId, kid: Kid) -> ApiResult<Arc<Tenant>> {
        let tenant = self.context.keys.known_tenant(id)?;
        tenant
            .filter(|tenant| tenant.key().kid() == kid)
            .ok_or_else(ApiError::erased)
    }

    /// Executes an operation in one command with a write of records, whose rejection replaces its reply. Also returns the reply to
    /// `next`, if that went with it.
    async fn execute_after(
        &self,
        id: &ConversationId,
        records: Vec<RecordWrite>,
        operation: Vec<u8>,
        next: Option<Bytes>,
    ) -> ApiResult<(Reply, Option<Bytes>)> {
        if records.is_empty() {
            return Ok((self.execute(id, operation).await?, None));
        }
        let write = data::encode_operation(&Operation::WriteRecords(records));
        if let Some(next) = next {
            let chained = self
                .context
                .groups
                .submit_pair_then(id, [&write, &operation], next);
            if let Some(Chained { data, control }) = Box::pin(chained).await {
                return Ok((data, control));
            }
        }
        let deadline = Instant::now() + CAPACITY_TIMEOUT;
        let submitted = self
            .context
            .groups
            .submit_pair(id, write, operation, deadline)
            .await?;
        let reply = submitted.await.unwrap_or(Err(SubmitError::Unknown))?;
        match reply == Reply::Rejected(data::Rejection::RecordConflict) {
            true => Err(conflict()),
            false => Ok((reply, None)),
        }
    }

    /// Returns the response to a repeated creation, which names no purpose to read for.
    async fn view_of_existing(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        id: &ConversationId,
    ) -> ApiResult<ConversationView> {
        let view = async {
            let cached = self
                .conversations
                .cached(id)
                .await?
                .ok_or_else(ApiError::erased)?;
            self.permitted_view(tenant, caller, &cached, "").await
        };
        view.await.map_err(ApiError::unknown_if_transient)
    }

    async fn encode_creation(
        &self,
        tenant: &Tenant,
        id: &ConversationId,
        new: &NewConversation,
        retention: RetentionClass,
        principal: Option<Kid>,
        kids: &[Kid],
    ) -> ApiResult<(Vec<u8>, EncryptedConversation)> {
        let key = self.cipher.keys_of_conversation(id).await?.key.newest();
        let mut refs = vec![key, tenant.key().newest()];
        refs.extend(principal.map(|kid| self.cipher.newest(kid)).transpose()?);
        let naming = Naming {
            title: new.title.clone(),
            external_ref: new.external_ref.clone(),
        };
        let people = new.participants.iter().zip(kids);
        let references =
            people.map(|(person, kid)| self.cipher.encrypt_participant(tenant, id, key, *kid, person));
        let encrypted = EncryptedConversation {
            time: self.date("create_time", new.time)?,
            naming: self
                .cipher
                .encrypt_row(refs, id, ROW_CONVERSATION, &naming.encode())?,
            references: references.collect::<ApiResult<_>>()?,
        };
        let people = new.participants.iter().zip(kids).zip(&encrypted.references);
        let participants = people
            .map(|((person, kid), encrypted)| NewParticipant {
                kid: *kid,
                kind: person.kind,
                sealed: encrypted,
            })
            .collect();
        let create = CreateConversation {
            id: *id,
            profile: new.profile,
            principal: principal.unwrap_or(id.kid()),
            tenant: tenant.key().kid(),
            time: encrypted.time,
            retention,
            purposes: new.purposes.iter().map(String::as_str).collect(),
            sealed: &encrypted.naming,
            participants,
        };
        let operation = Operation::CreateWithShortIds(create);
        Ok((data::encode_operation(&operation), encrypted))
    }

    /// Builds the view of a newly created conversation from the request, as a read would return it.
    /// Fields encrypted under a key that has since been fenced are reported as erased.
    async fn view_of_new(
        &self,
        id: ConversationId,
        new: NewConversation,
        encrypted: &EncryptedConversation,
    ) -> ApiResult<ConversationView> {
        self.context.keys.sync_acknowledged_fences().await?;
        let naming = Naming {
            title: new.title,
            external_ref: new.external_ref,
        };
        let people = new.participants.into_iter().zip(&encrypted.references);
        let participants = people.map(|(person, reference)| {
            Ok(ParticipantView {
                subject: self.cipher.unless_erased(reference, person.subject)?,
                kind: person.kind,
                withheld: false,
            })
        });
        Ok(ConversationView {
            id,
            profile: new.profile,
            naming: self.cipher.unless_erased(&encrypted.naming, naming)?,
            participants: participants.collect::<ApiResult<_>>()?,
            state: ConversationState::Open,
            purposes: new.purposes,
            retention_class: new.retention_class,
            created: encrypted.time,
            head: Seq(0),
            withheld: false,
            desk: Default::default(),
        })
    }
}
