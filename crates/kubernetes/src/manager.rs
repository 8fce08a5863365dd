//! The context of a job: the requested release, the record, and the connections to Kubernetes and to Eunoe.

use std::collections::BTreeMap;

use eunoe_cli_common::certificates::SERVER_NAME;
use eunoe_cli_common::failure::Failure;
use eunoe_client::{Client, Context, Pem};
use k8s_openapi::api::core::v1::ConfigMap;
use serde_json::json;

use super::api::Api;
use super::pruning;
use super::record::{self, Record};
use super::release::{CLIENT_PORT, Release};
use super::secrets::Secret;

pub(super) struct Manager {
    pub(super) api: Api,
    pub(super) release: Release,
    pub(super) record: Record,
    /// The version of the record's ConfigMap, so that a concurrent job's write is not overwritten.
    version: Option<String>,
}

impl Manager {
    pub(super) async fn open(release: &str) -> Result<Self, Failure> {
        let release: Release =
            serde_json::from_str(release).map_err(|error| Failure::usage(format!("--release: {error}")))?;
        let api = Api::in_pod(&release.namespace)?;
        let stored = api.of::<ConfigMap>().get(&release.object("cluster")).await?;
        let text = stored.as_ref().map(|map| {
            let file = map.data.as_ref().and_then(|data| data.get(record::FILE));
            file.map_or("", String::as_str)
        });
        Ok(Self {
            record: text.map(Record::parse).transpose()?.unwrap_or_default(),
            version: stored.and_then(|map| map.metadata.resource_version),
            api,
            release,
        })
    }

    pub(super) async fn save(&mut self) -> Result<(), Failure> {
        let name = self.release.object("cluster");
        let data = BTreeMap::from([(record::FILE.to_owned(), format!("{:#}\n", json!(self.record)))]);
        let maps = self.api.of::<ConfigMap>();
        let stored = match &self.version {
            Some(version) => {
                let metadata = json!({"resourceVersion": version, "annotations": pruning::annotations()});
                let changes = json!({"metadata": metadata, "data": data});
                maps.patch(&name, &changes).await?
            }
            None => {
                let map = ConfigMap {
                    metadata: self.release.metadata(&name),
                    data: Some(data),
                    ..ConfigMap::default()
                };
                maps.create(&map).await?
            }
        };
        self.version = stored.metadata.resource_version;
        Ok(())
    }

    /// Connects to these nodes as an operator.
    pub(super) async fn operator(&self, ids: &[u64]) -> Result<Client, Failure> {
        let name = self.release.operator_secret.as_deref();
        let name = name.ok_or_else(|| Failure::usage("automation.operatorSecret is not set"))?;
        self.client(name, ids).await
    }

    /// Connects to these nodes with the certificate in a Secret.
    pub(super) async fn client(&self, secret: &str, ids: &[u64]) -> Result<Client, Failure> {
        let identity = Secret::require(&self.api, secret).await?.identity()?;
        let pem = |text: String| Pem::Bytes(text.into_bytes());
        let endpoints = ids.iter().map(|id| self.release.address(*id, CLIENT_PORT));
        let trusted = match self.release.trust_bundle.as_str() {
            "" => identity.ca,
            bundle => bundle.to_owned(),
        };
        let mut context = Context::new(endpoints, pem(trusted), pem(identity.cert), pem(identity.key), "");
        SERVER_NAME.clone_into(&mut context.server_name);
        // A promotion returns only when the node has all data.
        context.timeouts.attempt = self.release.step_timeout();
        context.timeouts.call = self.release.step_timeout();
        Ok(Client::connect(context).await?)
    }
}
