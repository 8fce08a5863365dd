//! Decides which pieces of a readable conversation are served. A refusal for one of its other owners withholds
//! that owner's parts.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{MessageRow, Page, ParticipantKind, ParticipantRow, Profile};
use eunoe_core::record::RecordName;
use eunoe_types::Kid;

use super::PolicyGate;
use super::permit::{self, Involvement, Refusal, Rules, is_permitted};
use super::permitted::Permitted;
use super::permitted_read::{Authorship, Content, PermittedRead, ReadFor};
use crate::storage::attachment::StoredAttachment;
use crate::storage::cache::CachedConversation;
use crate::storage::encrypted::{EncryptedPage, EncryptedView, ObsoletePurpose, SectionKind};
use crate::storage::naming::details_name;

impl Permitted<EncryptedView> {
    /// Withholds all content, which leaves what is stored unencrypted.
    pub(crate) fn without_content(mut view: EncryptedView) -> Self {
        view.is_withheld = true;
        view.concealed = (0..).take(view.participants.len()).collect();
        Self(view)
    }

    /// Returns the prefix of the conversation's labels and fields. They are served only with its title.
    pub(crate) fn details(&self) -> Option<Permitted<RecordName>> {
        (!self.is_withheld).then(|| Permitted(details_name(&self.id)))
    }
}

impl PolicyGate {
    /// Permits a page, without the sections and authors that must not be served.
    pub fn permit_page(
        &self,
        read: &PermittedRead,
        page: impl Into<EncryptedPage>,
    ) -> ApiResult<Permitted<EncryptedPage>> {
        self.withhold(read.conversation(), read.read_for(), page.into())
    }

    /// Permits comparing a stored message with a retry of it. Withheld content is not compared, because the
    /// result would reveal it.
    pub(crate) fn permit_comparison(
        &self,
        cached: &CachedConversation,
        purpose: &str,
        page: Page,
    ) -> ApiResult<Permitted<EncryptedPage>> {
        self.withhold(cached, ReadFor::named(purpose), page.into())
    }

    /// Permits a conversation's title and participants, without those that must not be served.
    pub fn permit_view(
        &self,
        read: &PermittedRead,
        mut view: EncryptedView,
    ) -> ApiResult<Permitted<EncryptedView>> {
        let cached = read.conversation();
        let read = read.read_for();
        let rules = self.rules(cached.tenant())?;
        if !rules.is_active {
            return Ok(Permitted(view));
        }
        for (number, row) in (0..).zip(&view.participants) {
            if self.is_concealed(&rules, cached, row, read)? {
                view.concealed.push(number);
            }
        }
        // The rules may have changed since the read was permitted.
        view.is_withheld = !is_permitted(self.check_purpose(cached, read.purpose))?;
        view.obsolete = self.obsolete_purposes(&rules, cached, true)?;
        Ok(Permitted(view))
    }

    /// Returns the purposes of a conversation that have ended once for its person. For a read, also those that are
    /// blocked, paused or removed from the policy, and may come back.
    pub fn obsolete_purposes(
        &self,
        rules: &Rules,
        cached: &CachedConversation,
        is_read: bool,
    ) -> ApiResult<Vec<ObsoletePurpose>> {
        let known = cached.served().map_or(Ok(None), |kid| self.status(rules, kid))?;
        let obsolete = (0..).zip(&cached.purposes).filter_map(|(number, name)| {
            let entry = permit::entry(known.as_ref().map(|it| &it.status), name);
            let is_blocked = |it| permit::blocks(permit::state(it)) || rules.is_paused(it);
            if is_read && (rules.removed_purpose(name).is_some() || entry.is_some_and(is_blocked)) {
                return Some(ObsoletePurpose {
                    number,
                    current_key: None,
                });
            }
            entry.filter(|it| it.has_ended).map(|it| ObsoletePurpose {
                number,
                current_key: permit::current_key(it),
            })
        });
        Ok(obsolete.collect())
    }

    /// Permits a participant's reference, unless it must not be served.
    pub(crate) fn permit_reference(
        &self,
        read: &PermittedRead,
        row: ParticipantRow,
    ) -> ApiResult<Option<Permitted<ParticipantRow>>> {
        let rules = self.rules(read.conversation.tenant())?;
        Ok(
            (!self.is_concealed(&rules, read.conversation(), &row, read.read_for())?)
                .then_some(Permitted(row)),
        )
    }

    /// Permits the attachment of a message, unless the message is withheld.
    pub(crate) fn permit_attachment(
        &self,
        read: &PermittedRead,
        message: &MessageRow,
        author: &ParticipantRow,
        stored: StoredAttachment,
    ) -> ApiResult<Permitted<StoredAttachment>> {
        let content = Content {
            refs: &stored.keys.refs,
            by: Authorship::of(message, author),
            purpose: message.purpose,
        };
        let rules = self.rules(read.conversation.tenant())?;
        match self.refusal(&rules, read.conversation(), &content, read.read_for())? {
            Some(refusal) => Err(refusal.into()),
            None => Ok(Permitted(stored)),
        }
    }

