//! The tables of `eunoed.toml` that both `eunoe dev` and `eunoe setup` write.
#![allow(
    missing_docs,
    reason = "docs/reference/configuration.md describes these tables and keys"
)]

use std::path::PathBuf;

use serde::Serialize;

#[derive(Serialize)]
pub struct Listen<'a> {
    pub client: &'a str,
    pub peer: &'a str,
    pub admin: &'a str,
}

#[derive(Serialize)]
pub struct Placement<'a> {
    pub policy: &'a str,
}

#[derive(Serialize)]
pub struct Tls {
    pub ca: PathBuf,
    pub cert: PathBuf,
    pub key: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate_days_max: Option<u32>,
}

#[derive(Serialize)]
pub struct Member<'a> {
    pub node_id: u64,
    pub client: &'a str,
    pub peer: &'a str,
    pub spki_sha256: &'a str,
    pub site: &'a str,
}
