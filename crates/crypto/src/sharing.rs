//! Threshold sharing of the root: any `t` share holders can reconstruct it, and fewer learn nothing about it
//! (docs/design/erasure.md#keys).
//!
//! The scheme is replicated secret sharing. The root is the XOR of one *sub-key* for each set of `t − 1`
//! holders, and each sub-key goes to all holders outside its set. Any `t` holders have all sub-keys, while
//! `t − 1` holders lack exactly the one for their own set. It needs only XOR, whereas polynomial schemes have
//! repeatedly failed through biased coefficients. A commitment to each sub-key is public, so that a false
//! sub-key identifies its sender. This makes secrecy below `t` computational.

use std::fmt;

use eunoe_types::{DecodeError, Decoder, Encoder, limits};

use crate::commitment::sub_key_commitment;
use crate::root::{FORM_SHARE, FORM_SHARE_WITH_DEFERRED, VERSION};
use crate::secret::wiped_after;
use crate::{Commitment, DeferredShare, Entropy, KeyArena, KeyError, RootKey, SecretBytes, SecretKey};

/// The parameters of a sharing: the number of holders, and how many are needed to reconstruct the root.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sharing {
    holders: u8,
    threshold: u8,
}

/// Invalid sharing parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "cannot share a root with a threshold of {threshold} of {holders} holders: there must be 1 to 8 \
     holders, and the threshold must be a majority of them"
)]
pub struct SharingError {
    /// The number of holders.
    pub holders: usize,
    /// The threshold.
    pub threshold: usize,
}

/// Why a share was rejected. Contains no secret data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareError {
    /// The share has different sharing parameters or belongs to another holder.
    #[error("the share does not belong to this holder of this root")]
    Foreign,
    /// One of its sub-keys does not match its commitment.
    #[error("the share does not match its commitments")]
    False,
}

impl Sharing {
    /// A sharing that requires `threshold` of `holders`.
    ///
    /// # Errors
    ///
    /// Fails unless there are 1 to [`limits::ROOT_HOLDERS_MAX`] holders and the threshold is a majority of
    /// them. Two disjoint groups of holders must never both be able to reconstruct the root.
    pub fn new(holders: usize, threshold: usize) -> Result<Self, SharingError> {
        let error = SharingError { holders, threshold };
        if holders > limits::ROOT_HOLDERS_MAX || threshold > holders || 2 * threshold <= holders {
            return Err(error);
        }
        let to_u8 = |number: usize| u8::try_from(number).map_err(|_| error);
        Ok(Self {
            holders: to_u8(holders)?,
            threshold: to_u8(threshold)?,
        })
    }

    /// The number of holders.
    pub fn holders(self) -> usize {
        self.holders.into()
    }

    /// The number of holders needed to reconstruct the root.
    pub fn threshold(self) -> usize {
        self.threshold.into()
    }

    /// The number of sub-keys.
    pub fn sub_keys(self) -> usize {
        self.sets().count()
    }

    /// The sets of `t − 1` holders, as bit masks with one bit per holder, in ascending order.
    fn sets(self) -> impl Iterator<Item = u16> {
        let set_size = u32::from(self.threshold) - 1;
        (0..1u16 << self.holders).filter(move |set| set.count_ones() == set_size)
    }

    /// Generates a new root and its shares.
    pub fn deal(self, arena: &KeyArena, entropy: &mut dyn Entropy) -> Result<DealtRoot, KeyError> {
        // Reserve the full size, because a vector that reallocates leaves its old bytes behind.
        let mut sub_keys = Vec::with_capacity(self.sub_keys());
        let root = wiped_after(|| {
            for _ in 0..self.sub_keys() {
                sub_keys.push(SecretKey::generate(entropy)?);
            }
            RootKey::store(arena, &xor(sub_keys.iter()))
        })?;
        Ok(DealtRoot {
            sharing: self,
            root,
            sub_keys,
        })
    }
}

fn xor<'a>(keys: impl Iterator<Item = &'a SecretKey>) -> SecretKey {
    let mut sum = SecretKey::from_bytes(&[0; SecretKey::BYTES]);
    for key in keys {
        for (sum, byte) in sum.expose_mut().iter_mut().zip(key.expose()) {
            *sum ^= byte;
        }
    }
    sum
}

/// A root with all of its shares. It exists only in the memory of a node that generates or verifies it.
pub struct DealtRoot {
    sharing: Sharing,
    root: RootKey,
    sub_keys: Vec<SecretKey>,
}

