//! Links audit events to people, with every key that was found and with every name that the attacker knows.

use eunoe_crypto::{EventKey, KeyArena, KeyError, LocatorKey};
use eunoe_proto::record::{AuditBatch, AuditEvent};
use prost::Message as _;

use super::{Report, state_of};
use crate::{AttackError, DecryptedKeys, Evidence};

/// The state of the events that no key recognises.
const UNLINKED: &str = "unlinked";

fn events(evidence: &Evidence) -> Vec<AuditEvent> {
    let batches = evidence.audit_batches.iter();
    let batches = batches.filter_map(|bytes| AuditBatch::decode(&bytes[..]).ok());
    batches.flat_map(|batch| batch.events).collect()
}

fn recognises(key: &EventKey, event: &AuditEvent) -> bool {
    event.user == key.caller()[..] || event.people.iter().any(|tag| key.has_made(tag))
}

/// Whether an event has a name, or a hash of it that the cluster's root can repeat.
fn has_name(root: &LocatorKey, name: &str, event: &AuditEvent) -> bool {
    let bytes = event.encode_to_vec();
    let contains = |part: &[u8]| bytes.windows(part.len().max(1)).any(|window| window == part);
    let hashes = [
        root.token_subject(name),
        root.account(&event.issuer, name),
        root.account("", name),
    ];
    // A revocation's id is the start of the first of these.
    let has_hash = |hash: &[u8; 32]| contains(&hash[..8]) || contains(hex::encode(&hash[..8]).as_bytes());
    contains(name.as_bytes()) || hashes.iter().any(has_hash)
}

impl Report {
    pub(super) fn add_events(
        &mut self,
        evidence: &Evidence,
        opened: &DecryptedKeys,
        arena: &KeyArena,
        names: &[String],
    ) -> Result<(), AttackError> {
        let events = events(evidence);
        let mut keys = Vec::new();
        for kid in opened.records() {
            let found = opened.first_key(kid).or_else(|| opened.loose.get(&kid));
            keys.extend(found.map(|key| (state_of(evidence, &kid), EventKey::derive(key))));
        }
        for event in &events {
            let has_pseudonym = !event.user.is_empty() || !event.people.is_empty();
            let linking = keys
                .iter()
                .filter(|(_, key)| has_pseudonym && recognises(key, event));
            let state = linking.map(|(state, _)| *state).max();
            *self
                .events
                .entry(state.map_or(UNLINKED, |it| it.name()))
                .or_default() += 1;
        }
        let Some(secret) = &opened.locator_root else {
            return Ok(());
        };
        let root = LocatorKey::root(arena, secret).map_err(KeyError::from)?;
        for name in names {
            let linked = events.iter().filter(|event| has_name(&root, name, event));
            self.events_by_name.insert(name.clone(), linked.count());
        }
        Ok(())
    }
}
