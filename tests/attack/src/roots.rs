//! Roots that are found whole, or reconstructed from enough shares, including deferred ones.

use std::collections::BTreeMap;

use eunoe_crypto::{
    Commitment, DeferredShare, RootShare, SecretBytes, SecretKey, root_commitment, sub_key_commitment,
};
use eunoe_types::Decoder;
use eunoe_vault::Slot;

/// The version byte that starts a vault's secret, and the tags of the encodings that can follow.
const VERSION: u8 = 1;
const WHOLE: u8 = 0;
const SHARE: u8 = 1;
const SHARE_WITH_DEFERRED: u8 = 2;
/// The number of holders in the largest cluster. A set of holders is a bit mask.
const HOLDERS_MAX: u8 = 9;
/// The maximum number of candidate roots per slot when holders' shares contradict each other.
const COMBINATIONS_MAX: usize = 256;

/// A root that was found.
#[derive(Debug)]
pub struct FoundRoot {
    /// The root.
    pub key: SecretKey,
    /// Where it was found: `vault`, `shares` (enough of them, from vaults and memory dumps together) or
    /// `memory`.
    pub from: &'static str,
}

/// Identifies the sharing of a slot's root: epoch, attempt, number of holders and threshold.
type SharingId = (u64, u32, u8, u8);
/// The values of each sub-key, by the set of holders that lack it.
type SubKeys = BTreeMap<u16, Vec<SecretKey>>;

/// The roots and shares found in vaults.
#[derive(Debug, Default)]
pub struct Roots {
    whole: Vec<SecretKey>,
    shares: BTreeMap<SharingId, SubKeys>,
    /// The deferred shares that are not decrypted yet, each with the slot that it was found in.
    deferred: Vec<(Slot, DeferredShare)>,
    /// The number of secrets in an unknown encoding.
    pub(crate) unrecognised: u64,
}

impl Roots {
    /// Adds the secret from a vault's slot, which is a root or a share of one. Also adds every deferred share
    /// that can be decrypted now.
    pub fn add_secret(&mut self, slot: Slot, secret: &SecretBytes) {
        let mut next = Some((slot, SecretBytes::from(secret.expose())));
        while let Some((slot, secret)) = next {
            if self.parse_secret(slot, secret.expose()).is_none() {
                self.unrecognised += 1;
            }
            next = self.take_decrypted();
        }
    }

    /// Tries the key of every known share on every deferred share, and removes the first that it decrypts.
    fn take_decrypted(&mut self) -> Option<(Slot, SecretBytes)> {
        let known = self.shares.iter();
        let known = known.flat_map(|(shared, sub_keys)| assemble(*shared, sub_keys));
        let known: Vec<RootShare> = known.collect();
        let (at, slot, share) = known.iter().find_map(|key| {
            let mut deferred = self.deferred.iter().enumerate();
            deferred.find_map(|(at, (slot, deferred))| {
                let share = key.open_deferred(deferred, &name_of(*slot)).ok()?;
                Some((at, *slot, share.encode()))
            })
        })?;
        self.deferred.swap_remove(at);
        Some((slot, share))
    }

    fn parse_secret(&mut self, slot: Slot, secret: &[u8]) -> Option<()> {
        let mut d = Decoder::new(secret);
        (d.u8().ok()? == VERSION).then_some(())?;
        match d.u8().ok()? {
            WHOLE => {
                let key = key(&mut d)?;
                d.finish().ok()?;
                add(&mut self.whole, key);
            }
            form @ (SHARE | SHARE_WITH_DEFERRED) => {
                let holders = d.u8().ok()?;
                let threshold = d.u8().ok()?;
                let position = d.u8().ok()?;
                let sets = sets(holders, threshold)?;
                // The position comes from the evidence. One beyond the holders could overflow the shift.
                let holder = (position < holders).then(|| 1_u16 << position)?;
                let own = sets.into_iter().filter(|set| set & holder == 0);
                let own = own
                    .map(|set| Some((set, key(&mut d)?)))
                    .collect::<Option<Vec<_>>>()?;
                let mut deferred = Vec::new();
                if form == SHARE_WITH_DEFERRED {
                    let shares = d.list(holders.into(), |d| d.bytes().map(DeferredShare::from_bytes));
                    deferred = shares.ok()?;
                }
                d.finish().ok()?;
                self.deferred
                    .extend(deferred.into_iter().map(|share| (slot, share)));
                let shared = (slot.epoch, slot.attempt, holders, threshold);
                let sub_keys = self.shares.entry(shared).or_default();
                for (set, key) in own {
                    add(sub_keys.entry(set).or_default(), key);
                }
            }
            _ => return None,
        }
        Some(())
    }

