//! Backup sets in a directory and in S3.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod bucket;
mod checksums;
mod credentials;
mod full;
mod minio;
mod mock;
mod s3;
mod sets;
mod unchanged;