impl DealtRoot {
    /// The sharing parameters.
    pub fn sharing(&self) -> Sharing {
        self.sharing
    }

    /// The root.
    pub fn root(&self) -> &RootKey {
        &self.root
    }

    /// The root, without its shares.
    pub fn into_root(self) -> RootKey {
        self.root
    }

    /// A public commitment to each sub-key.
    pub fn commitments(&self) -> Vec<Commitment> {
        self.sub_keys.iter().map(sub_key_commitment).collect()
    }

    /// The share of the holder at `position`, counted from 0, or `None` if there is no such holder.
    pub fn share(&self, position: usize) -> Option<RootShare> {
        let position = u8::try_from(position)
            .ok()
            .filter(|at| *at < self.sharing.holders)?;
        let own = self.sharing.sets().zip(&self.sub_keys);
        let own = own.filter(|(set, _)| !is_in(*set, position));
        let mut sub_keys = Vec::with_capacity(self.sub_keys.len());
        wiped_after(|| sub_keys.extend(own.map(|(_, key)| key.duplicate())));
        Some(RootShare {
            sharing: self.sharing,
            position,
            sub_keys,
            deferred: Vec::new(),
        })
    }
}

impl fmt::Debug for DealtRoot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DealtRoot({:?})", self.sharing)
    }
}

fn is_in(set: u16, position: u8) -> bool {
    set & (1 << position) != 0
}

/// One holder's share of a root, with the shares that it stores for absent holders.
pub struct RootShare {
    sharing: Sharing,
    position: u8,
    sub_keys: Vec<SecretKey>,
    deferred: Vec<DeferredShare>,
}

impl RootShare {
    /// The sharing parameters.
    pub fn sharing(&self) -> Sharing {
        self.sharing
    }

    /// The position of its holder, counted from 0.
    pub fn position(&self) -> usize {
        self.position.into()
    }

    /// The shares that it stores for absent holders.
    pub fn deferred(&self) -> &[DeferredShare] {
        &self.deferred
    }

    /// Returns the share with these shares of absent holders.
    pub fn with_deferred(self, deferred: Vec<DeferredShare>) -> Self {
        Self { deferred, ..self }
    }

    /// Encodes the share for storage in a vault or for sending to a peer: at most 1,125 bytes without
    /// deferred shares, and 2,806 for seven holders of which three are absent.
    pub fn encode(&self) -> SecretBytes {
        if self.deferred.is_empty() {
            return self.encode_own();
        }
        let mut deferred = Encoder::new();
        deferred.varint(self.deferred.len() as u64);
        for share in &self.deferred {
            deferred.bytes(share.as_bytes());
        }
        self.encode_as(FORM_SHARE_WITH_DEFERRED, deferred.as_slice())
    }

    /// Encodes the share without the deferred ones.
    pub(crate) fn encode_own(&self) -> SecretBytes {
        self.encode_as(FORM_SHARE, &[])
    }

    fn encode_as(&self, form: u8, rest: &[u8]) -> SecretBytes {
        let mut bytes = Vec::with_capacity(5 + SecretKey::BYTES * self.sub_keys.len() + rest.len());
        let Sharing { holders, threshold } = self.sharing;
        bytes.extend_from_slice(&[VERSION, form, holders, threshold, self.position]);
        self.sub_keys
            .iter()
            .for_each(|key| bytes.extend_from_slice(key.expose()));
        bytes.extend_from_slice(rest);
        SecretBytes::new(bytes)
    }

    /// Decodes the output of `encode`. The share is only validated when the root is reconstructed.
    pub fn decode(bytes: &SecretBytes) -> Result<Self, DecodeError> {
        wiped_after(|| Self::read(bytes))
    }

