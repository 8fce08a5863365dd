//! The names of outbox items, and the ids under which recipients see them. An item's record id starts with a
//! tag of its recipient, so each outbox is one range of rows in each group.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use eunoe_chat::call::keyed::keyed;
use eunoe_chat::wire::bounded;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, RECIPIENT_TAG_BYTES, RecordName};
use eunoe_evidence::merkle::leaf_hash;
use eunoe_keyring::Tenant;
use eunoe_types::{Kid, TimeMs, limits};

/// The outbox of one recipient.
#[derive(Clone, Copy)]
pub(crate) struct Outbox {
    pub(crate) tenant: Kid,
    tag: [u8; RECIPIENT_TAG_BYTES],
}

impl Outbox {
    pub(crate) fn new(tenant: Kid, recipient: &str) -> Self {
        let hash = leaf_hash(&[&tenant.0, recipient.as_bytes()].concat());
        let mut tag = [0; RECIPIENT_TAG_BYTES];
        tag.copy_from_slice(&hash[..RECIPIENT_TAG_BYTES]);
        Self { tenant, tag }
    }

    /// Like [`new`](Self::new), for the recipient that a request names.
    pub(crate) fn named(tenant: Kid, recipient: &str) -> ApiResult<Self> {
        bounded("recipient", recipient, 1, limits::PURPOSE_BYTES_MAX)?;
        Ok(Self::new(tenant, recipient))
    }

    /// The name of an item, or with an empty position the prefix of all in the collection.
    pub(crate) fn name(self, collection: Collection, position: &[u8]) -> RecordName {
        RecordName::new(collection, self.tenant, [&self.tag, position].concat())
    }

    /// The name of an item in the control group. They are ordered by time.
    pub(crate) fn event(self, time: TimeMs, unique: &[u8; 16]) -> RecordName {
        self.name(Collection::Outbox, &[&time.0.to_be_bytes()[..], unique].concat())
    }

    /// Returns the item and version that a notification's id names.
    pub(crate) fn parse(self, id: &str) -> ApiResult<(RecordName, u64)> {
        let invalid = || ApiError::invalid("ids", "must be ids that a pull returned");
        let bytes = URL_SAFE_NO_PAD.decode(id).map_err(|_| invalid())?;
        let (rest, version) = bytes.split_last_chunk::<8>().ok_or_else(invalid)?;
        let (tag, position) = rest.split_first().ok_or_else(invalid)?;
        let known = [Collection::Outbox, Collection::Update]
            .into_iter()
            .find(|it| *it as u8 == *tag);
        let collection = known
            .filter(|_| (1..=24).contains(&position.len()))
            .ok_or_else(invalid)?;
        Ok((self.name(collection, position), u64::from_be_bytes(*version)))
    }
}

/// Returns the name of a recipient's only update for a person and a purpose.
pub(crate) fn update_name(tenant: &Tenant, recipient: &str, person: Kid, purpose: &str) -> RecordName {
    let unique = keyed(
        tenant,
        "update",
        &[recipient.as_bytes(), &person.0, purpose.as_bytes()],
    );
    let position = [&[person.shard().0][..], &unique].concat();
    Outbox::new(tenant.key().kid(), recipient).name(Collection::Update, &position)
}

/// Returns an item's position in its outbox.
pub(crate) fn position(name: &RecordName) -> &[u8] {
    name.id.get(RECIPIENT_TAG_BYTES..).unwrap_or_default()
}

/// Returns the id of a notification. It includes the version, so that an acknowledgement never removes an
/// update that has replaced the one that was pulled.
pub(crate) fn notification_id(name: &RecordName, version: u64) -> String {
    URL_SAFE_NO_PAD.encode([&[name.collection as u8], position(name), &version.to_be_bytes()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_names_an_item_only_in_the_outbox_that_parses_it() {
        let crm = Outbox::new(Kid([1; 16]), "crm");
        let other = Outbox::new(Kid([1; 16]), "mail");
        let name = crm.event(TimeMs(7), &[2; 16]);
        let id = notification_id(&name, 9);
        assert_eq!(crm.parse(&id).unwrap(), (name.clone(), 9));
        assert_ne!(other.parse(&id).unwrap().0, name);
        let status = RecordName::new(Collection::Status, Kid([1; 16]), [0; 12]);
        for bad in ["", "!", "AAAA", &notification_id(&status, 1), &id.repeat(3)] {
            assert_eq!(crm.parse(bad).unwrap_err().field.as_deref(), Some("ids"), "{bad}");
        }
    }
}