    /// All roots that can be obtained. These are the roots of [`found`](Self::found), plus those that the
    /// public `commitments` identify among the sub-keys of all shares and `more`.
    pub(crate) fn found_with(
        &self,
        commitments: &BTreeMap<Commitment, Vec<Commitment>>,
        more: &[SecretKey],
    ) -> Vec<FoundRoot> {
        let in_shares = self
            .shares
            .values()
            .flat_map(|sub_keys| sub_keys.values().flatten());
        let known = in_shares.chain(more).map(|key| (sub_key_commitment(key), key));
        let known: BTreeMap<Commitment, &SecretKey> = known.collect();
        let mut found = self.found();
        for (root, parts) in commitments {
            let parts: Option<Vec<&SecretKey>> = parts.iter().map(|part| known.get(part).copied()).collect();
            let Some(parts) = parts.filter(|parts| !parts.is_empty()) else {
                continue;
            };
            let zero = SecretKey::from_bytes(&[0; SecretKey::BYTES]);
            let key = parts.into_iter().fold(zero, |sum, part| xor(&sum, part));
            let is_new = !found.iter().any(|other| other.key.matches(&key));
            if is_new && root_commitment(&key) == *root {
                found.push(FoundRoot { key, from: "shares" });
            }
        }
        found
    }

    /// The whole roots, and those reconstructed from shares of the same slot.
    pub fn found(&self) -> Vec<FoundRoot> {
        let whole = self.whole.iter().map(|key| FoundRoot {
            key: key.duplicate(),
            from: "vault",
        });
        let rebuilt = self
            .shares
            .iter()
            .flat_map(|(shared, sub_keys)| rebuild(*shared, sub_keys));
        let rebuilt = rebuilt.map(|key| FoundRoot { key, from: "shares" });
        whole.chain(rebuilt).collect()
    }

    /// Shared roots with at least one found share, as epoch and attempt.
    pub fn shared(&self) -> impl Iterator<Item = (u64, u32)> {
        self.shares
            .keys()
            .map(|(epoch, attempt, _, _)| (*epoch, *attempt))
    }
}

/// Every root that the sub-keys combine to. Empty if a sub-key is missing.
fn rebuild((_, _, holders, threshold): SharingId, sub_keys: &SubKeys) -> Vec<SecretKey> {
    let mut sums = vec![SecretKey::from_bytes(&[0; SecretKey::BYTES])];
    for set in sets(holders, threshold).unwrap_or_default() {
        let values = sub_keys.get(&set).map(Vec::as_slice).unwrap_or_default();
        let pairs = sums
            .iter()
            .flat_map(|sum| values.iter().map(move |value| xor(sum, value)));
        sums = pairs.take(COMBINATIONS_MAX).collect();
    }
    sums
}

/// Every holder's share that the sub-keys combine to, whether or not that holder's vault was found.
fn assemble((_, _, holders, threshold): SharingId, sub_keys: &SubKeys) -> Vec<RootShare> {
    let sets = sets(holders, threshold).unwrap_or_default();
    let mut shares = Vec::new();
    for position in 0..holders {
        let mut encodings = vec![vec![VERSION, SHARE, holders, threshold, position]];
        for set in sets.iter().filter(|set| **set & (1 << position) == 0) {
            let values = sub_keys.get(set).map(Vec::as_slice).unwrap_or_default();
            let longer = encodings.iter().flat_map(|head| {
                values
                    .iter()
                    .map(move |value| [&head[..], &value.expose()[..]].concat())
            });
            encodings = longer.take(COMBINATIONS_MAX).collect();
        }
        let encodings = encodings.into_iter().map(SecretBytes::new);
        shares.extend(encodings.filter_map(|bytes| RootShare::decode(&bytes).ok()));
    }
    shares
}

/// The name of a slot's root, to which its deferred shares are bound.
fn name_of(slot: Slot) -> Vec<u8> {
    [&slot.epoch.to_be_bytes()[..], &slot.attempt.to_be_bytes()].concat()
}

fn xor(one: &SecretKey, other: &SecretKey) -> SecretKey {
    let mut sum = *one.expose();
    for (byte, other) in sum.iter_mut().zip(other.expose()) {
        *byte ^= other;
    }
    SecretKey::from_bytes(&sum)
}

/// The sets of holders that lack a sub-key, in the order of the sub-keys.
fn sets(holders: u8, threshold: u8) -> Option<Vec<u16>> {
    let valid = (1..=HOLDERS_MAX).contains(&holders) && (1..=holders).contains(&threshold);
    let lack = u32::from(threshold).checked_sub(1)?;
    valid.then(|| {
        (0..1_u16 << holders)
            .filter(|set| set.count_ones() == lack)
            .collect()
    })
}

fn key(d: &mut Decoder<'_>) -> Option<SecretKey> {
    d.array().ok().map(|key| SecretKey::from_bytes(&key))
}

fn add(keys: &mut Vec<SecretKey>, key: SecretKey) {
    if !keys.iter().any(|known| known.matches(&key)) {
        keys.push(key);
    }
}

#[cfg(test)]
#[path = "roots_test.rs"]
mod tests;
