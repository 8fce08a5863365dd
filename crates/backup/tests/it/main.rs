//! Backup sets in a directory and in S3.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod s3;
mod sets;
