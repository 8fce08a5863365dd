//! A conversation's labels, custom fields and read markers. They are records under the conversation's key. Labels
//! and fields are also under the key of the purpose for which they were set, and a marker under its participant's.

use std::sync::Arc;

use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::chat::ConversationView;
use eunoe_chat::chat::desk_state::{merged, stored_details};
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::gate::permit::{Involvement, Rules};
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::records::{retry_conflicts, unchanged};
use eunoe_chat::storage::cache::{CachedConversation, conversation_not_found};
use eunoe_chat::storage::held::{legal_hold, unless_held};
use eunoe_chat::storage::naming::{details_name, marker_name, purpose_details_name};
use eunoe_chat::storage::version::Version;
use eunoe_chat::wire::{bounded, required};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::Capability;
use eunoe_core::data::DeskAction;
use eunoe_core::record::RecordName;
use eunoe_proto::desk::UpdateConversationRequest;
use eunoe_proto::record::{ChangeKind, Details, ReadMarker};
use eunoe_types::{Kid, Seq};
use prost::Message as _;

use super::DeskService;
use super::changes::Target;

/// Maximum labels, and maximum fields.
const ITEMS_MAX: usize = 32;
/// Maximum bytes of a label or of a field's name.
pub(super) const NAME_BYTES_MAX: usize = 64;
/// Maximum bytes of a field's value.
const VALUE_BYTES_MAX: usize = 1_024;

fn updated(mut details: Details, change: &UpdateConversationRequest) -> ApiResult<Details> {
    let too_many = |field| ApiError::invalid(field, format!("must not be more than {ITEMS_MAX} in total"));
    details
        .labels
        .retain(|label| !change.remove_labels.contains(label));
    for label in &change.add_labels {
        required("add_labels", label, NAME_BYTES_MAX)?;
        if let Err(at) = details.labels.binary_search(label) {
            details.labels.insert(at, label.clone());
        }
        if details.labels.len() > ITEMS_MAX {
            return Err(too_many("add_labels"));
        }
    }
    for (name, value) in &change.fields {
        required("fields", name, NAME_BYTES_MAX)?;
        bounded("fields", value, 0, VALUE_BYTES_MAX)?;
    }
    details.fields.extend(change.fields.clone());
    details.fields.retain(|_, value| !value.is_empty());
    (details.fields.len() <= ITEMS_MAX)
        .then_some(details)
        .ok_or_else(|| too_many("fields"))
}

/// Whether a change removes a label, or removes or overwrites a field.
fn loses_any(old: &Details, new: &Details) -> bool {
    old.labels.iter().any(|label| !new.labels.contains(label))
        || old
            .fields
            .iter()
            .any(|(name, value)| new.fields.get(name) != Some(value))
}

impl DeskService {
    /// Changes a conversation's title, labels and custom fields.
    pub async fn update_conversation(
        &self,
        target: Target<'_>,
        caller: &Caller,
        change: &UpdateConversationRequest,
    ) -> ApiResult<ConversationView> {
        let update = || retry_conflicts(|| self.try_update(target, caller, change));
        let Some(title) = &change.title else {
            let cached = update().await?;
            return self.chat.changed_view(target.0, caller, &cached, target.2).await;
        };
        if change.only_if_unset {
            return Err(ApiError::invalid("title", "must not be set with only_if_unset"));
        }
        let (cached, encrypted, if_held) = self.encrypt_title(target, title).await?;
        let rename =
            self.changed_unless_held(target, caller, &cached, DeskAction::Rename(&encrypted), if_held);
        if change.add_labels.is_empty() && change.remove_labels.is_empty() && change.fields.is_empty() {
            return rename.await;
        }
        update().await?;
        rename.await.map_err(ApiError::after_the_effect)
    }

