//! The plaintext of key-tree rows: key records, and index entries that point to them.

use eunoe_types::{DecodeError, Decoder, Encoder, Kid, TimeMs};

use crate::{Inherited, KeyKind, Locator, SecretBytes, SecretKey};

const VERSION: u8 = 1;
/// Maximum number of generations in one record. Enough for one a day for a decade.
const GENERATIONS_MAX: usize = 4096;

/// One generation of a record's key. New content uses the newest, and old content keeps the one it was sealed
/// under.
#[derive(Debug)]
pub struct KeyGeneration {
    /// The generation number. Later generations have higher numbers.
    pub generation: u32,
    /// The key.
    pub key: SecretKey,
    /// When it was created, by the creating node's clock.
    pub created: TimeMs,
}

/// A row of the KEY tree.
#[derive(Debug)]
pub struct KeyRecord {
    /// The kind of data that destroying this key erases.
    pub kind: KeyKind,
    /// Its id.
    pub kid: Kid,
    /// The epoch that it was created in.
    pub created_epoch: u64,
    /// All generations, oldest first. Never empty.
    pub generations: Vec<KeyGeneration>,
    /// Reserved for legal holds. Always 0.
    pub flags: u8,
    /// The index row that points to this record, so that an erasure finds both.
    pub locator: Option<Locator>,
    /// The blind of its public commitment. A subject's blind is in its index row instead.
    pub blind: Option<SecretKey>,
    /// Set if its tenant has moved here, from cluster version 18 on.
    pub inherited: Option<Inherited>,
}

impl KeyRecord {
    /// The first generation, which is kept as long as the record exists. Lookup and locator keys are derived
    /// from it.
    pub fn first(&self) -> Option<&KeyGeneration> {
        self.generations.first()
    }

    /// The generation that new content is sealed under.
    pub fn newest(&self) -> Option<&KeyGeneration> {
        self.generations.last()
    }

    /// The key of one generation.
    pub fn generation(&self, number: u32) -> Option<&SecretKey> {
        self.generations
            .iter()
            .find(|generation| generation.generation == number)
            .map(|found| &found.key)
    }

    /// Encodes the record for sealing.
    pub fn encode(&self) -> SecretBytes {
        // Reserve the full size, because a vector that reallocates leaves secrets behind.
        let mut e = Encoder::with_capacity(136 + Inherited::BYTES_MAX + self.generations.len() * 64);
        e.u8(VERSION)
            .u8(self.kind.tag())
            .fixed(&self.kid.0)
            .varint(self.created_epoch)
            .u8(self.flags);
        e.varint(self.generations.len() as u64);
        for generation in &self.generations {
            e.varint(u64::from(generation.generation))
                .fixed(generation.key.expose());
            e.varint(generation.created.0);
        }
        encode_blind(&mut e, self.blind.as_ref());
        match &self.locator {
            None => e.u8(0),
            Some(locator) => e.u8(1).fixed(&locator.0),
        };
        if let Some(inherited) = &self.inherited {
            inherited.encode(&mut e);
        }
        SecretBytes::new(e.finish())
    }

    /// Decodes the output of `encode`.
    pub fn decode(bytes: &SecretBytes) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes.expose());
        decode_version(&mut d)?;
        let kind = KeyKind::from_tag(d.u8()?)?;
        let kid = Kid(d.array()?);
        let created_epoch = d.varint()?;
        let flags = d.u8()?;
        let generations = decode_generations(&mut d)?;
        let blind = decode_blind(&mut d)?;
        let locator = match d.u8()? {
            0 => None,
            1 => Some(Locator(d.array()?)),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        let inherited = (!d.is_empty()).then(|| Inherited::decode(&mut d)).transpose()?;
        d.finish()?;
        Ok(Self {
            kind,
            kid,
            created_epoch,
            generations,
            flags,
            blind,
            locator,
            inherited,
        })
    }
}

fn decode_generations(d: &mut Decoder<'_>) -> Result<Vec<KeyGeneration>, DecodeError> {
    let count = d.count(GENERATIONS_MAX)?;
    let mut generations: Vec<KeyGeneration> = Vec::new();
    for _ in 0..count {
        let generation = d.varint_u32()?;
        if generations
            .last()
            .is_some_and(|last| last.generation >= generation)
        {
            return Err(DecodeError::Range);
        }
        let key = decode_key(d)?;
        generations.push(KeyGeneration {
            generation,
            key,
            created: TimeMs(d.varint()?),
        });
    }
    if generations.is_empty() {
        Err(DecodeError::Range)
    } else {
        Ok(generations)
    }
}

/// A row of the IDX tree.
#[derive(Debug)]
pub struct IndexRecord {
    /// The key that it points to.
    pub kid: Kid,
    /// The blind of a subject's public commitment.
    pub blind: Option<SecretKey>,
    /// Its own name, so that a re-key can store it again under a new page key.
    pub locator: Locator,
    /// Extra data for its kind (a conversation's data group, a subject's settings).
    pub payload: SecretBytes,
}

impl IndexRecord {
    /// Encodes the record for sealing.
    pub fn encode(&self) -> SecretBytes {
        let mut e = Encoder::with_capacity(128 + self.payload.len());
        e.u8(VERSION).fixed(&self.kid.0).fixed(&self.locator.0);
        encode_blind(&mut e, self.blind.as_ref());
        e.bytes(self.payload.expose());
        SecretBytes::new(e.finish())
    }

    /// Decodes the output of `encode`.
    pub fn decode(bytes: &SecretBytes) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes.expose());
        decode_version(&mut d)?;
        let kid = Kid(d.array()?);
        let locator = Locator(d.array()?);
        let blind = decode_blind(&mut d)?;
        let payload = SecretBytes::from(d.bytes()?);
        d.finish()?;
        Ok(Self {
            kid,
            blind,
            locator,
            payload,
        })
    }
}

fn decode_version(d: &mut Decoder<'_>) -> Result<(), DecodeError> {
    match d.u8()? {
        VERSION => Ok(()),
        unknown => Err(DecodeError::UnknownTag(unknown)),
    }
}

fn encode_blind(e: &mut Encoder, blind: Option<&SecretKey>) {
    match blind {
        Some(blind) => e.u8(1).fixed(blind.expose()),
        None => e.u8(0),
    };
}

fn decode_blind(d: &mut Decoder<'_>) -> Result<Option<SecretKey>, DecodeError> {
    match d.u8()? {
        0 => Ok(None),
        1 => decode_key(d).map(Some),
        unknown => Err(DecodeError::UnknownTag(unknown)),
    }
}

pub(crate) fn decode_key(d: &mut Decoder<'_>) -> Result<SecretKey, DecodeError> {
    let bytes: &[u8; SecretKey::BYTES] = d
        .fixed(SecretKey::BYTES)?
        .try_into()
        .map_err(|_| DecodeError::Truncated)?;
    Ok(SecretKey::from_bytes(bytes))
}
