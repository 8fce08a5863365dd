//! A conversation's labels, custom fields, changed title and read markers. They are records under the conversation's
//! key. A marker is also under its participant's key, and the others under that of the purpose for which they were set.

use std::collections::BTreeSet;
use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::gate::masking::Masking;
use eunoe_chat::gate::permit::{self, Involvement, Rules};
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::inventory::Value;
use eunoe_chat::messaging::desk_state::{merged, stored_details};
use eunoe_chat::messaging::{ConversationView, Notice, ReadNotice};
use eunoe_chat::records::{Opened, retry_conflicts, unchanged};
use eunoe_chat::storage::cache::{CachedConversation, conversation_not_found};
use eunoe_chat::storage::journal::Entry;
use eunoe_chat::storage::keeping::Keeping;
use eunoe_chat::storage::loss::{Loss, Trace};
use eunoe_chat::storage::naming::{details_name, marker_name, purpose_details_name};
use eunoe_chat::storage::value_names::hash;
use eunoe_chat::wire::{bounded, required};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{DeskAction, Operation};
use eunoe_core::record::{RecordName, RecordWrite};
use eunoe_proto::desk::UpdateConversationRequest;
use eunoe_proto::record::{ChangeKind, Details, LossOrigin, ReadMarker};
use eunoe_types::{Kid, Seq, limits};
use prost::Message as _;

use super::changes::{Target, done};
use super::{DeskService, title};

/// Maximum labels, and maximum fields.
const ITEMS_MAX: usize = 32;
/// Maximum bytes of a label or of a field's name.
pub(crate) const NAME_BYTES_MAX: usize = 64;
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
    details.title = change.title.clone().unwrap_or(details.title);
    details.has_only_title &= is_only_title(change);
    (details.fields.len() <= ITEMS_MAX)
        .then_some(details)
        .ok_or_else(|| too_many("fields"))
}

fn is_only_title(change: &UpdateConversationRequest) -> bool {
    change.title.is_some()
        && change.add_labels.is_empty()
        && change.remove_labels.is_empty()
        && change.fields.is_empty()
}

/// Masks a change. A name that it removes or overwrites may be stored in either form.
fn masked(change: &UpdateConversationRequest, masking: Masking) -> ApiResult<UpdateConversationRequest> {
    let mask = |value, text: &String| {
        let mut text = text.clone();
        masking.text(value, &mut text);
        text
    };
    let labels = |labels: &[String]| Vec::from_iter(labels.iter().map(|it| mask(Value::Label, it)));
    let fields = change.fields.iter();
    let deleted = fields.clone().map(|(name, _)| (name.clone(), String::new()));
    let set = fields.map(|(name, value)| (mask(Value::Field, name), mask(Value::Field, value)));
    let kept = set.clone().filter(|(_, value)| !value.is_empty());
    if BTreeSet::from_iter(kept.clone().map(|(name, _)| name)).len() < kept.count() {
        return Err(ApiError::invalid(
            "fields",
            "must not have names that are equal once they are masked",
        ));
    }
    Ok(UpdateConversationRequest {
        add_labels: labels(&change.add_labels),
        remove_labels: [labels(&change.remove_labels), change.remove_labels.clone()].concat(),
        fields: deleted.chain(set).collect(),
        title: change.title.as_ref().map(|it| mask(Value::Title, it)),
        ..change.clone()
    })
}

/// Returns the hashes of the names of what a change removes or overwrites.
fn lost(old: &Details, new: &Details) -> Vec<u64> {
    let Details {
        labels,
        fields,
        title,
        has_only_title: _,
        incarnation: _,
    } = old;
    let labels = labels.iter().filter(|label| !new.labels.contains(label));
    let fields = fields
        .iter()
        .filter(|(name, value)| new.fields.get(*name) != Some(value));
    let title = (!title.is_empty() && *title != new.title).then(|| hash(Value::Title, ""));
    let names = labels.map(|it| hash(Value::Label, it));
    names
        .chain(fields.map(|(name, _)| hash(Value::Field, name)))
        .chain(title)
        .collect()
}

/// Returns the hashes of the names that a change sets or deletes.
fn named(change: &UpdateConversationRequest) -> Vec<u64> {
    let labels = change.add_labels.iter().chain(&change.remove_labels);
    let names = labels.map(|it| hash(Value::Label, it));
    names
        .chain(change.fields.keys().map(|it| hash(Value::Field, it)))
        .chain(change.title.as_ref().map(|_| hash(Value::Title, "")))
        .collect()
}

