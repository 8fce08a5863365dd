//! Keys that are held in memory.

use eunoe_core::control::EpochRow;
use eunoe_crypto::{KeyArena, KeyKind, KeyRecord, KeyRef, LockedKey};
use eunoe_types::Kid;

use crate::KeyringError;

/// All generations of one record key, in the arena.
#[derive(Debug)]
pub struct HeldKey {
    kind: KeyKind,
    kid: Kid,
    generations: Vec<(u32, LockedKey)>,
    inherited_lookup: Option<LockedKey>,
}

impl HeldKey {
    pub(crate) fn new(arena: &KeyArena, record: &KeyRecord) -> Result<Self, KeyringError> {
        let generations = record
            .generations
            .iter()
            .map(|generation| Ok((generation.generation, arena.store(&generation.key)?)))
            .collect::<Result<_, KeyringError>>()?;
        let inherited = record.inherited.as_ref();
        Ok(Self {
            inherited_lookup: inherited.map(|it| arena.store(&it.lookup)).transpose()?,
            kind: record.kind,
            kid: record.kid,
            generations,
        })
    }

    /// The key's id.
    pub fn kid(&self) -> Kid {
        self.kid
    }

    /// The reference to the newest generation, which new content uses.
    pub fn newest(&self) -> KeyRef {
        let generation = self.generations.last().map_or(0, |(number, _)| *number);
        KeyRef {
            kind: self.kind,
            kid: self.kid,
            generation,
        }
    }

    /// The first generation, from which lookup and locator keys are derived. A record without one fails to
    /// decode.
    pub(crate) fn first(&self) -> Option<&LockedKey> {
        self.generations.first().map(|(_, key)| key)
    }

    /// The lookup key that it had before a move.
    pub(crate) fn inherited_lookup(&self) -> Option<&LockedKey> {
        self.inherited_lookup.as_ref()
    }

    /// The key of generation `number`.
    pub(crate) fn generation(&self, number: u32) -> Option<&LockedKey> {
        self.generations
            .iter()
            .find(|(known, _)| *known == number)
            .map(|(_, key)| key)
    }
}

/// Tracks the keys obtained from one root that are still in memory, regardless of their owner: tenant,
/// conversation, record, content and page keys.
pub(crate) struct HeldKeys {
    epoch: u64,
    attempt: u64,
    keys: KeyArena,
}

impl HeldKeys {
    /// Tracks the keys that `keys` counts, which belong to the root of this epoch and attempt.
    pub(crate) fn new(epoch: u64, attempt: u64, keys: KeyArena) -> Self {
        Self { epoch, attempt, keys }
    }

    pub(crate) fn any(&self) -> bool {
        self.keys.held() > 0
    }

    /// Whether the root belongs to `epoch`.
    pub(crate) fn is_of(&self, epoch: &EpochRow) -> bool {
        (self.epoch, self.attempt) == (epoch.epoch, epoch.attempt)
    }
}
