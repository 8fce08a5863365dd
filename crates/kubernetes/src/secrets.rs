//! Secrets with a certificate and its key, in the layout that cert-manager uses.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_cli_common::certificates::public_key_in;
use eunoe_cli_common::failure::Failure;
use eunoe_types::text_file;
use rcgen::SubjectPublicKeyInfo;
use serde_json::{Map, Value, json};

use super::api::{Api, SECRETS};
use super::release::Release;

pub(super) const CA: &str = "ca.crt";
pub(super) const CERT: &str = "tls.crt";
pub(super) const KEY: &str = "tls.key";

/// A Secret as it was read. It has no `Debug`, because it contains a key.
pub(super) struct Secret {
    name: String,
    object: Value,
}

/// The PEM files of a node or client.
pub(super) struct Identity {
    pub(super) ca: String,
    pub(super) cert: String,
    pub(super) key: String,
}

impl Secret {
    pub(super) fn read(api: &Api, name: &str) -> Result<Option<Self>, Failure> {
        let name = name.to_owned();
        Ok(api.get(SECRETS, &name)?.map(|object| Self { name, object }))
    }

    pub(super) fn require(api: &Api, name: &str) -> Result<Self, Failure> {
        Self::read(api, name)?.ok_or_else(|| Failure::local(format!("the Secret {name} does not exist")))
    }

    pub(super) fn create(
        api: &Api,
        release: &Release,
        name: &str,
        files: &[(&str, &str)],
    ) -> Result<Self, Failure> {
        let object = json!({"metadata": release.metadata(name), "data": encode(files)});
        Ok(Self {
            name: name.to_owned(),
            object: api.create(SECRETS, &object)?,
        })
    }

    /// Replaces some files together. It fails if the Secret changed after it was read, because a certificate
    /// could otherwise end up with another key.
    pub(super) fn update(&mut self, api: &Api, files: &[(&str, &str)]) -> Result<(), Failure> {
        let version = &self.object["metadata"]["resourceVersion"];
        let changes = json!({"metadata": {"resourceVersion": version}, "data": encode(files)});
        self.object = api.patch(SECRETS, &self.name, &changes)?;
        Ok(())
    }

    pub(super) fn file(&self, key: &str) -> Result<String, Failure> {
        let bytes = self.object["data"][key]
            .as_str()
            .and_then(|text| STANDARD.decode(text).ok());
        let text = bytes.and_then(|bytes| text_file::decode(&bytes).ok());
        text.filter(|text| !text.is_empty())
            .ok_or_else(|| Failure::local(format!("the Secret {} has no usable {key}", self.name)))
    }

    pub(super) fn identity(&self) -> Result<Identity, Failure> {
        Ok(Identity {
            ca: self.file(CA)?,
            cert: self.file(CERT)?,
            key: self.file(KEY)?,
        })
    }

    pub(super) fn public_key(&self) -> Result<SubjectPublicKeyInfo, Failure> {
        public_key_in(&self.file(CERT)?)
            .ok_or_else(|| Failure::local(format!("{CERT} of the Secret {} is no certificate", self.name)))
    }
}

fn encode(files: &[(&str, &str)]) -> Map<String, Value> {
    files
        .iter()
        .map(|(key, text)| ((*key).to_owned(), STANDARD.encode(text).into()))
        .collect()
}