    async fn try_update(
        &self,
        target: Target<'_>,
        caller: &Caller,
        change: &UpdateConversationRequest,
    ) -> ApiResult<Arc<CachedConversation>> {
        let cached = self.changeable(target, &Reader::Tenant, false).await?;
        let (records, prefix) = (
            self.context.records(),
            Permitted::for_write(details_name(&cached.id)),
        );
        if change.only_if_unset && !records.fetch_rows(&prefix, None, 1).await?.is_empty() {
            return Ok(cached);
        }
        let rules = self.gate.rules(cached.tenant())?;
        let stored = stored_details(
            records,
            &prefix,
            &self.gate.obsolete_purposes(&rules, &cached, false)?,
        )
        .await?;
        let old = merged(&stored);
        let new = updated(old.clone(), change)?;
        let mut version = Version::default();
        if loses_any(&old, &new) {
            let refusal =
                "a legal hold keeps the conversation's labels and fields; only new ones can be added";
            let unheld = unless_held(&self.context.groups, cached.tenant(), &cached.id).await?;
            version = unheld.ok_or_else(|| legal_hold(refusal))?;
        }
        if let added @ 1.. = new.encoded_len().saturating_sub(old.encoded_len()) {
            self.gate.admit(cached.tenant(), Growth::In(cached.id, added))?;
        }
        let (name, keys) = self.details_record(&rules, &cached, target.2).await?;
        let own = stored.iter().find(|it| it.name == name);
        let details = updated(own.map(|it| it.value.clone()).unwrap_or_default(), change)?;
        let mut writes = vec![records.put(name.clone(), &keys, unchanged(own), &details)?];
        // What the change removes or overwrites also leaves the records of other purposes.
        for other in stored
            .iter()
            .filter(|it| it.name != name && loses_any(&it.value, &new))
        {
            let mut kept = other.value.clone();
            kept.labels.retain(|label| new.labels.contains(label));
            kept.fields.retain(|name, value| {
                !change.fields.contains_key(name) || new.fields.get(name) == Some(value)
            });
            let keys = Vec::from_iter(other.refs.as_slice().iter().map(|key| key.kid));
            writes.push(records.put(other.name.clone(), &keys, unchanged(Some(other)), &kept)?);
        }
        self.ledger
            .note_conversation_change(target.0, caller, ChangeKind::Conversation, &cached)
            .await?;
        self.apply_action(&cached.id, version, DeskAction::Write(writes))
            .await?;
        Ok(cached)
    }

    /// Returns the name and the keys of the record that gets new labels and fields for a purpose.
    async fn details_record(
        &self,
        rules: &Rules,
        cached: &CachedConversation,
        purpose: &str,
    ) -> ApiResult<(RecordName, Vec<Kid>)> {
        let mut keys = vec![cached.tenant(), cached.principal];
        if !self
            .context
            .records()
            .supports(Capability::DetailPurposes)
            .await?
        {
            return Ok((details_name(&cached.id), keys));
        }
        let key = cached
            .served()
            .map_or(Ok(None), |person| self.gate.purpose_key(rules, person, purpose))?;
        keys.extend(key);
        Ok((
            purpose_details_name(&cached.id, cached.purpose(purpose)?, key),
            keys,
        ))
    }

    /// Advances a participant's read marker to a message as the caller numbers it, or with 0 to the newest.
    pub async fn mark_read(
        &self,
        target: Target<'_>,
        caller: &Caller,
        subject: &str,
        seq: Seq,
    ) -> ApiResult<ConversationView> {
        let reader = caller.reader()?;
        retry_conflicts(|| self.try_mark_read(target, &reader, subject, seq)).await?;
        let view = self
            .chat
            .get_conversation(target.0, caller, target.1, target.2)
            .await;
        view.map_err(ApiError::after_the_effect)
    }

    async fn try_mark_read(
        &self,
        target: Target<'_>,
        reader: &Reader,
        subject: &str,
        seq: Seq,
    ) -> ApiResult<()> {
        let cached = self.changeable(target, reader, false).await?;
        let (number, kid) = self.participant_named(target.0, &cached.id, subject).await?;
        self.gate.permit(
            &*self.gate.rules(cached.tenant())?,
            Some(kid),
            target.2,
            Involvement::Mentioned,
        )?;
        let last = self.chat.rows(&cached.id).await?.head.last_seq;
        let viewer = self
            .gate
            .viewer(&*self.context.known_tenant(target.0).await?, reader, &cached.id)
            .await?;
        let sight = self
            .chat
            .sight(
                &cached.id,
                viewer.ok_or_else(|| conversation_not_found("conversation"))?,
            )
            .await?;
        if seq > sight.shown(last) {
            return Err(ApiError::invalid("seq", "must not be beyond the last message"));
        }
        let seq = sight
            .stored(if seq == Seq(0) { sight.shown(last) } else { seq })
            .0;
        let name = marker_name(&cached.id, number);
        let read = self.context.records().fetch::<ReadMarker>(&name).await?;
        if read.as_ref().map_or(0, |it| it.value.seq) >= seq {
            return Ok(());
        }
        let write = self.context.records().put(
            name,
            &[cached.tenant(), kid],
            unchanged(read.as_ref()),
            &ReadMarker { seq },
        )?;
        self.apply_action(&cached.id, Version::default(), DeskAction::Write(vec![write]))
            .await
    }
}
