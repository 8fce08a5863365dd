//! Finds what is already stored of a conversation to create.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::Profile;
use eunoe_keyring::{Tenant, UnusedNames};
use eunoe_proto::record::Status;
use eunoe_types::{ConversationId, Kid};

use super::{NewConversation, differs};
use crate::gate::permit::{Involvement, Refusal, Rules};
use crate::messaging::ChatService;
use crate::storage::naming::Person;
use crate::storage::reach::{Reach, Waiting};

/// What this node's state has of a conversation to create.
pub(super) struct Found {
    /// The conversation, if its key exists.
    pub(super) id: Option<ConversationId>,
    /// The index of the participant who is stored first: the principal of a SUPPORT conversation.
    pub(super) first: usize,
    /// The participants' keys, as far as they exist.
    pub(super) kids: Vec<Option<Kid>>,
    /// Whether the conversation's key is below the tenant's, and not below a participant's.
    pub(super) is_own_principal: bool,
    /// Set if neither its name nor the participant at `first` has a key, not even a fenced one.
    pub(super) unused: Option<UnusedNames>,
}

impl ChatService {
    /// Returns whether a creation may make a conversation its own principal. Erasing the staff who open a SUPPORT
    /// conversation must not destroy what a visitor writes in it later.
    fn may_be_own_principal(new: &NewConversation) -> bool {
        new.profile == Profile::Peer || new.first_visitor().is_none()
    }

    /// Like [`Self::find`], with a barrier if this node's state may be too old.
    pub(super) async fn find_current(
        &self,
        tenant: &Tenant,
        new: &mut NewConversation,
        name: &[u8],
        granted: Option<&Status>,
        is_current: bool,
    ) -> ApiResult<Found> {
        let keys = &self.context.keys;
        let may_be_own = Self::may_be_own_principal(new);
        if !is_current {
            // A person who is not in memory is probably new, so a search before the barrier would be wasted.
            let is_held = |person: &Person| {
                keys.unsealed()
                    .is_ok_and(|it| it.held_subject(tenant, &person.subject).is_some())
            };
            if new.participants.iter().all(is_held) {
                match self.find(tenant, new, name, may_be_own, granted) {
                    // Another node may have just recorded a consent.
                    Err(error) if Refusal::caused(&error) => {}
                    found => return found,
                }
            }
            keys.barrier().await?;
        }
        self.find(tenant, new, name, may_be_own, granted)
    }

    /// Returns the conversation that a creation repeats, if it is stored. Fails if it is another one with the same
    /// name, which the parent of its key does not state for a conversation that is its own principal.
    pub(super) async fn existing(
        &self,
        new: &NewConversation,
        found: &Found,
    ) -> ApiResult<Option<ConversationId>> {
        let Some(id) = found.id else { return Ok(None) };
        let Some(cached) = self.conversations.cached(&id).await? else {
            let is_same = !found.is_own_principal || Self::may_be_own_principal(new);
            return is_same.then_some(None).ok_or_else(differs);
        };
        if cached.profile != new.profile {
            return Err(differs());
        }
        if !cached.is_own_principal() {
            return Ok(Some(id));
        }
        let is_same = match (new.first_visitor(), cached.served()) {
            (Some(visitor), served @ Some(_)) => found.kids[visitor] == served,
            (visitor, _) => {
                let opener = self
                    .rows(&id)
                    .await?
                    .participants
                    .first()
                    .map(|row| row.kid)
                    .ok_or_else(differs)?;
                found.kids[0] == Some(opener)
                    || (visitor.is_none() && !self.context.groups.is_in_use(opener)?)
            }
        };
        is_same.then_some(Some(id)).ok_or_else(differs)
    }

    /// Checks a creation against the policy and against the key of a conversation with the same name.
    pub(super) fn find(
        &self,
        tenant: &Tenant,
        new: &mut NewConversation,
        name: &[u8],
        may_be_own: bool,
        granted: Option<&Status>,
    ) -> ApiResult<Found> {
        let keys = &self.context.keys;
        let rules = self.gate.rules(tenant.key().kid())?;
        let is_support = new.profile == Profile::Support;
        let visitor = new.first_visitor();
        let mut first = visitor.filter(|_| is_support).unwrap_or(0);
        let unused = match new.participants.get(first).map(|person| &person.subject) {
            Some(subject) if !may_be_own && rules.has_one_spelling(subject) => {
                keys.unused_names(tenant, subject, name)?
            }
            Some(_) | None => None,
        };
        // First, because a concurrent creation may add keys between two lookups. Its principal is never the later one.
        let id = match unused {
            Some(_) => None,
            None => keys.known_conversation(tenant, name)?,
        };
        let id = id.filter(|id| !keys.is_fenced(&id.kid()));
        let mut kids = Vec::with_capacity(new.participants.len());
        for at in 0..new.participants.len() {
            let (earlier, rest) = new.participants.split_at_mut(at);
            let subject = &mut rest[0].subject;
            self.gate
                .respell(tenant, &rules, "participants.subject", subject)?;
            if earlier.iter().any(|other| other.subject == *subject) {
                return Err(ApiError::invalid(
                    format!("participants[{at}].subject"),
                    "must not be named twice",
                ));
            }
            kids.push(match at == first && unused.is_some() {
                true => None,
                false => self.gate.current_key(tenant, subject)?,
            });
        }
        let key = id.map_or(Ok(None), |id| self.context.groups.key_state(&id.kid()))?;
        let parent = key.and_then(|key| key.parent);
        let is_own_principal = parent.map_or(may_be_own, |parent| parent == tenant.key().kid());
        match parent {
            _ if is_own_principal => {}
            None => {}
            Some(_) if is_support && parent == kids[first] => {}
            // An earlier release made the first participant the principal, whatever their role.
            Some(_) if is_support && parent == kids[0] => first = 0,
            Some(kid)
                if is_support
                    && self
                        .gate
                        .resolve(tenant, &new.participants[first].subject, Reach::Named)?
                        .without_waiting(Waiting::NotServed)
                        .contains(&kid) =>
            {
                kids[first] = parent
            }
            Some(_) => return Err(differs()),
        }
        let served = (is_support && (visitor.is_some() || !is_own_principal)).then(|| kids[first]);
        self.permit_purposes(&rules, &new.purposes, served, granted)?;
        Ok(Found {
            id,
            first,
            kids,
            is_own_principal,
            unused,
        })
    }

    /// Checks the purposes of a creation. `served` is set if it is about a person, who may have no key yet.
    fn permit_purposes(
        &self,
        rules: &Rules,
        purposes: &[String],
        served: Option<Option<Kid>>,
        granted: Option<&Status>,
    ) -> ApiResult<()> {
        let mut permitted = Vec::with_capacity(purposes.len());
        for (at, purpose) in purposes.iter().enumerate().filter(|_| rules.is_active) {
            let field = |error: ApiError| ApiError {
                field: error.field.as_ref().map(|_| format!("purposes[{at}]")),
                ..error
            };
            rules
                .permit_tenant(purpose)
                .map_err(|refusal| field(refusal.into()))?;
            permitted.extend(served.map(|kid| {
                match kid {
                    None => rules
                        .permit(granted, purpose, Involvement::Owner)
                        .map_err(ApiError::from),
                    known => self.gate.permit(rules, known, purpose, Involvement::Owner),
                }
            }));
        }
        // One permitted purpose is enough: the person may consent to another during the chat.
        permitted
            .into_iter()
            .reduce(|first, next| first.or_else(|error| next.map_err(|_| error)))
            .unwrap_or(Ok(()))
    }
}
