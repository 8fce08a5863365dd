//! What an erasure covers, and who learns of it.

mod brake;
mod placeholders;
mod scope;
