//! The context of a job: the requested release, the record, and the connections to Kubernetes and to Eunoe.

use eunoe_cli_common::certificates::SERVER_NAME;
use eunoe_cli_common::failure::Failure;
use eunoe_client::{Client, Context, Pem};
use serde_json::{Value, json};

use super::api::{Api, CONFIG_MAPS};
use super::record::{self, Record};
use super::release::{CLIENT_PORT, Release};
use super::secrets::Secret;

pub(super) struct Manager {
    pub(super) api: Api,
    pub(super) release: Release,
    pub(super) record: Record,
    /// The version of the record's ConfigMap, so that a concurrent job's write is not overwritten.
    version: Option<Value>,
}

impl Manager {
    pub(super) fn open(release: &str) -> Result<Self, Failure> {
        let release: Release =
            serde_json::from_str(release).map_err(|error| Failure::usage(format!("--release: {error}")))?;
        let api = Api::in_pod(Some(&release.namespace))?;
        let stored = api.get(CONFIG_MAPS, &release.object("cluster"))?;
        let text = stored
            .as_ref()
            .map(|map| map["data"][record::FILE].as_str().unwrap_or_default());
        Ok(Self {
            record: text.map(Record::parse).transpose()?.unwrap_or_default(),
            version: stored.map(|map| map["metadata"]["resourceVersion"].clone()),
            api,
            release,
        })
    }

    pub(super) fn save(&mut self) -> Result<(), Failure> {
        let name = self.release.object("cluster");
        let data = json!({record::FILE: format!("{:#}\n", json!(self.record))});
        let stored = match &self.version {
            Some(version) => {
                let changes = json!({"metadata": {"resourceVersion": version}, "data": data});
                self.api.patch(CONFIG_MAPS, &name, &changes)?
            }
            None => {
                let map = json!({"metadata": self.release.metadata(&name), "data": data});
                self.api.create(CONFIG_MAPS, &map)?
            }
        };
        self.version = Some(stored["metadata"]["resourceVersion"].clone());
        Ok(())
    }

    /// Connects to these nodes as an operator.
    pub(super) async fn operator(&self, ids: &[u64]) -> Result<Client, Failure> {
        let name = self.release.operator_secret.as_deref();
        let name = name.ok_or_else(|| Failure::usage("automation.operatorSecret is not set"))?;
        let identity = Secret::require(&self.api, name)?.identity()?;
        let pem = |text: String| Pem::Bytes(text.into_bytes());
        let endpoints = ids.iter().map(|id| self.release.address(*id, CLIENT_PORT));
        let mut context = Context::new(
            endpoints,
            pem(identity.ca),
            pem(identity.cert),
            pem(identity.key),
            "",
        );
        SERVER_NAME.clone_into(&mut context.server_name);
        // A promotion returns only when the node has all data.
        context.timeouts.attempt = self.release.step_timeout();
        context.timeouts.call = self.release.step_timeout();
        Ok(Client::connect(context).await?)
    }
}
