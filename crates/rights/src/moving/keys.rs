//! The items that describe a key: what it belongs to, and what ends or keeps it. None has its secret.

use bytes::Bytes;
use eunoe_chat::gate::ended::{Opening, has_ended};
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::moving::arrival::{Arrival, bad_item, byte, fixed, require};
use eunoe_chat::moving::departure::{Sink as _, id_bytes};
use eunoe_chat::storage::cache::by_external_ref;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::data::ConversationOf;
use eunoe_crypto::SecretKey;
use eunoe_keyring::ArrivingKey;
use eunoe_proto::rights::move_item::Item;
use eunoe_proto::rights::{MovedKey, MovedKeyKind, MovedTies};
use eunoe_types::{Bucket, ConversationId, Fault, KeyKind, Kid, RetentionClass, limits};

use super::export::{Export, Visit};
use super::walk::Entry;
use crate::stored::reference_of;
use crate::subjects::tickets::commitment_opening;

fn kind_of(entry: &Entry) -> MovedKeyKind {
    match entry.person() {
        _ if entry.is(KeyKind::Conv) => MovedKeyKind::Conversation,
        _ if entry.is(KeyKind::Bucket) => MovedKeyKind::Day,
        Some(_) => MovedKeyKind::Purpose,
        None => MovedKeyKind::Person,
    }
}

impl Export<'_> {
    /// Sends a key, if it belongs to this stage.
    pub(super) async fn send_key(&mut self, visit: Visit, entry: &Entry) -> ApiResult<()> {
        let kind = kind_of(entry);
        let is_due = match kind {
            MovedKeyKind::Person | MovedKeyKind::Day | MovedKeyKind::Unspecified => visit == Visit::People,
            MovedKeyKind::Purpose => visit == Visit::BeforeStatuses,
            MovedKeyKind::Conversation => {
                visit != Visit::People && self.has_ended(entry).await? == (visit == Visit::BeforeStatuses)
            }
        };
        if !is_due {
            return Ok(());
        }
        let mut key = MovedKey {
            id: id_bytes(entry.kid().0),
            kind: kind.into(),
            person: entry.person().map(|kid| id_bytes(kid.0)).unwrap_or_default(),
            retention_class: entry.row.bucket.map_or(0, |it| it.class.0.into()),
            day: entry.row.bucket.map_or(0, |it| it.day.0),
            ..MovedKey::default()
        };
        if !self.counts_only {
            key.reference = self.reference(kind, entry.kid()).await?;
            let context = &self.service.context;
            let tenant = context.tenant_despite_move(self.name).await?;
            let hashes = context.keys.departing_key(&tenant, entry.kid())?;
            let hashes = hashes.ok_or_else(ApiError::erased)?;
            key.locator = hashes
                .locator
                .map(|it| Bytes::copy_from_slice(&it))
                .unwrap_or_default();
            key.lookup = hashes
                .lookup
                .map(|it| Bytes::copy_from_slice(it.expose()))
                .unwrap_or_default();
        }
        self.page.push(Item::Key(key));
        Ok(())
    }

    /// Whether a conversation has ended with the purposes of its principal.
    async fn has_ended(&self, entry: &Entry) -> ApiResult<bool> {
        let gate = &self.service.gate;
        let groups = &self.service.context.groups;
        let rules = gate.rules(self.tenant)?;
        let status = entry
            .person()
            .map(|person| gate.status(&rules, person))
            .transpose()?;
        let Some(known) = status
            .flatten()
            .filter(|it| it.status.purposes.iter().any(|it| it.has_ended))
        else {
            return Ok(false);
        };
        let id = ConversationId(entry.kid().0);
        let Some(row) = groups.of(&id).ask(ConversationOf(id)).await? else {
            return Ok(false);
        };
        let opening = Opening {
            id,
            purposes: &row.purposes,
            time: row.created,
            is_by_visitor: true,
        };
        Ok(has_ended(groups, &rules, &known.status, &opening)?)
    }

    /// Returns the reference to which the target binds a key, so that its erasure there has a ticket.
    async fn reference(&self, kind: MovedKeyKind, kid: Kid) -> ApiResult<String> {
        let service = self.service;
        match kind {
            MovedKeyKind::Person => {
                let reference = reference_of(&service.context, &service.ledger, kid).await?;
                let rights = &service.erasure.rights;
                let opening = commitment_opening(rights, self.name, reference.clone().into_bytes(), kid)?;
                // A key that arrived here without its reference binds to none, and may have stored one since.
                let is_own = opening.is_some_and(|it| it.opens() || it.is_unnamed());
                Ok(if is_own { reference } else { String::new() })
            }
            MovedKeyKind::Conversation => {
                let id = ConversationId(kid.0);
                let Some(row) = service.context.groups.of(&id).ask(ConversationOf(id)).await? else {
                    return Ok(String::new());
                };
                let reference = service.cipher.external_ref(&id, &Permitted::for_move(row))?;
                Ok(reference.unwrap_or_default())
            }
            MovedKeyKind::Purpose | MovedKeyKind::Day | MovedKeyKind::Unspecified => Ok(String::new()),
        }
    }

    /// Sends a key's adopters and pins, if it has any.
    pub(super) fn send_ties(&mut self, kid: Kid) -> ApiResult<()> {
        let ties = self.service.context.groups.control().with_view(|view| {
            let mut ties = MovedTies::default();
            for adopter in control::adopters(view, &kid)? {
                if control::is_in_use(view, adopter)? {
                    ties.adopters.push(id_bytes(adopter.0));
                }
            }
            for (id, is_person) in control::pins(view, &kid, limits::HOLDS_MAX)? {
                if control::hold(view, &self.tenant, &id)?.is_some_and(|row| !row.is_released) {
                    let holds = if is_person {
                        &mut ties.holds_of_person
                    } else {
                        &mut ties.holds
                    };
                    holds.push(id_bytes(id.0));
                }
            }
            Ok::<_, Fault>(ties)
        })??;
        if ties != MovedTies::default() {
            let key = id_bytes(kid.0);
            self.page.push(Item::Ties(MovedTies { key, ..ties }));
        }
        Ok(())
    }
}