    /// Returns why content must not be served for a purpose, if it must not. Content that is erased is not
    /// withheld.
    pub(super) fn refusal(
        &self,
        rules: &Rules,
        cached: &CachedConversation,
        content: &Content<'_>,
        read: ReadFor<'_>,
    ) -> ApiResult<Option<Refusal>> {
        let stored_for = cached.purpose_name(content.purpose);
        let mut refusal = rules
            .removed_purpose(stored_for)
            .map(|_| Refusal::PurposeUndeclared);
        // Older content may lack the key of the person served or of a visitor who wrote it.
        let served = cached.served();
        let unkeyed = served
            .into_iter()
            .chain(content.by.is_by_visitor.then_some(content.by.author));
        let unkeyed = unkeyed.filter(|kid| !content.refs.contains(*kid));
        // An earlier release made the staff who opened a conversation its principal, but they own none of it.
        let is_opener = |kid: &Kid| *kid == cached.principal && served.is_some_and(|served| served != *kid);
        let keyed = content
            .refs
            .owners()
            .map(|key| key.kid)
            .filter(|kid| !is_opener(kid));
        for owner in keyed.chain(unkeyed) {
            let is_own = owner == content.by.author && (content.by.is_by_visitor || served.is_none());
            let is_staff = content.by.annotating_staff(cached.profile) == Some(owner);
            let involvement = match is_own {
                _ if Some(owner) == served => Involvement::Owner,
                _ if is_staff => Involvement::Staff,
                true => Involvement::Owner,
                false => Involvement::Mentioned,
            };
            let cached_status = self.status(rules, owner)?;
            let status = cached_status.as_ref().map(|cached| &cached.status);
            let is_obsolete =
                involvement != Involvement::Staff && permit::is_obsolete(status, stored_for, content.refs);
            let is_restricted = permit::is_restricted(status) && !read.is_exempt(rules);
            let own = rules
                .permit(status, read.purpose, involvement)
                .err()
                .or(is_restricted.then_some(Refusal::Restricted));
            let is_paused = involvement == Involvement::Owner
                && permit::entry(status, stored_for).is_some_and(|it| rules.is_paused(it));
            refusal = refusal
                .or(own)
                .or(is_obsolete.then_some(Refusal::PurposeEnded))
                .or(is_paused.then_some(Refusal::ConsentRequired));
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

    /// Returns whether a participant's reference must not be served. For staff, only a restriction counts, because
    /// they own nothing of the conversation.
    fn is_concealed(
        &self,
        rules: &Rules,
        cached: &CachedConversation,
        row: &ParticipantRow,
        read: ReadFor<'_>,
    ) -> ApiResult<bool> {
        let status = self.status(rules, row.kid)?;
        let status = status.as_ref().map(|cached| &cached.status);
        let is_owner = row.kind == ParticipantKind::Visitor || cached.profile == Profile::Peer;
        Ok(rules.pause().is_some()
            || (permit::is_restricted(status) && !read.is_exempt(rules))
            || (is_owner
                && rules
                    .permit(status, read.purpose, Involvement::Mentioned)
                    .is_err()))
    }

    /// Marks the sections and authors of a page that must not be served for a purpose.
    fn withhold(
        &self,
        cached: &CachedConversation,
        read: ReadFor<'_>,
        mut page: EncryptedPage,
    ) -> ApiResult<Permitted<EncryptedPage>> {
        let rules = self.rules(cached.tenant())?;
        if !rules.is_active {
            return Ok(Permitted(page));
        }
        for (number, row) in &page.rows.participants {
            if self.is_concealed(&rules, cached, row, read)? {
                page.concealed.push(*number);
            }
        }
        // A page has few kinds of section, so each is checked once.
        let mut checked: Vec<SectionKind> = Vec::new();
        for (_, row) in &page.rows.messages {
            for section in &row.sections {
                let kind = SectionKind::of(row, section);
                if checked.iter().rev().any(|known| *known == kind) {
                    continue;
                }
                checked.push(kind);
                let set = page.rows.key_sets.get(&section.key_set);
                let author = page.rows.participants.get(&row.participant);
                let Some((set, author)) = set.zip(author) else {
                    continue;
                };
                let content = Content {
                    refs: &set.refs,
                    by: Authorship::of(row, author),
                    purpose: row.purpose,
                };
                if self.refusal(&rules, cached, &content, read)?.is_some() {
                    page.withheld.push(kind);
                }
            }
        }
        Ok(Permitted(page))
    }
}
