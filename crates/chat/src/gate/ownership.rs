//! Decides whose keys encrypt new content (docs/design/erasure.md, rule R7), and whether it may be stored. No
//! key is created for a write that is refused.

use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{
    self, AppendOptions, ConversationState, HeadOf, MessageSeq, Parent, ParentRefusal, ParticipantKind,
    Profile,
};
use eunoe_keyring::Tenant;
use eunoe_types::{KeyRefs, Kid, MessageId, limits};

use super::PolicyGate;
use super::permit::{self, Involvement, Refusal, Rules};
use super::permitted_read::{Authorship, Content, ReadFor};
use crate::storage::cache::CachedConversation;
use crate::storage::naming::Person;
use crate::storage::rejection::rejection_error;

/// The author of new content.
#[derive(Clone, Copy)]
pub(crate) enum Writer<'a> {
    /// A person who may have no key yet, and the message, unless the content is an upload.
    Named(&'a Person, Option<NewMessage>),
    /// The author of a stored message, and whether they are a visitor.
    Stored(Kid, bool),
    /// Like `Stored`, for a rectification by the controller, which a restriction does not prevent.
    Rectified(Kid, bool),
}

impl Writer<'_> {
    /// An annotation is its author's own view, so their erasure ends it even if they are staff.
    fn annotates(self) -> bool {
        matches!(self, Self::Named(_, Some(message)) if message.is_annotation())
    }
}

/// What the data group checks of a message, apart from its content.
#[derive(Clone, Copy)]
pub(crate) struct NewMessage {
    pub(crate) id: MessageId,
    pub(crate) purpose: u8,
    pub(crate) options: AppendOptions,
}

impl NewMessage {
    fn is_annotation(self) -> bool {
        Parent::is_annotated(self.options.parent)
    }
}

/// The owners of every part of a write.
pub(crate) struct Ownership<'a> {
    rules: Arc<Rules>,
    purpose: &'a str,
    /// The principal of a SUPPORT conversation, or the author in a PEER conversation. In a conversation that is its
    /// own principal, this is the first visitor, once there is one.
    first: Option<Kid>,
    /// Whether older content of the conversation may lack `first`.
    is_first_late: bool,
    /// The author in a SUPPORT conversation, if that is a visitor or an annotator other than the principal.
    second: Option<Kid>,
    /// The person served, if the principal is staff and the tenant has rules. Their purpose key is used
    /// instead of the principal's.
    served: Option<Kid>,
    /// Whether `second` annotates as staff. The annotation then has no purpose key of theirs.
    is_second_staff: bool,
    /// The author's key, if there is one.
    pub(crate) author: Option<Kid>,
    /// The subject keys of the message that an annotation is on.
    pub(crate) inherited: Vec<Kid>,
}

/// The subject keys of a part.
pub(crate) struct PartOwners {
    /// The people's own keys and their purpose keys, sorted.
    pub(crate) keys: Vec<Kid>,
    /// The purpose keys alone.
    purpose_keys: Vec<Kid>,
}

impl PartOwners {
    /// Whether the part may refer to an attachment that is encrypted under `stored`. An earlier release did
    /// not add a second visitor's key, and an attachment that the message already has may be older than a
    /// purpose key.
    pub(crate) fn admit(&self, ownership: &Ownership<'_>, stored: &[Kid], is_linked: bool) -> bool {
        let may_lack = |kid: &Kid| {
            ownership.second == Some(*kid)
                || (ownership.is_first_late && ownership.first == Some(*kid))
                || (is_linked && self.purpose_keys.contains(kid))
        };
        stored.iter().all(|kid| self.keys.contains(kid))
            && self.keys.iter().all(|kid| stored.contains(kid) || may_lack(kid))
    }
}

