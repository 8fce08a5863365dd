//! Requests to the Kubernetes API, with the pod's service account.
//!
//! kube's errors and log events can quote a Secret. Its errors therefore leave this module only through
//! [`describe`], and the program installs no logger.

use std::error::Error;
use std::fmt::Debug;
use std::path::Path;
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::https;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::Node;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams, PostParams,
};
use kube::{Client, Config, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const TIMEOUT: Duration = Duration::from_secs(15);
const ATTEMPTS: u32 = 5;

/// A client for one namespace.
pub(super) struct Api {
    client: Client,
    namespace: String,
}

/// The objects of one kind.
pub(super) struct Objects<K> {
    api: kube::Api<K>,
    /// The path of the API group and the plural name, such as `/api/v1/pods`.
    path: String,
}

impl Api {
    pub(super) fn in_pod(namespace: &str) -> Result<Self, Failure> {
        Ok(Self {
            client: connect()?,
            namespace: namespace.to_owned(),
        })
    }

    pub(super) fn of<K: Resource<DynamicType = (), Scope = NamespaceResourceScope>>(&self) -> Objects<K> {
        Objects {
            api: kube::Api::namespaced(self.client.clone(), &self.namespace),
            path: K::url_path(&(), None),
        }
    }

    pub(super) fn volumes(&self) -> Objects<PersistentVolume> {
        Objects {
            api: kube::Api::all(self.client.clone()),
            path: PersistentVolume::url_path(&(), None),
        }
    }

    pub(super) fn certificates(&self) -> Objects<DynamicObject> {
        let kind = certificate_kind();
        Objects {
            api: kube::Api::namespaced_with(self.client.clone(), &self.namespace, &kind),
            path: DynamicObject::url_path(&kind, None),
        }
    }
}

/// Returns the kind of cert-manager's Certificates.
pub(super) fn certificate_kind() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("cert-manager.io", "v1", "Certificate"))
}

/// Returns Kubernetes' nodes, which have no namespace.
pub(super) fn machines() -> Result<Objects<Node>, Failure> {
    Ok(Objects {
        api: kube::Api::all(connect()?),
        path: Node::url_path(&(), None),
    })
}

/// `Config::incluster` needs the account's file `namespace`, which a node's init container does not have.
fn connect() -> Result<Client, Failure> {
    let outside = || Failure::usage("this command runs only in the Helm chart's pods");
    let host = std::env::var("KUBERNETES_SERVICE_HOST").map_err(|_| outside())?;
    let port = std::env::var("KUBERNETES_SERVICE_PORT").map_err(|_| outside())?;
    let server = match host.contains(':') {
        true => format!("https://[{host}]:{port}"),
        false => format!("https://{host}:{port}"),
    };
    let roots = https::file_roots(&Path::new(ACCOUNT).join("ca.crt"))?;
    let mut config = Config::new(server.parse().map_err(|_| outside())?);
    config.root_cert = Some(roots.iter().map(|root| root.der().to_vec()).collect());
    // The kubelet replaces the token periodically, and kube reads the file again every minute.
    config.auth_info.token_file = Some(format!("{ACCOUNT}/token"));
    // `Objects::call` retries.
    config.default_retry = false;
    Client::try_from(config).map_err(|error| Failure::io("use the pod's service account", &error))
}

impl<K: Clone + Debug + Serialize + DeserializeOwned> Objects<K> {
    pub(super) async fn get(&self, name: &str) -> Result<Option<K>, Failure> {
        self.call("GET", Some(name), || self.api.get(name)).await
    }

    pub(super) async fn list(&self, labels: &str) -> Result<Vec<K>, Failure> {
        let options = ListParams::default().labels(labels);
        let list = self.call("GET", None, || self.api.list(&options)).await?;
        Ok(list.map(|list| list.items).unwrap_or_default())
    }

    /// Creates an object. It fails if one with that name exists.
    pub(super) async fn create(&self, object: &K) -> Result<K, Failure> {
        let options = PostParams::default();
        let created = self
            .call("POST", None, || self.api.create(&options, object))
            .await?;
        let kind = self.path.trim_start_matches('/');
        created.ok_or_else(|| Failure::local(format!("this Kubernetes cluster has no {kind}")))
    }

    /// Merges `changes` into an object. If they name a `resourceVersion`, the object must still have it.
    pub(super) async fn patch(&self, name: &str, changes: &Value) -> Result<K, Failure> {
        let patched = self.merge(name, changes, &PatchParams::default()).await?;
        patched.ok_or_else(|| Failure::local(format!("{}/{name} does not exist", self.plural())))
    }

    pub(super) async fn patch_if_present(&self, name: &str, changes: &Value) -> Result<Option<K>, Failure> {
        self.merge(name, changes, &PatchParams::default()).await
    }

