//! Attachments: uploads, downloads and the messages that carry them.

pub(crate) mod download;
pub mod send;
pub(crate) mod upload;