/// Checks an arriving key. Its person must have been created.
pub(super) fn arriving(arrival: &mut Arrival<'_>, moved: &MovedKey) -> ApiResult<ArrivingKey> {
    let kid = arrival.id(&moved.id)?;
    let tenant = arrival.tenant;
    let mut parent = tenant;
    if !moved.person.is_empty() {
        let (person, row) = arrival.key(&moved.person)?;
        let is_person = row.kind == KeyKind::Subject.tag() && row.parent == Some(tenant);
        require(is_person, "a key's person must be one")?;
        parent = person;
    }
    require(
        moved.reference.len() <= limits::REFERENCE_BYTES_MAX,
        "a reference is too long",
    )?;
    let mut key = ArrivingKey {
        kid,
        kind: KeyKind::Subject,
        parent,
        locator: (!moved.locator.is_empty())
            .then(|| fixed(&moved.locator))
            .transpose()?,
        reference: moved.reference.clone().into_bytes(),
        bucket: None,
        lookup: None,
    };
    let is_in_place = match moved.kind() {
        MovedKeyKind::Unspecified => return Err(bad_item("a key's kind is unknown")),
        MovedKeyKind::Person => parent == tenant && key.locator.is_some(),
        MovedKeyKind::Purpose => parent != tenant && key.locator.is_some(),
        MovedKeyKind::Conversation => {
            key.kind = KeyKind::Conv;
            key.lookup = Some(SecretKey::from_bytes(&fixed(&moved.lookup)?));
            if !moved.reference.is_empty() {
                key.reference = by_external_ref(&moved.reference);
            }
            parent == tenant || parent.shard() == kid.shard()
        }
        MovedKeyKind::Day => {
            let bucket = Bucket {
                class: RetentionClass(byte(moved.retention_class)?),
                day: arrival.past_day(moved.day)?,
            };
            key.kind = KeyKind::Bucket;
            key.reference = bucket.name().to_vec();
            key.bucket = Some(bucket);
            parent == tenant && key.locator.is_some() && bucket.class.0 < limits::RETENTION_CLASSES_MAX
        }
    };
    require(is_in_place, "a key does not fit its kind")?;
    Ok(key)
}
