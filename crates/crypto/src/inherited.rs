//! What a key keeps when its tenant moves to another cluster (docs/adr/0073-tenant-moves.md). Its own secret is drawn
//! anew. The keys of its keyed hashes stay, because neither cluster has the values from which it could hash them again.

use eunoe_types::{DecodeError, Decoder, Encoder, Kid, TenantId, limits};

use crate::SecretKey;
use crate::record::decode_key;

/// The hash keys of a tenant or a conversation from its first cluster. They decrypt nothing.
#[derive(Debug)]
pub struct Inherited {
    /// Its lookup key.
    pub lookup: SecretKey,
    /// Only a tenant has these.
    pub names: Option<InheritedNames>,
}

/// What a tenant needs to hash references and key ids as its first cluster did.
#[derive(Debug)]
pub struct InheritedNames {
    /// Its locator key.
    pub locator: SecretKey,
    /// Its name there.
    pub tenant: TenantId,
    /// Turns the id of one of its keys into the id there.
    pub mask: KidMask,
}

/// Renames all keys of a tenant by XOR. A cluster never reuses an id, so one that has had the tenant needs new ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KidMask(pub [u8; 16]);

impl KidMask {
    /// Returns the mask that turns each of two ids into the other.
    pub fn between(one: Kid, other: Kid) -> Self {
        Self(Self(one.0).apply(other.0))
    }

    /// Renames an id. Doing so again restores it.
    pub fn apply(self, id: [u8; 16]) -> [u8; 16] {
        std::array::from_fn(|at| id[at] ^ self.0[at])
    }
}

impl Inherited {
    /// The most that [`Self::encode`] appends.
    pub(crate) const BYTES_MAX: usize =
        2 * SecretKey::BYTES + size_of::<KidMask>() + 2 + limits::TENANT_BYTES_MAX;

    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.fixed(self.lookup.expose());
        if let Some(names) = &self.names {
            e.fixed(names.locator.expose())
                .fixed(&names.mask.0)
                .text(names.tenant.as_str());
        }
    }

    /// Decodes the rest of a key record.
    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let lookup = decode_key(d)?;
        if d.is_empty() {
            return Ok(Self { lookup, names: None });
        }
        let names = InheritedNames {
            locator: decode_key(d)?,
            mask: KidMask(d.array()?),
            tenant: TenantId::new(d.text()?).map_err(|_| DecodeError::Range)?,
        };
        Ok(Self {
            lookup,
            names: Some(names),
        })
    }
}