    /// Returns what [`Objects::patch`] would store, or `None` if the object does not exist.
    pub(super) async fn try_patch(&self, name: &str, changes: &Value) -> Result<Option<K>, Failure> {
        self.merge(name, changes, &PatchParams::default().dry_run()).await
    }

    async fn merge(&self, name: &str, changes: &Value, options: &PatchParams) -> Result<Option<K>, Failure> {
        let patch = Patch::Merge(changes);
        self.call("PATCH", Some(name), || self.api.patch(name, options, &patch))
            .await
    }

    /// Deletes an object, if it exists, with its dependents.
    pub(super) async fn delete(&self, name: &str) -> Result<(), Failure> {
        self.delete_with(name, &DeleteParams::background()).await
    }

    /// Deletes an object, if it exists, and keeps its dependents.
    pub(super) async fn orphan(&self, name: &str) -> Result<(), Failure> {
        self.delete_with(name, &DeleteParams::orphan()).await
    }

    async fn delete_with(&self, name: &str, options: &DeleteParams) -> Result<(), Failure> {
        self.call("DELETE", Some(name), || self.api.delete(name, options))
            .await
            .map(drop)
    }

    fn plural(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    /// Returns the response, or `None` for "not found". It retries while the server is unavailable.
    async fn call<T, F: Future<Output = kube::Result<T>>>(
        &self,
        method: &str,
        name: Option<&str>,
        request: impl Fn() -> F,
    ) -> Result<Option<T>, Failure> {
        let plural = self.plural();
        let mut attempt = 1;
        let problem = loop {
            let (is_transient, problem) = match tokio::time::timeout(TIMEOUT, Box::pin(request())).await {
                Ok(Ok(response)) => return Ok(Some(response)),
                Ok(Err(kube::Error::Api(status))) if status.code == 404 => return Ok(None),
                Ok(Err(error)) => (is_transient(&error), describe(&error, plural == "secrets")),
                Err(_) => (true, format!("no response within {} s", TIMEOUT.as_secs())),
            };
            if !is_transient || attempt == ATTEMPTS {
                break problem;
            }
            tokio::time::sleep(Duration::from_millis(250 << attempt)).await;
            attempt += 1;
        };
        let name = name.map(|name| format!("/{name}")).unwrap_or_default();
        Err(Failure::local(format!(
            "Kubernetes: {method} {plural}{name}: {problem}"
        )))
    }
}

fn is_transient(error: &kube::Error) -> bool {
    let kube::Error::Api(status) = error else {
        return true;
    };
    // A role that was just created takes a moment to apply. A proxy's JSON may have no code.
    matches!(status.code, 0 | 401 | 403 | 429 | 500..)
}

/// Describes an error without quoting the body of the response, or a Secret in the request.
fn describe(error: &kube::Error, is_secret: bool) -> String {
    if let kube::Error::Api(status) = error {
        // kube makes a body that it cannot parse the message. The server quotes a patch that it cannot decode.
        let may_quote =
            status.reason == "Failed to parse error data" || (is_secret && matches!(status.code, 400 | 422));
        let text = if may_quote {
            &status.reason
        } else {
            &status.message
        };
        return format!("{} {text}", status.code);
    }
    if !matches!(
        error,
        kube::Error::HyperError(_) | kube::Error::Service(_) | kube::Error::Auth(_)
    ) {
        return "the response is not the expected JSON".to_owned();
    }
    let mut cause: &dyn Error = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use kube::core::Status;

    use super::*;

    fn refusal(code: u16, reason: &str, message: &str) -> kube::Error {
        kube::Error::Api(Status::failure(message, reason).with_code(code).boxed())
    }

    #[test]
    fn only_a_refusal_that_may_end_by_itself_is_retried() {
        let is_retried = |code| is_transient(&refusal(code, "", ""));
        assert!([401, 403, 429, 500, 503].into_iter().all(is_retried));
        assert!(![400, 409, 422].into_iter().any(is_retried));
    }

    #[test]
    fn no_error_quotes_a_secret() {
        let errors = [
            refusal(422, "Invalid", "patch: Invalid value: hunter2"),
            refusal(502, "Failed to parse error data", "hunter2"),
            kube::Error::SerdeError(serde_json::from_str::<u8>("\"hunter2\"").unwrap_err()),
        ];
        for error in errors {
            assert!(error.to_string().contains("hunter2"));
            assert!(!describe(&error, true).contains("hunter2"));
        }
        assert_eq!(
            describe(&refusal(422, "Invalid", "too small"), false),
            "422 too small"
        );
        assert_eq!(
            describe(&refusal(403, "Forbidden", "no role"), true),
            "403 no role"
        );
    }
}
