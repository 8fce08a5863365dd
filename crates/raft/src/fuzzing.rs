//! Entry points for the fuzzers. Built only with the feature `fuzzing`.

use eunoe_types::fuzzing::{Form, Reader};

/// Round trips for entries, log ids, votes, memberships and messages.
pub const FORMS: &[Form] = crate::codec::recode::FORMS;

/// The decoder of a state engine's applied position.
pub const READERS: &[Reader] = &[("applied position", |bytes| crate::applied_position(bytes).is_ok())];
