//! Conversations and messages, behind the policy gate.
//!
//! A call of [`messaging`] finds its encrypted rows in [`storage`], passes the [`gate`], decrypts with the
//! [`cipher`], and is counted in the access [`ledger`]. The services of `eunoe-rights` use the same parts.

pub mod attribute_ids;
pub mod call;
pub mod cipher;
pub mod gate;
pub mod inventory;
pub mod ledger;
pub mod messaging;
pub mod moving;
pub mod page_token;
pub mod records;
pub mod retention_rules;
pub mod services;
pub mod storage;
pub mod usage;
pub mod wire;
