//! The assumptions behind a receipt, which no proof can replace. They are part of the version of the receipt
//! format.

use super::ReceiptEntry;

/// An assumption that a receipt relies on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Assumption {
    /// Its id in receipts.
    pub id: &'static str,
    /// What the receipt cannot prove.
    pub text: &'static str,
}

/// The assumptions of every receipt, ordered by id.
pub const ASSUMPTIONS: [Assumption; 10] = [
    assumption(
        "A1",
        "that the holders that attested really destroyed their shares; the strength gives the weakest \
         class of vault involved",
    ),
    assumption(
        "A2",
        "that no one had copied enough vaults of one epoch, through disk or machine snapshots, to \
         reconstruct the root key; the vault of a node that was away counts for each epoch that it missed",
    ),
    assumption(
        "A3",
        "that no one had captured a node's memory, through a machine snapshot or migration, a debugger or \
         a device",
    ),
    assumption(
        "A4",
        "that the programs that ran are the published and audited ones",
    ),
    assumption(
        "A5",
        "that the clocks used to wait for lease expiry drift by at most one per cent",
    ),
    assumption("A6", "that the random numbers and the cryptography are sound"),
    assumption(
        "A7",
        "that copies held by clients, including exports and screenshots, are gone; they are outside the \
         store",
    ),
    assumption("A8", "that the data was encrypted whenever it was stored"),
    assumption(
        "A9",
        "that at least one external witness is honest, so that all parties were shown the same log",
    ),
    assumption(
        "A10",
        "for PURGED, that each node checked its own files correctly: no other party can, and a deleted \
         file is not overwritten",
    ),
];

/// The further assumption of a receipt that has a `holders-absent` entry. A verifier that does not know it
/// refuses the receipt, because its wording of A2 would not be enough.
const ABSENT_HOLDERS: Assumption = assumption(
    "A11",
    "that no copy of an absent node's vault, not even one taken before it left, was combined with copies of \
     other vaults from the epochs that it missed; a node was away during an earlier re-key",
);

const WITH_ABSENT_HOLDERS: [Assumption; ASSUMPTIONS.len() + 1] = {
    let [a1, a2, a3, a4, a5, a6, a7, a8, a9, a10] = ASSUMPTIONS;
    [a1, a2, a3, a4, a5, a6, a7, a8, a9, a10, ABSENT_HOLDERS]
};

/// Returns the assumptions of a receipt with these entries.
pub(super) fn assumptions_of(entries: &[ReceiptEntry]) -> &'static [Assumption] {
    match entries.iter().any(|entry| entry.role == "holders-absent") {
        true => &WITH_ABSENT_HOLDERS,
        false => &ASSUMPTIONS,
    }
}

const fn assumption(id: &'static str, text: &'static str) -> Assumption {
    Assumption { id, text }
}
