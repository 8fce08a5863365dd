//! A command from the runner.

use std::path::PathBuf;
use std::time::Duration;

use eunoe_client::{Context, Pem, Token};
use serde::Deserialize;

/// The fields of all operations. Each operation reads only its own.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Command {
    pub(crate) id: u64,
    pub(crate) op: String,
    pub(crate) client: String,
    endpoints: Vec<String>,
    server_name: String,
    tenant: String,
    ca: PathBuf,
    cert: PathBuf,
    key: PathBuf,
    token: Option<String>,
    call_timeout_ms: u64,
    pub(crate) external_ref: String,
    pub(crate) visitor: String,
    pub(crate) conversation_id: String,
    pub(crate) author: String,
    pub(crate) kind: String,
    pub(crate) text: String,
    pub(crate) private: bool,
    pub(crate) request_id: String,
    pub(crate) attachment_id: String,
    pub(crate) page_size: i32,
    pub(crate) backward: bool,
    pub(crate) after_seq: u64,
    pub(crate) position: Option<String>,
    pub(crate) path: PathBuf,
    pub(crate) query: String,
    pub(crate) subject: String,
    pub(crate) erasure_id: String,
    pub(crate) ticket: String,
}

impl Command {
    /// Returns the settings of a `connect` command.
    pub(crate) fn context(&self) -> Context {
        let pem = |path: &PathBuf| Pem::Path(path.clone());
        let endpoints = self.endpoints.clone();
        let ca = pem(&self.ca);
        let tenant = self.tenant.clone();
        let mut context = match &self.token {
            Some(token) => Context::with_token(endpoints, ca, Token::Text(token.clone()), tenant),
            None => Context::new(endpoints, ca, pem(&self.cert), pem(&self.key), tenant),
        };
        context.server_name.clone_from(&self.server_name);
        context.timeouts.call = Duration::from_millis(self.call_timeout_ms);
        context
    }
}
