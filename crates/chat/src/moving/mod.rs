//! Turns conversations into the items of a tenant's move, and back (docs/design/moves.md).
//!
//! A value travels with the ids of the keys that it needs, and the target encrypts it under its own keys with those ids.
//! Whatever ends or keeps it in the source therefore does so in the target, and no rule is evaluated again.

pub mod arrival;
pub mod departure;
pub mod intake;
mod parts;
