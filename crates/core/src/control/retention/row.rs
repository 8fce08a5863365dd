//! Rows of retention: a tenant's rules, and the buckets that there are.

use eunoe_types::{
    Bucket, DecodeError, Decoder, Encoder, Fault, Kid, RetentionClass, RetentionPeriods, TimeMs, limits,
};

use crate::control::query::cluster_version;
use crate::{FORMAT, StateView, VERSION_3, known_format, table};

/// The name of the class of conversations that name none.
pub const DEFAULT_CLASS: &str = "default";

/// The rule of a retention class, as one version of it says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionRow {
    /// The tenant's own word for the class.
    pub name: String,
    /// How long the class keeps what is in it.
    pub periods: RetentionPeriods,
    /// How long it did until this version came. Of the two the longer one holds for a day more: what expires is gone for
    /// good, and a slip of the hand must be mended before that.
    pub former: RetentionPeriods,
    /// When this version came, by the clocks of more than half of the nodes.
    pub time: TimeMs,
    /// Which leaf of the transparency log says so.
    pub leaf: u64,
}

impl RetentionRow {
    /// What holds in a class without a rule.
    pub fn of_no_rule(view: &dyn StateView) -> Result<Self, Fault> {
        let mut periods = RetentionPeriods::DEFAULT;
        if cluster_version(view)? < Some(VERSION_3) {
            // Until then closed conversations stayed for good, and all replicas must end the same ones.
            periods.closed_days = None;
        }
        Ok(Self {
            name: DEFAULT_CLASS.to_owned(),
            periods,
            former: periods,
            time: TimeMs(0),
            leaf: 0,
        })
    }

    /// From when on it holds alone.
    pub fn in_force_from(&self) -> TimeMs {
        match self.periods.longest(self.former) == self.periods {
            true => self.time,
            false => self.time.after_days(1),
        }
    }

    /// How long things are kept by what is known at `now`.
    pub fn periods_at(&self, now: TimeMs) -> RetentionPeriods {
        match now < self.in_force_from() {
            true => self.periods.longest(self.former),
            false => self.periods,
        }
    }

    /// What the versions of a class's rule begin with.
    pub(in super::super) fn prefix(tenant: &Kid, class: RetentionClass) -> Vec<u8> {
        table::key(table::RETENTION, &[tenant.as_bytes(), &[class.0]])
    }

    pub(in super::super) fn key(tenant: &Kid, class: RetentionClass, version: u32) -> Vec<u8> {
        [&Self::prefix(tenant, class), &version.to_be_bytes()[..]].concat()
    }

    /// The version in a key of that table.
    pub(in super::super) fn version_of(key: &[u8]) -> Result<u32, DecodeError> {
        let version = key.last_chunk::<4>().ok_or(DecodeError::Truncated)?;
        Ok(u32::from_be_bytes(*version))
    }

    pub(in super::super) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(48);
        e.u8(FORMAT).text(&self.name);
        self.periods.encode(&mut e);
        self.former.encode(&mut e);
        e.varint(self.time.0).varint(self.leaf);
        e.finish()
    }

    pub(in super::super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            name: class_name(&mut d)?.to_owned(),
            periods: RetentionPeriods::decode(&mut d)?,
            former: RetentionPeriods::decode(&mut d)?,
            time: TimeMs(d.varint()?),
            leaf: d.varint()?,
        };
        d.finish()?;
        Ok(row)
    }
}

/// The name of a class, as commands and rows have it.
pub(crate) fn class_name<'a>(d: &mut Decoder<'a>) -> Result<&'a str, DecodeError> {
    match d.text()? {
        name if (1..=limits::RETENTION_CLASS_BYTES_MAX).contains(&name.len()) => Ok(name),
        _ => Err(DecodeError::Range),
    }
}

/// A tenant's buckets, by class and day. One of a day whose key was erased may have been followed by another.
pub(crate) fn bucket_key(tenant: &Kid, bucket: Bucket, kid: &Kid) -> Vec<u8> {
    [&bucket_prefix(tenant, bucket), &kid.as_bytes()[..]].concat()
}

/// What the keys of one day begin with.
pub(crate) fn bucket_prefix(tenant: &Kid, bucket: Bucket) -> Vec<u8> {
    table::key(table::BUCKET, &[tenant.as_bytes(), &bucket.name()])
}

/// The newest time that is known to have passed.
pub(crate) fn passed_key() -> Vec<u8> {
    table::key(table::PASSED, &[])
}

pub(crate) fn passed_of(value: &[u8]) -> Result<TimeMs, DecodeError> {
    let time = value.try_into().map_err(|_| DecodeError::Truncated)?;
    Ok(TimeMs(u64::from_be_bytes(time)))
}
