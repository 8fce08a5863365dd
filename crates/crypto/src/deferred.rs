//! Deferred shares: shares that are encrypted to holders that are away while a root is generated
//! (docs/design/erasure.md#absent-holders).
//!
//! Each share defines an X25519 key pair, its *share key*. The private key needs no storage of its own, and
//! is destroyed with the share.

use std::fmt;

use aws_lc_rs::agreement::{PrivateKey, UnparsedPublicKey, X25519, agree};

use crate::hash::derive;
use crate::secret::wiped_after;
use crate::{Entropy, EntropyError, OpenError, RootShare, SealError, SealingKey};

const PUBLIC_BYTES: usize = 32;

/// A holder's share, encrypted to the key of an earlier share of that holder.
#[derive(Clone, PartialEq, Eq)]
pub struct DeferredShare(Vec<u8>);

impl DeferredShare {
    /// Wraps the output of [`as_bytes`](Self::as_bytes). The content is validated when it is opened.
    pub fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }

    /// The holder's position, the sender's public key, and the encrypted share.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The position of the holder that it is for.
    pub fn position(&self) -> Option<usize> {
        self.0.first().copied().map(usize::from)
    }
}

impl fmt::Debug for DeferredShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DeferredShare(…)")
    }
}

impl RootShare {
    /// The public half of the share key.
    pub fn public_key(&self) -> Result<[u8; PUBLIC_BYTES], SealError> {
        Ok(self.share_key().ok_or(SealError::Cipher)?.public)
    }

    /// Encrypts the share to a share key. `root` names the root that the share belongs to.
    ///
    /// The result depends only on the arguments, so a node that has reconstructed the root can check it.
    pub fn defer(&self, to: &[u8; PUBLIC_BYTES], root: &[u8]) -> Result<DeferredShare, SealError> {
        let share = self.encode_own();
        let sender = KeyPair::derive("eunoe v1 deferred share sender", &[to, share.expose(), root]);
        let sender = sender.ok_or(SealError::Cipher)?;
        let key = sender.agree(to, &sender.public, to);
        let sealed = key.ok_or(SealError::Cipher)?;
        let sealed = sealed.seal(root, share.expose(), &mut ZeroNonce)?;
        let position = u8::try_from(self.position()).map_err(|_| SealError::Cipher)?;
        Ok(DeferredShare([&[position][..], &sender.public, &sealed].concat()))
    }

    /// Decrypts a share of `root` that was encrypted to this share's key.
    pub fn open_deferred(&self, deferred: &DeferredShare, root: &[u8]) -> Result<Self, OpenError> {
        let rest = deferred.0.get(1..).unwrap_or_default();
        let (sender, sealed) = rest.split_first_chunk().ok_or(OpenError::Truncated)?;
        let own = self.share_key().ok_or(OpenError::WrongKey)?;
        let key = own.agree(sender, sender, &own.public);
        let share = key.ok_or(OpenError::WrongKey)?.open(root, sealed)?;
        let share = Self::decode(&share).ok();
        let share = share.filter(|share| Some(share.position()) == deferred.position());
        share.ok_or(OpenError::Forged)
    }

    fn share_key(&self) -> Option<KeyPair> {
        KeyPair::derive("eunoe v1 share key", &[self.encode_own().expose()])
    }
}

struct KeyPair {
    private: PrivateKey,
    public: [u8; PUBLIC_BYTES],
}

impl KeyPair {
    fn derive(context: &'static str, parts: &[&[u8]]) -> Option<Self> {
        wiped_after(|| {
            let private = PrivateKey::from_private_key(&X25519, derive(context, parts).expose()).ok()?;
            let public = private.compute_public_key().ok()?.as_ref().try_into().ok()?;
            Some(Self { private, public })
        })
    }

    /// Derives the key that only this pair and `other` can compute. It is bound to both public keys.
    fn agree(
        &self,
        other: &[u8; PUBLIC_BYTES],
        from: &[u8; PUBLIC_BYTES],
        to: &[u8; PUBLIC_BYTES],
    ) -> Option<SealingKey> {
        let key = |shared: &[u8]| Ok(derive("eunoe v1 deferred share", &[shared, from, to]));
        let key = wiped_after(|| agree(&self.private, UnparsedPublicKey::new(&X25519, other), (), key));
        key.ok().map(SealingKey::new)
    }
}

/// A constant nonce. That is safe because the key is derived from the content, so it encrypts nothing else.
struct ZeroNonce;

impl Entropy for ZeroNonce {
    fn fill(&mut self, out: &mut [u8]) -> Result<(), EntropyError> {
        out.fill(0);
        Ok(())
    }
}
