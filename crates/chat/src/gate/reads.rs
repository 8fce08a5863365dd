//! Decides whether a reader may read a conversation or a person's records for a purpose.

use std::sync::Arc;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::data::Viewer;
use eunoe_core::record::{RecordName, Written};
use eunoe_keyring::Tenant;
use eunoe_types::Kid;

use super::PolicyGate;
use super::ended::{Opening, has_ended};
use super::permit::{Involvement, Refusal, Rules, is_permitted, is_restricted};
use super::permitted::Permitted;
use super::permitted_read::{PermittedRead, ReadFor, ReadPurpose};
use super::rule_cache::CachedStatus;
use crate::call::caller::Reader;
use crate::storage::cache::{CachedConversation, conversation_not_found};
use crate::storage::held::is_held;

impl PolicyGate {
    /// Returns a tenant's rules, according to this node's state.
    pub fn rules(&self, tenant: Kid) -> ApiResult<Arc<Rules>> {
        self.cache.rules(self.context.records(), tenant)
    }

    /// Returns whether a restore may have lost a tenant's legal holds, so that nothing of it may be removed yet.
    pub fn awaits_confirmation(&self, tenant: Kid) -> ApiResult<bool> {
        let control = self.context.groups.control();
        Ok(control
            .with_view(|view| control::unconfirmed_since(view, &tenant))??
            .is_some())
    }

    /// Returns the status of a subject key in use, according to this node's state.
    pub fn status(&self, rules: &Rules, kid: Kid) -> ApiResult<Option<Arc<CachedStatus>>> {
        if !rules.is_active {
            return Ok(None);
        }
        let stored = self.cache.status(self.context.records(), kid)?;
        if rules.settings.reinstating.iter().all(|it| it[..] != kid.0)
            || self.context.keys.key(kid)?.is_none()
        {
            return Ok(stored);
        }
        // The status lacks what was decided during a cancelled erasure.
        let mut status = stored.map(|it| it.status.clone()).unwrap_or_default();
        status.erasure_deferred = true;
        Ok(Some(Arc::new(CachedStatus {
            status,
            written: Written {
                index: rules.settings_index,
                epoch: 0,
            },
        })))
    }

    /// Checks a purpose for a person, who may have no key yet.
    pub fn permit(
        &self,
        rules: &Rules,
        kid: Option<Kid>,
        purpose: &str,
        involvement: Involvement,
    ) -> ApiResult<()> {
        self.permitted_status(rules, kid, purpose, involvement).map(drop)
    }

    /// Like [`permit`](Self::permit), and returns the person's status.
    fn permitted_status(
        &self,
        rules: &Rules,
        kid: Option<Kid>,
        purpose: &str,
        involvement: Involvement,
    ) -> ApiResult<Option<Arc<CachedStatus>>> {
        let status = kid.map_or(Ok(None), |kid| self.status(rules, kid))?;
        let verdict = rules.permit(status.as_ref().map(|cached| &cached.status), purpose, involvement);
        if verdict == Err(Refusal::ConsentRequired)
            && let Some(kid) = kid
            && self.context.keys.key(kid)?.is_none()
        {
            // The consent was erased with the person, and so was the data.
            return Ok(status);
        }
        verdict?;
        Ok(status)
    }

    /// Checks a purpose for a conversation as a whole.
    pub fn check_purpose(&self, cached: &CachedConversation, purpose: &str) -> ApiResult<()> {
        let rules = self.rules(cached.tenant())?;
        if !rules.is_active {
            return Ok(());
        }
        match cached.served() {
            None => Ok(rules.permit_tenant(purpose)?),
            Some(person) => self.permit_served(&rules, cached, person, purpose),
        }
    }

    /// Checks a purpose for the person whom a conversation is about. No new start of a purpose revives a conversation
    /// that has ended, and that a hold or a pending cleanup still keeps.
    pub(super) fn permit_served(
        &self,
        rules: &Rules,
        cached: &CachedConversation,
        person: Kid,
        purpose: &str,
    ) -> ApiResult<()> {
        if let Some(known) = self.permitted_status(rules, Some(person), purpose, Involvement::Owner)?
            && cached.purposes.iter().any(|listed| listed == purpose)
            && has_ended(
                &self.context.groups,
                rules,
                &known.status,
                &Opening { id: cached.id, purposes: &cached.purposes, time: cached.created, is_by_visitor: !cached.is_staff_led })?
            // Once it is erased, it reads as erased.
            && self.context.groups.is_in_use(cached.id.kid())?
        {
            return Err(Refusal::PurposeEnded.into());
        }
        Ok(())
    }

