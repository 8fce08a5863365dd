//! The live chat on Eunoe and on PostgreSQL.

mod comparison;
mod eunoe;
mod postgres;
mod tls;

pub(crate) use comparison::{Comparison, cell, run};
pub(crate) use eunoe::{LiveChat, SETTINGS};