fn only_deletes(change: &UpdateConversationRequest) -> bool {
    change.add_labels.is_empty() && change.fields.values().chain(&change.title).all(String::is_empty)
}

/// Drops what was removed or overwritten before, because a restore or a recovery may have lost that change.
fn leave_out(change: &mut UpdateConversationRequest, lost: &BTreeSet<u64>) {
    let is_lost = |value, name: &str| lost.contains(&hash(value, name));
    change.add_labels.retain(|label| !is_lost(Value::Label, label));
    change.fields.retain(|name, _| !is_lost(Value::Field, name));
    change.title.take_if(|_| is_lost(Value::Title, ""));
}

impl DeskService {
    /// Changes a conversation's title, labels and custom fields.
    #[boxed]
    pub async fn update_conversation(
        &self,
        target: Target<'_>,
        caller: &Caller,
        change: &UpdateConversationRequest,
    ) -> ApiResult<ConversationView> {
        if let Some(title) = &change.title {
            if change.only_if_unset && !change.per_purpose {
                return Err(ApiError::invalid("title", "must not be set with only_if_unset"));
            }
            bounded("title", title, 0, limits::TITLE_BYTES_MAX)?;
        }
        let (cached, title) = retry_conflicts(|| self.try_update(target, caller, change)).await?;
        if let Some(wanted) = title {
            let removal = self
                .gate
                .rules(cached.tenant())?
                .removal_by_change(target.purpose);
            let removed = retry_conflicts(|| self.remove_first_title(&cached, &wanted, removal));
            removed.await.map_err(ApiError::after_the_effect)?;
        }
        self.chat
            .changed_view(target.tenant, caller, &cached, target.purpose)
            .await
    }

    /// Changes the details. If there is a new title, also returns it.
    async fn try_update(
        &self,
        target: Target<'_>,
        caller: &Caller,
        change: &UpdateConversationRequest,
    ) -> ApiResult<(Arc<CachedConversation>, Option<String>)> {
        let cached = self.changeable(target, &Reader::Tenant, false).await?;
        let records = self.context.records();
        let id = &cached.id;
        let loss = Loss::start(records.groups, id).await?;
        let prefix = Permitted::for_write(details_name(id));
        let rules = self.gate.rules(cached.tenant())?;
        let stored = stored_details(
            records,
            &prefix,
            &self.gate.obsolete_purposes(&rules, &cached, false)?,
        )
        .await?;
        if change.only_if_unset && self.were_set(&cached, target.purpose, change, &stored).await? {
            return Ok((cached, None));
        }
        let mut change = masked(change, Masking::of(&rules, [target.purpose]))?;
        let mut old = merged(&stored);
        if change.only_if_unset {
            let journal = self.chat.journal(&cached);
            leave_out(
                &mut change,
                &journal.lost_names(&[Entry::Details, Entry::FormerDetails])?,
            );
        }
        if change.title.is_some() && old.title.is_empty() {
            old.title = self.chat.first_title(id).await?.ok_or_else(ApiError::erased)?;
        }
        let new = updated(old.clone(), &change)?;
        let lost = lost(&old, &new);
        let mut unkept = None;
        if !lost.is_empty() {
            let refusal = match lost.contains(&hash(Value::Title, "")) {
                true => title::HELD,
                false => {
                    "a legal hold keeps the conversation's labels and fields; only new ones can be added"
                }
            };
            let owners = loss.owners(Keeping::of(records, cached.tenant())).await?;
            let verdict = owners.details(rules.removal_by_change(target.purpose))?;
            unkept = Some(verdict.map_err(|keeper| keeper.refusal(refusal))?);
        }
        if let added @ 1.. = new.encoded_len().saturating_sub(old.encoded_len()) {
            self.gate.admit(cached.tenant(), Growth::In(*id, added))?;
        }
        self.ledger
            .note_conversation_change(target.tenant, caller, ChangeKind::Conversation, &cached)
            .await?;
        let (name, keys) = self.details_record(&rules, &cached, target.purpose)?;
        let mut origin = match only_deletes(&change) {
            true => self.ledger.loss_origin(target.tenant, caller).await?,
            false => LossOrigin::default(),
        };
        origin.incarnation = self.context.incarnation(records.groups.recovery_of(id))?.0;
        let journal = self.chat.journal(&cached);
        journal
            .supersede(Entry::Details, &named(&change), &origin)
            .await?;
        let action =
            DeskAction::Write(self.details_writes(name, keys, &stored, &change, &new, origin.incarnation)?);
        match unkept {
            Some(unkept) => {
                let trace = Trace::Details(journal, &lost, &origin);
                done(&loss.commit(Operation::Desk(*id, action), trace, unkept).await?)?;
            }
            None => self.apply_action(id, action).await?,
        }
        Ok((cached, change.title))
    }

