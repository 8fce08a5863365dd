//! The tables of `eunoed.toml` that both `eunoe dev` and `eunoe setup` write.

use std::path::PathBuf;

use serde::Serialize;

#[derive(Serialize)]
pub(crate) struct Listen<'a> {
    pub(crate) client: &'a str,
    pub(crate) peer: &'a str,
    pub(crate) admin: &'a str,
}

#[derive(Serialize)]
pub(crate) struct Placement<'a> {
    pub(crate) policy: &'a str,
}

#[derive(Serialize)]
pub(crate) struct Tls {
    pub(crate) ca: PathBuf,
    pub(crate) cert: PathBuf,
    pub(crate) key: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) certificate_days_max: Option<u32>,
}

#[derive(Serialize)]
pub(crate) struct Member<'a> {
    pub(crate) node_id: u64,
    pub(crate) client: &'a str,
    pub(crate) peer: &'a str,
    pub(crate) spki_sha256: &'a str,
    pub(crate) site: &'a str,
}