    /// Permits a reader to read a conversation of its tenant for a purpose. Pass the barriers first.
    pub(crate) async fn permit_read(
        &self,
        tenant: &Tenant,
        reader: &Reader,
        conversation: Arc<CachedConversation>,
        purpose: &str,
    ) -> ApiResult<PermittedRead> {
        let viewer = self.viewer(tenant, reader, &conversation.id).await?;
        let read = PermittedRead {
            viewer: viewer.ok_or_else(|| conversation_not_found("conversation"))?,
            purpose: match conversation.purpose(purpose) {
                Err(_) if Box::pin(self.is_evidence(&conversation, purpose)).await? => {
                    ReadPurpose::Evidence(purpose.into())
                }
                listed => ReadPurpose::Listed(listed?),
            },
            is_named: true,
            conversation,
        };
        self.check_purpose(&read.conversation, purpose)?;
        Ok(read)
    }

    /// Like [`permit_read`](Self::permit_read), for a call that omits what it may not serve. An empty purpose
    /// stands for the conversation's first permitted one, and for none if its person is restricted.
    pub async fn read_if_permitted(
        &self,
        tenant: &Tenant,
        reader: &Reader,
        conversation: Arc<CachedConversation>,
        purpose: &str,
    ) -> ApiResult<Option<PermittedRead>> {
        match self.viewer(tenant, reader, &conversation.id).await? {
            Some(viewer) => self.read_as(viewer, conversation, purpose).await,
            None => Ok(None),
        }
    }

    /// Like [`read_if_permitted`](Self::read_if_permitted), for a reader whose place in the conversation is known.
    pub async fn read_as(
        &self,
        viewer: Viewer,
        conversation: Arc<CachedConversation>,
        purpose: &str,
    ) -> ApiResult<Option<PermittedRead>> {
        let is_named = !purpose.is_empty();
        if !is_named && self.is_about_restricted_person(&conversation)? {
            return Ok(None);
        }
        let listed = (0..)
            .zip(&conversation.purposes)
            .filter(|(_, name)| !is_named || *name == purpose);
        let mut candidates: Vec<_> = listed
            .map(|(number, name)| (ReadPurpose::Listed(number), name.as_str()))
            .collect();
        if candidates.is_empty() && Box::pin(self.is_evidence(&conversation, purpose)).await? {
            candidates.push((ReadPurpose::Evidence(purpose.into()), purpose));
        }
        for (purpose, name) in candidates {
            if is_permitted(self.check_purpose(&conversation, name))? {
                let conversation = Arc::clone(&conversation);
                return Ok(Some(PermittedRead {
                    conversation,
                    viewer,
                    purpose,
                    is_named,
                }));
            }
        }
        Ok(None)
    }

    /// Returns whether a conversation may be read for a purpose that it does not list. Purposes are fixed at
    /// creation, before any claim is known, so a legal hold admits the exempt ones (GDPR Art. 18(2)).
    async fn is_evidence(&self, conversation: &CachedConversation, purpose: &str) -> ApiResult<bool> {
        Ok(
            ReadFor::named(purpose).is_exempt(&*self.rules(conversation.tenant())?)
                && is_held(&self.context.groups, conversation.tenant(), &conversation.id).await?,
        )
    }

    fn is_about_restricted_person(&self, conversation: &CachedConversation) -> ApiResult<bool> {
        let rules = self.rules(conversation.tenant())?;
        let served = conversation.served();
        let status = served.map_or(Ok(None), |kid| self.status(&rules, kid))?;
        Ok(is_restricted(status.as_ref().map(|cached| &cached.status)))
    }

    /// Permits reading a person's records with this name or prefix for a purpose.
    pub fn permit_records(
        &self,
        rules: &Rules,
        name: RecordName,
        purpose: &str,
    ) -> ApiResult<Permitted<RecordName>> {
        self.permit(rules, Some(name.owner), purpose, Involvement::Owner)?;
        Ok(Permitted(name))
    }
}