    /// Returns whether a change with `only_if_unset` must change nothing.
    async fn were_set(
        &self,
        cached: &CachedConversation,
        purpose: &str,
        change: &UpdateConversationRequest,
        stored: &[Opened<Details>],
    ) -> ApiResult<bool> {
        let records = self.context.records();
        if !change.per_purpose {
            let titles = stored.iter().filter(|it| it.value.has_only_title).count();
            let rows = records
                .fetch_rows(&details_name(&cached.id), None, titles + 1)
                .await?;
            return Ok(rows.len() > titles);
        }
        // The end of a purpose deletes its records.
        let rules = self.gate.rules(cached.tenant())?;
        let status = cached
            .served()
            .map_or(Ok(None), |person| self.gate.status(&rules, person))?;
        let entry = permit::entry(status.as_ref().map(|it| &it.status), purpose);
        let prefix = purpose_details_name(&cached.id, cached.purpose(purpose)?, None);
        Ok(entry.is_some_and(|it| it.has_ended) || !records.fetch_rows(&prefix, None, 1).await?.is_empty())
    }

    /// Returns the writes that apply a change to one record, so that all of them together are `new`.
    fn details_writes(
        &self,
        name: RecordName,
        keys: Vec<Kid>,
        stored: &[Opened<Details>],
        change: &UpdateConversationRequest,
        new: &Details,
        incarnation: u32,
    ) -> ApiResult<Vec<RecordWrite>> {
        let records = self.context.records();
        let own = stored.iter().find(|it| it.name == name);
        let first = Details {
            has_only_title: true,
            ..Details::default()
        };
        let details = Details {
            incarnation,
            ..updated(own.map_or(first, |it| it.value.clone()), change)?
        };
        let mut writes = vec![records.put(name.clone(), &keys, unchanged(own), &details)?];
        // What the change removes or overwrites also leaves the records of other purposes.
        for other in stored.iter().filter(|it| it.name != name) {
            let mut kept = other.value.clone();
            kept.labels.retain(|label| new.labels.contains(label));
            kept.fields.retain(|name, value| {
                !change.fields.contains_key(name) || new.fields.get(name) == Some(value)
            });
            if change.title.as_ref().is_some_and(|title| *title != kept.title) {
                kept.title.clear();
            }
            if kept != other.value {
                writes.push(records.replace(other, &kept)?);
            }
        }
        Ok(writes)
    }

    /// Returns the name and the keys of the record that gets new labels and fields for a purpose.
    fn details_record(
        &self,
        rules: &Rules,
        cached: &CachedConversation,
        purpose: &str,
    ) -> ApiResult<(RecordName, Vec<Kid>)> {
        let mut keys = vec![cached.tenant(), cached.principal];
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
    #[boxed]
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
            .get_conversation(target.tenant, caller, target.name, target.purpose)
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
        let (number, kid) = self.participant_named(target.tenant, &cached.id, subject).await?;
        self.gate.permit(
            &*self.gate.rules(cached.tenant())?,
            Some(kid),
            target.purpose,
            Involvement::Mentioned,
        )?;
        let last = self.chat.rows(&cached.id).await?.head.last_seq;
        let viewer = self
            .gate
            .viewer(
                &*self.context.known_tenant(target.tenant).await?,
                reader,
                &cached.id,
            )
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
        self.apply_action(&cached.id, DeskAction::Write(vec![write]))
            .await?;
        let notice = Notice::ReadMarker(ReadNotice {
            participant: number,
            seq: Seq(seq),
        });
        self.chat
            .relay(&cached.id, notice)
            .map_err(ApiError::after_the_effect)
    }
}
