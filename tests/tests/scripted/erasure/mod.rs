//! What an erasure covers, and who learns of it.

mod brake;
mod placeholders;
mod reused_names;
mod scope;
