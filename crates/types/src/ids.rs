//! Identifiers. Random 16-byte ids are opaque; ids that can be linked to a person are never printed.

use std::fmt;
use std::sync::Arc;

/// A node of the cluster. Never reused: a replaced machine gets a new id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

/// A Raft group: 0 is the control group, 1 and up are data groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The control group, which stores keys and rules but never messages.
    pub const CONTROL: GroupId = GroupId(0);

    /// Whether this is the control group.
    pub fn is_control(self) -> bool {
        self == Self::CONTROL
    }
}

/// Position of a message in its conversation, from 1, without gaps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Seq(pub u64);

/// The incarnation of the data. Each restore from backup starts a new one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Incarnation(pub u32);

impl Incarnation {
    /// The most recoveries of data groups in a realm.
    pub const RECOVERIES_MAX: u32 = 4_095;

    /// Identifies the data of this incarnation after a recovery, which reuses sequence numbers as a restore does.
    pub fn after_recovery(self, number: u32) -> Self {
        Self(self.0 | number << 20)
    }
}

/// One of the 256 virtual shards that map to data groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct VirtualShard(pub u8);

impl VirtualShard {
    /// The data group that holds this shard in a realm that was created with `data_groups`, until that group splits.
    pub fn group(self, data_groups: u32) -> GroupId {
        GroupId(1 + u32::from(self.0) * data_groups.max(1) / 256)
    }
}

macro_rules! id16 {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub [u8; 16]);

        impl $name {
            /// The id as bytes.
            pub fn as_bytes(&self) -> &[u8; 16] {
                &self.0
            }
        }

        impl TryFrom<&[u8]> for $name {
            type Error = std::array::TryFromSliceError;
            fn try_from(bytes: &[u8]) -> Result<Self, Self::Error> {
                Ok(Self(bytes.try_into()?))
            }
        }
    };
}

const HEX: &[u8; 16] = b"0123456789abcdef";

macro_rules! printed_as_hex {
    ($name:ident) => {
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                // Every returned message contains two ids, so a formatter call per byte would be measurably
                // slow.
                let mut digits = [0; 32];
                for (pair, byte) in digits.as_chunks_mut().0.iter_mut().zip(self.0) {
                    *pair = [HEX[usize::from(byte >> 4)], HEX[usize::from(byte & 15)]];
                }
                f.write_str(std::str::from_utf8(&digits).map_err(|_| fmt::Error)?)
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{self}")
            }
        }
    };
}

macro_rules! never_printed {
    ($name:ident) => {
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(concat!(stringify!($name), "(…)"))
            }
        }
    };
}

id16!(
    /// The logical identity of the data. It survives restores and is part of every AAD.
    Realm
);
id16!(
    /// The id of a key record. It is random, and cannot be linked to a person after erasure.
    Kid
);
id16!(
    /// A conversation. Its first byte is its virtual shard, and the whole id is also the kid of its CONV key.
    ConversationId
);
id16!(
    /// A message: a MAC of the request id under the conversation's lookup key, or random without one.
    MessageId
);
id16!(
    /// An attachment: a MAC of the request id under the conversation's lookup key, or random without one.
    AttachmentId
);
id16!(
    /// One run of a node's process.
    BootId
);
id16!(
    /// An erasure request: a MAC of the request id, or random without one. The MAC uses the tenant's lookup
    /// key or, when subjects request their own erasure, a key that is erased with the subject.
    ErasureId
);

id16!(
    /// A legal hold: a MAC of the request id under the tenant's lookup key, or random without one.
    HoldId
);

id16!(
    /// A case: a MAC of the request id under the tenant's lookup key, or random without one.
    CaseId
);

printed_as_hex!(CaseId);
printed_as_hex!(HoldId);
printed_as_hex!(AttachmentId);
printed_as_hex!(ErasureId);
printed_as_hex!(Realm);
printed_as_hex!(ConversationId);
printed_as_hex!(MessageId);
printed_as_hex!(BootId);
never_printed!(Kid);

impl Kid {
    /// The virtual shard of the data whose principal is this key's owner.
    pub fn shard(&self) -> VirtualShard {
        VirtualShard(self.0[0])
    }
}

impl ConversationId {
    /// The virtual shard that holds the conversation.
    pub fn shard(&self) -> VirtualShard {
        VirtualShard(self.0[0])
    }

    /// The kid of the conversation's own key (kind CONV).
    pub fn kid(&self) -> Kid {
        Kid(self.0)
    }
}

/// A MAC of an erasure's requester, under a key that is erased with the erasure's target.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct RequesterMac(pub [u8; 8]);
never_printed!(RequesterMac);

/// The controller on whose behalf messages are kept: 1 to 64 of `a-z`, `0-9`, `-`, starting with a letter or
/// digit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TenantId(Arc<str>);

/// The error for an invalid tenant name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a tenant is 1 to 64 characters of a-z, 0-9 and '-', starting with a letter or digit")]
pub struct TenantIdError;

impl TenantId {
    /// Validates a tenant name.
    pub fn new(name: &str) -> Result<Self, TenantIdError> {
        let allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-';
        let well_formed = (1..=crate::limits::TENANT_BYTES_MAX).contains(&name.len())
            && name.bytes().all(allowed)
            && !name.starts_with('-');
        if well_formed {
            Ok(Self(name.into()))
        } else {
            Err(TenantIdError)
        }
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TenantId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_shard_has_a_group_and_every_group_has_shards() {
        for groups in [1u32, 3, 4, 16, 256] {
            let mut seen = std::collections::BTreeSet::new();
            for shard in 0..=255u8 {
                let group = VirtualShard(shard).group(groups);
                assert!((1..=groups).contains(&group.0));
                seen.insert(group);
            }
            assert_eq!(seen.len(), groups as usize);
        }
    }

    #[test]
    fn tenant_names_are_checked() {
        assert!(TenantId::new("acme-7").is_ok());
        for bad in ["", "Acme", "-a", "a_b", "ä", &"x".repeat(65)] {
            assert_eq!(TenantId::new(bad), Err(TenantIdError), "{bad}");
        }
    }

    #[test]
    fn a_kid_is_never_printed() {
        assert_eq!(format!("{:?}", Kid([7; 16])), "Kid(…)");
    }
}
