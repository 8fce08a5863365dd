//! JSON requests to the Kubernetes API, with the pod's service account. No error quotes a request's body.

use std::path::Path;
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::{files, https};
use serde_json::{Value, json};
use ureq::Agent;
use ureq::http::{Method, Request};

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const TIMEOUT: Duration = Duration::from_secs(15);
const RESPONSE_BYTES_MAX: u64 = 16 << 20;
const ATTEMPTS: u32 = 5;

/// A kind of object: the path of its API group, and its plural name.
#[derive(Clone, Copy)]
pub(super) struct Kind(&'static str, &'static str);

pub(super) const CERTIFICATES: Kind = Kind("apis/cert-manager.io/v1", "certificates");
pub(super) const CLAIMS: Kind = Kind("api/v1", "persistentvolumeclaims");
pub(super) const CONFIG_MAPS: Kind = Kind("api/v1", "configmaps");
pub(super) const JOBS: Kind = Kind("apis/batch/v1", "jobs");
pub(super) const MACHINES: Kind = Kind("api/v1", "nodes");
pub(super) const PODS: Kind = Kind("api/v1", "pods");
pub(super) const SECRETS: Kind = Kind("api/v1", "secrets");
pub(super) const SERVICES: Kind = Kind("api/v1", "services");
pub(super) const STATEFUL_SETS: Kind = Kind("apis/apps/v1", "statefulsets");

/// A client for one namespace, or for the objects that have none. Its calls block.
pub(super) struct Api {
    agent: Agent,
    server: String,
    scope: String,
}

impl Api {
    pub(super) fn in_pod(namespace: Option<&str>) -> Result<Self, Failure> {
        let variable = |name| {
            std::env::var(name).map_err(|_| Failure::usage("this command runs only in the Helm chart's pods"))
        };
        let (host, port) = (
            variable("KUBERNETES_SERVICE_HOST")?,
            variable("KUBERNETES_SERVICE_PORT")?,
        );
        let host = if host.contains(':') {
            format!("[{host}]")
        } else {
            host
        };
        let roots = https::file_roots(&Path::new(ACCOUNT).join("ca.crt"))?;
        Ok(Self {
            agent: https::agent(roots, TIMEOUT).proxy(None).build().into(),
            server: format!("https://{host}:{port}"),
            scope: namespace
                .map(|name| format!("/namespaces/{name}"))
                .unwrap_or_default(),
        })
    }

    pub(super) fn get(&self, kind: Kind, name: &str) -> Result<Option<Value>, Failure> {
        self.call(&Method::GET, kind, &format!("/{name}"), None)
    }

    pub(super) fn list(&self, kind: Kind, labels: &str) -> Result<Vec<Value>, Failure> {
        let labels: String = url::form_urlencoded::byte_serialize(labels.as_bytes()).collect();
        let list = self.call(&Method::GET, kind, &format!("?labelSelector={labels}"), None)?;
        Ok(list
            .and_then(|list| list["items"].as_array().cloned())
            .unwrap_or_default())
    }

    /// Creates an object. It fails if one with that name exists.
    pub(super) fn create(&self, kind: Kind, object: &Value) -> Result<Value, Failure> {
        let created = self.call(&Method::POST, kind, "", Some(object))?;
        created.ok_or_else(|| Failure::local(format!("this Kubernetes cluster has no {}/{}", kind.0, kind.1)))
    }

    /// Merges `changes` into an object. If they name a `resourceVersion`, the object must still have it.
    pub(super) fn patch(&self, kind: Kind, name: &str, changes: &Value) -> Result<Value, Failure> {
        let patched = self.call(&Method::PATCH, kind, &format!("/{name}"), Some(changes))?;
        patched.ok_or_else(|| Failure::local(format!("{}/{name} does not exist", kind.1)))
    }

    /// Returns what [`Api::patch`] would store, or `None` if the object does not exist.
    pub(super) fn try_patch(
        &self,
        kind: Kind,
        name: &str,
        changes: &Value,
    ) -> Result<Option<Value>, Failure> {
        self.call(
            &Method::PATCH,
            kind,
            &format!("/{name}?dryRun=All"),
            Some(changes),
        )
    }

    /// Deletes an object, if it exists, with its dependents.
    pub(super) fn delete(&self, kind: Kind, name: &str) -> Result<(), Failure> {
        self.delete_with(kind, name, "Background")
    }

    /// Deletes an object, if it exists, and keeps its dependents.
    pub(super) fn orphan(&self, kind: Kind, name: &str) -> Result<(), Failure> {
        self.delete_with(kind, name, "Orphan")
    }

    fn delete_with(&self, kind: Kind, name: &str, policy: &str) -> Result<(), Failure> {
        let options = json!({"propagationPolicy": policy});
        self.call(&Method::DELETE, kind, &format!("/{name}"), Some(&options))
            .map(drop)
    }

    /// Returns the response, or `None` for "not found". It retries while the server is unavailable.
    fn call(
        &self,
        method: &Method,
        kind: Kind,
        rest: &str,
        body: Option<&Value>,
    ) -> Result<Option<Value>, Failure> {
        let Kind(group, plural) = kind;
        let url = format!("{}/{group}{}/{plural}{rest}", self.server, self.scope);
        let mut attempt = 1;
        let problem = loop {
            // The kubelet replaces the token periodically.
            let token = files::read(&Path::new(ACCOUNT).join("token"))?;
            let (is_transient, problem) = match self.send(method, &url, token.trim(), body) {
                Ok((200..300, response)) => return Ok(Some(response)),
                Ok((404, _)) => return Ok(None),
                // A role that was just created takes a moment to apply.
                Ok((code, status)) => (
                    matches!(code, 401 | 403 | 429 | 500..),
                    format!("{code} {}", status["message"].as_str().unwrap_or_default()),
                ),
                Err(error) => (true, error.to_string()),
            };
            if !is_transient || attempt == ATTEMPTS {
                break problem;
            }
            std::thread::sleep(Duration::from_millis(250 << attempt));
            attempt += 1;
        };
        let name = rest.split('?').next().unwrap_or_default();
        Err(Failure::local(format!(
            "Kubernetes: {method} {plural}{name}: {problem}"
        )))
    }

    fn send(
        &self,
        method: &Method,
        url: &str,
        token: &str,
        body: Option<&Value>,
    ) -> Result<(u16, Value), ureq::Error> {
        let content_type = match method == Method::PATCH {
            true => "application/merge-patch+json",
            false => "application/json",
        };
        let request = Request::builder()
            .method(method)
            .uri(url)
            .header("authorization", format!("Bearer {token}"))
            .header("content-type", content_type);
        let mut response = match body {
            Some(body) => self.agent.run(request.body(body.to_string())?)?,
            None => self.agent.run(request.body(())?)?,
        };
        let bytes = response
            .body_mut()
            .with_config()
            .limit(RESPONSE_BYTES_MAX)
            .read_to_vec()?;
        let code = response.status().as_u16();
        match serde_json::from_slice(&bytes) {
            Err(_) if code < 300 => Err(std::io::Error::other("the response is not JSON").into()),
            parsed => Ok((code, parsed.unwrap_or_default())),
        }
    }
}

/// Returns the elements of an array, which the API omits if it is empty.
pub(super) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
