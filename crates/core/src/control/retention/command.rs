//! Retention commands.

use eunoe_types::{ErasureId, Kid, NodeId, RetentionClass, RetentionPeriods, TimeMs, limits};

use super::row::is_class_name;
use crate::encoding::{Checked, List, fields};

/// Sets the next version of a class's rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutRetention<'a> {
    /// The tenant's key.
    pub tenant: Kid,
    /// The class name. A class that does not exist is created.
    pub name: &'a str,
    /// The retention periods.
    pub periods: RetentionPeriods,
    /// The expected current version, 0 if the class has no rule. `None` accepts any version.
    pub after: Option<u32>,
    /// Clock readings of nodes. The rule is dated at the latest time that a majority of the admitted nodes
    /// have reached.
    pub clocks: Vec<(NodeId, TimeMs)>,
}

fields! {
    PutRetention<'a> {
        tenant,
        name: Checked(|name: &&str| is_class_name(name)),
        periods,
        after,
        clocks: List(limits::HOLDERS_MAX),
    }
}

/// Reports the current time and a list of expired keys. Each key is checked individually; one that has not
/// expired, or is already being erased, is left unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expire {
    /// Clock readings of nodes. A time has passed when a majority of the admitted nodes have reached it.
    pub clocks: Vec<(NodeId, TimeMs)>,
    /// The keys.
    pub keys: Vec<KeyToExpire>,
}

fields! { Expire { clocks: List(limits::HOLDERS_MAX), keys: List(limits::EXPIRE_KEYS_MAX) } }

/// An expired key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyToExpire {
    /// The id of the erasure to start.
    pub id: ErasureId,
    /// The key of a bucket, or of a conversation.
    pub target: Kid,
    /// For a conversation: its retention class and closing time.
    pub closed: Option<(RetentionClass, TimeMs)>,
}

fields! { KeyToExpire { id, target, closed } }
