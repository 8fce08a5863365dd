//! One file on a test disk: its visible contents, its durable contents, and the pending changes between the
//! two.

use crate::random::Random;

/// The unit that a disk writes atomically.
pub(super) const SECTOR_BYTES: usize = 512;

/// A change to a file.
#[derive(Debug)]
pub(super) enum Change {
    Write { offset: usize, bytes: Vec<u8> },
    Length(usize),
}

/// A file.
#[derive(Debug, Default)]
pub(super) struct File {
    live: Vec<u8>,
    durable: Vec<u8>,
    pending: Vec<Change>,
}

impl File {
    /// The contents visible to readers.
    pub(super) fn bytes(&self) -> &[u8] {
        &self.live
    }

    pub(super) fn change(&mut self, change: Change) {
        change.apply(&mut self.live);
        self.pending.push(change);
    }

    pub(super) fn sync(&mut self) {
        for change in self.pending.drain(..) {
            change.apply(&mut self.durable);
        }
    }

    /// Discards the unsynced changes, so that they never become durable.
    pub(super) fn forget_pending(&mut self) {
        self.pending.clear();
    }

    /// Simulates a power failure: see [`super::model::Model::crash`].
    pub(super) fn crash(&mut self, partial: Option<&mut Random>) {
        let pending = std::mem::take(&mut self.pending);
        if let Some(random) = partial {
            let surviving = random.below(pending.len() as u64 + 1) as usize;
            for change in &pending[..surviving] {
                change.apply(&mut self.durable);
            }
            if let Some(change) = pending.get(surviving) {
                change.tear(&mut self.durable, random);
            }
        }
        self.live.clone_from(&self.durable);
    }
}

impl Change {
    fn apply(&self, to: &mut Vec<u8>) {
        match self {
            Self::Write { offset, bytes } => put(to, *offset, bytes),
            Self::Length(length) => to.resize(*length, 0),
        }
    }

    /// Applies a random subset of the write's sectors.
    fn tear(&self, to: &mut Vec<u8>, random: &mut Random) {
        let Self::Write { offset, bytes } = self else {
            return;
        };
        let mut at = *offset;
        let end = offset + bytes.len();
        while at < end {
            let next = ((at / SECTOR_BYTES + 1) * SECTOR_BYTES).min(end);
            if random.below(2) == 0 {
                put(to, at, &bytes[at - offset..next - offset]);
            }
            at = next;
        }
    }
}

fn put(to: &mut Vec<u8>, offset: usize, bytes: &[u8]) {
    let end = offset + bytes.len();
    if to.len() < end {
        to.resize(end, 0);
    }
    to[offset..end].copy_from_slice(bytes);
}
