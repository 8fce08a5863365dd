//! Removes what is past its period under a key that something else keeps. A day key is shared by a whole retention
//! class, and a conversation's key by all its people. Such a key outlives its period, and the rest is redacted instead.

mod conversations;
pub(super) mod days;
mod records;
