//! Secrets with a certificate and its key, in the layout that cert-manager uses.

use std::collections::BTreeMap;

use eunoe_cli_common::certificates::public_key_in;
use eunoe_cli_common::failure::Failure;
use eunoe_types::text_file;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret as Object;
use rcgen::SubjectPublicKeyInfo;
use serde_json::json;

use super::api::Api;
use super::release::Release;

pub(super) const CA: &str = "ca.crt";
pub(super) const CERT: &str = "tls.crt";
pub(super) const KEY: &str = "tls.key";

/// A Secret as it was read. It has no `Debug`, because it contains a key.
pub(super) struct Secret {
    name: String,
    object: Object,
}

/// The PEM files of a node or client.
pub(super) struct Identity {
    pub(super) ca: String,
    pub(super) cert: String,
    pub(super) key: String,
}

impl Secret {
    pub(super) async fn read(api: &Api, name: &str) -> Result<Option<Self>, Failure> {
        let name = name.to_owned();
        Ok(api
            .of::<Object>()
            .get(&name)
            .await?
            .map(|object| Self { name, object }))
    }

    pub(super) async fn require(api: &Api, name: &str) -> Result<Self, Failure> {
        Self::read(api, name)
            .await?
            .ok_or_else(|| Failure::local(format!("the Secret {name} does not exist")))
    }

    pub(super) async fn create(
        api: &Api,
        release: &Release,
        name: &str,
        files: &[(&str, &str)],
    ) -> Result<Self, Failure> {
        let object = Object {
            metadata: release.metadata(name),
            data: Some(encode(files)),
            ..Object::default()
        };
        Ok(Self {
            name: name.to_owned(),
            object: api.of::<Object>().create(&object).await?,
        })
    }

    /// Replaces some files together. It fails if the Secret changed after it was read, because a certificate
    /// could otherwise end up with another key.
    pub(super) async fn update(&mut self, api: &Api, files: &[(&str, &str)]) -> Result<(), Failure> {
        let version = &self.object.metadata.resource_version;
        let changes = json!({"metadata": {"resourceVersion": version}, "data": encode(files)});
        self.object = api.of::<Object>().patch(&self.name, &changes).await?;
        Ok(())
    }

    /// Replaces the key, its certificate and the authority with those of another Secret.
    pub(super) async fn take_identity(&mut self, api: &Api, other: &Self) -> Result<(), Failure> {
        let files = other.identity()?;
        self.update(api, &[(CA, &files.ca), (CERT, &files.cert), (KEY, &files.key)])
            .await
    }

    pub(super) async fn delete(api: &Api, name: &str) -> Result<(), Failure> {
        api.of::<Object>().delete(name).await
    }

    pub(super) fn file(&self, key: &str) -> Result<String, Failure> {
        let bytes = self.object.data.as_ref().and_then(|data| data.get(key));
        let text = bytes.and_then(|bytes| text_file::decode(&bytes.0).ok());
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

fn encode(files: &[(&str, &str)]) -> BTreeMap<String, ByteString> {
    files
        .iter()
        .map(|(key, text)| ((*key).to_owned(), ByteString(text.as_bytes().to_vec())))
        .collect()
}