    fn read(bytes: &SecretBytes) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes.expose());
        let has_deferred = match (d.u8()?, d.u8()?) {
            (VERSION, FORM_SHARE) => false,
            (VERSION, FORM_SHARE_WITH_DEFERRED) => true,
            (VERSION, unknown) | (unknown, _) => return Err(DecodeError::UnknownTag(unknown)),
        };
        let sharing = Sharing::new(d.u8()?.into(), d.u8()?.into()).map_err(|_| DecodeError::Range)?;
        let position = d.u8()?;
        if position >= sharing.holders {
            return Err(DecodeError::Range);
        }
        let own = sharing.sets().filter(|set| !is_in(*set, position)).count();
        let mut sub_keys = Vec::with_capacity(own);
        for _ in 0..own {
            let key = d
                .fixed(SecretKey::BYTES)?
                .try_into()
                .map_err(|_| DecodeError::Truncated)?;
            sub_keys.push(SecretKey::from_bytes(key));
        }
        let mut deferred = Vec::new();
        if has_deferred {
            let absent_max = sharing.holders() - sharing.threshold();
            deferred = d.list(absent_max, |d| d.bytes().map(DeferredShare::from_bytes))?;
            // A share has only one encoding.
            if deferred.is_empty() {
                return Err(DecodeError::Range);
            }
        }
        d.finish()?;
        Ok(Self {
            sharing,
            position,
            sub_keys,
            deferred,
        })
    }
}

impl fmt::Debug for RootShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RootShare({} of {:?})", self.position, self.sharing)
    }
}

/// Reconstructs a root from shares.
pub struct Rebuilding {
    sharing: Sharing,
    commitments: Vec<Commitment>,
    sub_keys: Vec<Option<SecretKey>>,
}

impl Rebuilding {
    /// Starts with no shares. Returns `None` if the number of `commitments` does not match `sharing`.
    pub fn new(sharing: Sharing, commitments: Vec<Commitment>) -> Option<Self> {
        let count = sharing.sub_keys();
        (commitments.len() == count).then(|| Self {
            sharing,
            commitments,
            sub_keys: (0..count).map(|_| None).collect(),
        })
    }

    /// Adds the share of the holder at `position`. An invalid share leaves the state unchanged.
    pub fn add(&mut self, position: usize, share: RootShare) -> Result<(), ShareError> {
        wiped_after(|| self.verify_and_add(position, &share))
    }

    fn verify_and_add(&mut self, position: usize, share: &RootShare) -> Result<(), ShareError> {
        if share.sharing != self.sharing || share.position() != position {
            return Err(ShareError::Foreign);
        }
        let own = |(_, (set, _)): &(usize, (u16, &Commitment))| !is_in(*set, share.position);
        let expected = self.sharing.sets().zip(&self.commitments).enumerate().filter(own);
        let expected: Vec<(usize, Commitment)> = expected
            .map(|(index, (_, commitment))| (index, *commitment))
            .collect();
        let mut given = expected.iter().zip(&share.sub_keys);
        if !given.all(|((_, commitment), key)| sub_key_commitment(key) == *commitment) {
            return Err(ShareError::False);
        }
        // Copy the keys and let the originals be wiped in place. Moving a key out of a vector would leave its
        // bytes there.
        for ((index, _), key) in expected.into_iter().zip(&share.sub_keys) {
            self.sub_keys[index] = Some(key.duplicate());
        }
        Ok(())
    }

    /// Returns the root once enough shares were added. The caller must compare its commitment with the
    /// epoch's.
    pub fn root(&self, arena: &KeyArena) -> Result<Option<RootKey>, KeyError> {
        if !self.is_complete() {
            return Ok(None);
        }
        wiped_after(|| RootKey::store(arena, &xor(self.sub_keys.iter().flatten()))).map(Some)
    }

    /// Whether enough shares were added.
    pub fn is_complete(&self) -> bool {
        self.sub_keys.iter().all(Option::is_some)
    }

    /// Like [`root`](Self::root), with all of its shares.
    pub fn dealt(&self, arena: &KeyArena) -> Result<Option<DealtRoot>, KeyError> {
        Ok(self.root(arena)?.map(|root| {
            let mut sub_keys = Vec::with_capacity(self.sub_keys.len());
            wiped_after(|| sub_keys.extend(self.sub_keys.iter().flatten().map(SecretKey::duplicate)));
            DealtRoot {
                sharing: self.sharing,
                root,
                sub_keys,
            }
        }))
    }
}

impl fmt::Debug for Rebuilding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rebuilding({:?})", self.sharing)
    }
}

/// Decodes a share and encodes it again.
#[cfg(feature = "fuzzing")]
pub(crate) fn recode(
    bytes: &eunoe_types::fuzzing::Bytes,
) -> Result<eunoe_types::fuzzing::Bytes, DecodeError> {
    let share = RootShare::decode(&SecretBytes::new(bytes.to_vec()))?;
    Ok(share.encode().expose().to_vec().into())
}
