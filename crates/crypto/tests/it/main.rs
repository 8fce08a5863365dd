//! Envelopes, key trees, secret sharing and their stored formats.

mod common;
mod envelope;
mod pages;
mod records;
mod secrecy;
mod sharing;
mod specification;
mod stored_forms;