impl PolicyGate {
    /// Checks a write against the policy, and returns its owners. `about` are the other people whom it
    /// concerns.
    pub(crate) async fn authorise<'a>(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        purpose: &'a str,
        writer: Writer<'_>,
        about: &[&str],
    ) -> ApiResult<Ownership<'a>> {
        let is_visitor = match writer {
            Writer::Named(person, _) => person.kind == ParticipantKind::Visitor,
            Writer::Stored(_, is_visitor) | Writer::Rectified(_, is_visitor) => is_visitor,
        };
        let author_owns = is_visitor || cached.profile == Profile::Peer;
        if cached.profile == Profile::Support && cached.is_staff_led {
            Box::pin(self.await_visitor(cached)).await?;
        }
        let check = || self.check_write(tenant, cached, purpose, writer, author_owns, about);
        let (rules, mut author, all_have_keys) = match check() {
            Ok(checked @ (_, _, true)) => checked,
            Err(error) if !Refusal::caused(&error) => return Err(error),
            // Another node may have just recorded a consent, created the keys or stored the message.
            Ok(_) | Err(_) => {
                Box::pin(self.context.barriers(&cached.id)).await?;
                Box::pin(cached.learn_visitor(&self.context.groups)).await?;
                check()?
            }
        };
        if let (Writer::Named(person, message), false) = (writer, all_have_keys) {
            let joins = message.is_some() && author.is_none();
            Box::pin(self.check_before_new_keys(cached, message, joins)).await?;
            if author.is_none() && (author_owns || joins) {
                author = Some(self.current_or_new_key(tenant, &person.subject).await?);
            }
        }
        if let (Writer::Stored(..), false) = (writer, all_have_keys) {
            Box::pin(self.check_before_new_keys(cached, None, false)).await?;
        }
        let owning_author = author.filter(|_| author_owns);
        let first = match cached.profile {
            Profile::Peer => owning_author,
            Profile::Support if cached.is_own_principal() => {
                Box::pin(self.first_visitor(cached)).await?.or(owning_author)
            }
            Profile::Support => Some(cached.principal),
        };
        Ok(Ownership {
            served: Self::served_apart(&rules, cached),
            rules,
            purpose,
            first,
            is_first_late: cached.is_own_principal(),
            second: author.filter(|kid| (author_owns || writer.annotates()) && Some(*kid) != first),
            is_second_staff: !author_owns,
            author,
            inherited: Vec::new(),
        })
    }

    /// Checks a purpose for the people whose keys an annotation inherits, apart from those of the whole conversation.
    pub(crate) fn permit_inherited(
        &self,
        cached: &CachedConversation,
        keys: &[Kid],
        purpose: &str,
    ) -> ApiResult<()> {
        let rules = self.rules(cached.tenant())?;
        let is_principal = |kid: &Kid| cached.profile == Profile::Support && *kid == cached.principal;
        for kid in keys.iter().filter(|kid| rules.is_active && !is_principal(kid)) {
            self.permit(&rules, Some(*kid), purpose, Involvement::Mentioned)?;
        }
        Ok(())
    }

    /// Learns whether a visitor has joined a conversation of staff. A follower applies late, and would store the next
    /// message without the visitor's keys and rules.
    async fn await_visitor(&self, cached: &CachedConversation) -> ApiResult<()> {
        if cached.awaits_visitor() && !self.context.groups.of(&cached.id).is_led_here() {
            self.context.barriers(&cached.id).await?;
        }
        cached.learn_visitor(&self.context.groups).await?;
        // The policy check takes a visitor without a key for an erased one, who needs no consent.
        self.first_visitor(cached).await.map(drop)
    }

    /// Returns the visitor who joined a conversation first. Their key may have just been created on another node.
    async fn first_visitor(&self, cached: &CachedConversation) -> ApiResult<Option<Kid>> {
        let served = cached.served();
        if let Some(kid) = served
            && self.context.keys.key(kid)?.is_none()
        {
            self.context.keys.barrier().await?;
        }
        Ok(served)
    }

    /// Returns the person served if that is not the principal, and rules depend on it.
    fn served_apart(rules: &Rules, cached: &CachedConversation) -> Option<Kid> {
        let is_apart = rules.is_active && cached.is_staff_led && !cached.is_own_principal();
        cached.served().filter(|kid| is_apart && *kid != cached.principal)
    }

    /// Returns the rules, the author's key, and whether all of the people have keys.
    fn check_write(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        purpose: &str,
        writer: Writer<'_>,
        author_owns: bool,
        about: &[&str],
    ) -> ApiResult<(Arc<Rules>, Option<Kid>, bool)> {
        let rules = self.rules(cached.tenant())?;
        let author = match writer {
            Writer::Named(person, _) => self.current_key(tenant, &person.subject)?,
            Writer::Stored(kid, _) | Writer::Rectified(kid, _) => Some(kid),
        };
        let permit = |kid, involvement| match writer {
            _ if !rules.is_active => Ok(()),
            Writer::Rectified(..) => Ok(rules.permit_tenant(purpose)?),
            Writer::Named(..) | Writer::Stored(..) => self.permit(&rules, kid, purpose, involvement),
        };
        let served = cached.served().filter(|_| rules.is_active);
        if let (Some(person), Writer::Named(..) | Writer::Stored(..)) = (served, writer) {
            self.permit_served(&rules, cached, person, purpose)?;
        } else if served.is_some() {
            permit(served, Involvement::Owner)?;
        } else if !author_owns {
            permit(None, Involvement::Mentioned)?;
        }
        if author_owns && (author.is_none() || author != served) {
            permit(author, Involvement::Owner)?;
        } else if writer.annotates() {
            permit(author, Involvement::Staff)?;
        }
        let mut all_have_keys = author.is_some();
        for subject in about {
            let kid = self.current_key(tenant, subject)?;
            all_have_keys &= kid.is_some();
            permit(kid, Involvement::Mentioned)?;
        }
        Ok((rules, author, all_have_keys))
    }

    /// Fails for a write that the data group would not store, so that it leaves no key of a new person
    /// behind.
    async fn check_before_new_keys(
        &self,
        cached: &CachedConversation,
        message: Option<NewMessage>,
        joins: bool,
    ) -> ApiResult<()> {
        let query = (
            HeadOf(cached.id),
            message.map(|message| MessageSeq(cached.id, message.id)),
            message.and_then(|NewMessage { purpose, options, .. }| {
                let parent = options.parent?;
                let is_private = options.is_private;
                Some(ParentRefusal {
                    id: cached.id,
                    parent,
                    purpose,
                    is_private,
                })
            }),
        );
        let (head, stored, refusal) = self.context.groups.of(&cached.id).ask(query).await?;
        match head {
            // The caller handles this error by returning the ack of the stored message.
            _ if stored.flatten().is_some() => Err(ApiError::erased()),
            Some(head)
                if head.state != ConversationState::Open
                    && !message.is_some_and(NewMessage::is_annotation) =>
            {
                Err(rejection_error(&data::Rejection::ConversationClosed))
            }
            Some(head) if joins && head.participants as usize >= limits::PARTICIPANTS_MAX => {
                Err(rejection_error(&data::Rejection::TooManyParticipants))
            }
            Some(_) | None => refusal.flatten().map_or(Ok(()), |it| Err(rejection_error(&it))),
        }
    }

    /// Returns the subject keys of a part, and creates those of the people whom it is about.
    pub(crate) async fn owners(
        &self,
        tenant: &Tenant,
        ownership: &Ownership<'_>,
        about: &[String],
    ) -> ApiResult<PartOwners> {
        let mut keys = Vec::from_iter(ownership.first);
        for subject in about {
            let kid = self.current_or_new_key(tenant, subject).await?;
            if !keys.contains(&kid) {
                keys.push(kid);
            }
        }
        keys.extend(ownership.second.filter(|kid| !keys.contains(kid)));
        let mut purpose_keys = Vec::new();
        let staff = ownership.second.filter(|_| ownership.is_second_staff);
        let others = keys
            .iter()
            .filter(|kid| ![ownership.first, staff].contains(&Some(**kid)));
        for person in ownership.served.or(ownership.first).iter().chain(others) {
            let key = self.purpose_key(&ownership.rules, *person, ownership.purpose)?;
            purpose_keys.extend(key.filter(|key| !purpose_keys.contains(key)));
        }
        keys.extend(&purpose_keys);
        keys.extend(&ownership.inherited);
        keys.sort_unstable();
        keys.dedup();
        if keys.len() > KeyRefs::OWNERS_MAX {
            let rule = "must not be about so many people: an annotation needs the key of each, and of their consents, \
                        and can have 10";
            return Err(ApiError::invalid("parent_message_id", rule));
        }
        Ok(PartOwners { keys, purpose_keys })
    }

    /// Returns the purpose key under which a person's new data is stored, if there is one. Fails if the
    /// purpose has ended since it was checked, because the data would then be stored without its key.
    pub fn purpose_key(&self, rules: &Rules, person: Kid, purpose: &str) -> ApiResult<Option<Kid>> {
        let status = self.status(rules, person)?;
        match permit::entry(status.as_ref().map(|cached| &cached.status), purpose) {
            Some(entry) if permit::ends(permit::state(entry)) => Err(Refusal::PurposeEnded.into()),
            entry => Ok(entry.and_then(permit::current_key)),
        }
    }

    /// Returns whether a change that overtook stored sections withholds them. Call this after
    /// `is_erased_meanwhile`, which waits for all acknowledged changes.
    pub(crate) fn is_withheld_meanwhile<'a>(
        &self,
        cached: &CachedConversation,
        by: Authorship,
        purpose: u8,
        sections: impl Iterator<Item = &'a KeyRefs>,
    ) -> ApiResult<bool> {
        let check = || {
            let rules = self.rules(cached.tenant())?;
            let name = cached.purpose_name(purpose);
            for refs in sections.filter(|_| rules.is_active) {
                let content = Content { refs, by, purpose };
                if self
                    .refusal(&rules, cached, &content, ReadFor::named(name))?
                    .is_some()
                {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        check().map_err(ApiError::after_the_effect)
    }
}
