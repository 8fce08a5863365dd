//! Applies the policy check to reads. A refusal for the principal fails the call, and a refusal for any other
//! owner withholds that owner's parts.

use std::sync::Arc;

use eunoe_core::data::{ParticipantKind, Profile};
use eunoe_types::{KeyRefs, Kid};

use super::PolicyGate;
use crate::api_error::ApiResult;
use crate::chat::cache::CachedConversation;
use crate::chat::decrypt::{EncryptedPage, SectionKind};
use crate::chat::scan::served_person;
use crate::rights::cache::CachedStatus;
use crate::rights::permit::{self, Involvement, Refusal, Rules};

/// Stored content, as far as the policy check depends on it.
pub(crate) struct Content<'a> {
    pub(crate) refs: &'a KeyRefs,
    pub(crate) author: Kid,
    pub(crate) is_by_visitor: bool,
    /// The number of the purpose for which it was stored.
    pub(crate) purpose: u8,
}

impl PolicyGate {
    /// Returns a tenant's rules, according to this node's state.
    pub(crate) fn rules(&self, tenant: Kid) -> ApiResult<Arc<Rules>> {
        self.cache.rules(self.context.records(), tenant)
    }

    /// Returns the status of a subject key in use, according to this node's state.
    pub(crate) fn status(&self, rules: &Rules, kid: Kid) -> ApiResult<Option<Arc<CachedStatus>>> {
        match rules.is_active {
            true => self.cache.status(self.context.records(), kid),
            false => Ok(None),
        }
    }

    /// Checks a purpose for a person, who may have no key yet.
    pub(crate) fn permit(
        &self,
        rules: &Rules,
        kid: Option<Kid>,
        purpose: &str,
        involvement: Involvement,
    ) -> ApiResult<()> {
        let status = kid.map_or(Ok(None), |kid| self.status(rules, kid))?;
        let verdict = rules.permit(status.as_ref().map(|cached| &cached.status), purpose, involvement);
        if verdict == Err(Refusal::ConsentRequired)
            && let Some(kid) = kid
            && self.context.keys.key(kid)?.is_none()
        {
            // The consent was erased with the person, and so was the data.
            return Ok(());
        }
        Ok(verdict?)
    }

    /// Returns the person whom a SUPPORT conversation is about.
    pub(crate) fn served(&self, cached: &CachedConversation) -> ApiResult<Option<Kid>> {
        Ok(match cached.profile {
            Profile::Support if cached.is_staff_led => {
                Some(served_person(&self.context.groups, &cached.id, cached.principal)?)
            }
            Profile::Support => Some(cached.principal),
            Profile::Peer => None,
        })
    }

    /// Checks that a conversation may be read for a purpose.
    pub(crate) fn permit_read(&self, cached: &CachedConversation, purpose: &str) -> ApiResult<()> {
        let rules = self.rules(cached.tenant())?;
        match rules.is_active {
            true => self.permit_served(&rules, self.served(cached)?, purpose),
            false => Ok(()),
        }
    }

    /// Like [`permit_read`](Self::permit_read), for a conversation about this person, or about no single one.
    pub(crate) fn permit_served(&self, rules: &Rules, served: Option<Kid>, purpose: &str) -> ApiResult<()> {
        match served {
            Some(_) => self.permit(rules, served, purpose, Involvement::Owner),
            None => Ok(rules.permit_tenant(purpose)?),
        }
    }

    /// Returns why content must not be served for a purpose, if it must not. Content that is erased is not
    /// withheld.
    pub(crate) fn refusal(
        &self,
        rules: &Rules,
        cached: &CachedConversation,
        content: &Content<'_>,
        purpose: &str,
    ) -> ApiResult<Option<Refusal>> {
        let stored_for = cached.purpose_name(content.purpose);
        let mut refusal = None;
        // Older content may lack the key of the person served or of a visitor who wrote it.
        let served = self.served(cached)?;
        let unkeyed = served
            .into_iter()
            .chain(content.is_by_visitor.then_some(content.author));
        let unkeyed = unkeyed.filter(|kid| !content.refs.contains(*kid));
        for owner in content.refs.owners().map(|key| key.kid).chain(unkeyed) {
            let is_own = owner == content.author && (content.is_by_visitor || served.is_none());
            let involvement = match is_own || Some(owner) == served {
                true => Involvement::Owner,
                false => Involvement::Mentioned,
            };
            let cached_status = self.status(rules, owner)?;
            let status = cached_status.as_ref().map(|cached| &cached.status);
            let is_obsolete = permit::is_obsolete(status, stored_for, content.refs);
            let own = rules.permit(status, purpose, involvement).err();
            refusal = refusal.or(own).or(is_obsolete.then_some(Refusal::PurposeEnded));
        }
        let keys = &self.context.keys;
        // The purpose key of an ended purpose exists until the re-key, and so does the content.
        let is_ending = |kid: &Kid| refusal == Some(Refusal::PurposeEnded) && keys.is_fenced(kid);
        let exists = || {
            let is_readable = keys.content_key(content.refs)?.is_some();
            ApiResult::Ok(is_readable || content.refs.owners().any(|key| is_ending(&key.kid)))
        };
        Ok(if refusal.is_some() && exists()? {
            refusal
        } else {
            None
        })
    }

    /// Returns whether a person's reference must not be served. Without a purpose, no exception applies.
    pub(crate) fn is_concealed(&self, rules: &Rules, kid: Kid, purpose: Option<&str>) -> ApiResult<bool> {
        let status = self.status(rules, kid)?;
        let is_restricted = permit::is_restricted(status.as_ref().map(|cached| &cached.status));
        let is_exempt = || {
            purpose
                .and_then(|name| rules.purpose(name))
                .is_some_and(|it| it.restriction_exception)
        };
        Ok(rules.unconfirmed_since.is_some() || (is_restricted && !is_exempt()))
    }

    /// Marks the sections and authors of a page that must not be served for a purpose.
    pub(crate) fn withhold(
        &self,
        cached: &CachedConversation,
        purpose: &str,
        page: &mut EncryptedPage,
    ) -> ApiResult<()> {
        let rules = self.rules(cached.tenant())?;
        if !rules.is_active {
            return Ok(());
        }
        for (number, row) in &page.participants {
            if self.is_concealed(&rules, row.kid, Some(purpose))? {
                page.concealed.push(*number);
            }
        }
        // A page has few kinds of section, so each is checked once.
        let mut checked: Vec<SectionKind> = Vec::new();
        for (_, row) in &page.messages {
            for section in &row.sections {
                let kind = SectionKind::of(row, section);
                if checked.iter().rev().any(|known| *known == kind) {
                    continue;
                }
                checked.push(kind);
                let (set, author) = (
                    page.key_sets.get(&section.key_set),
                    page.participants.get(&row.participant),
                );
                let Some((set, author)) = set.zip(author) else {
                    continue;
                };
                let content = Content {
                    refs: &set.refs,
                    author: author.kid,
                    is_by_visitor: author.kind == ParticipantKind::Visitor,
                    purpose: row.purpose,
                };
                if self.refusal(&rules, cached, &content, purpose)?.is_some() {
                    page.withheld.push(kind);
                }
            }
        }
        Ok(())
    }
}
