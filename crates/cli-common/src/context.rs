//! The context file, which lists a cluster's endpoints and either a certificate per role or a token. Paths
//! are relative to the file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use eunoe_client::{Client, ClientCertificate, Context, Pem, Token};
use eunoe_types::{Role, TenantId, text_file};
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use crate::certificates::SERVER_NAME;
use crate::failure::Failure;
use crate::files;
use crate::options::Global;
use crate::output;

/// The contents of a context file.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContextFile {
    /// `host:port` of the nodes' client services.
    pub endpoints: Vec<String>,
    /// The base address of one node for JSON over HTTP. Only scripts read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http_url: Option<String>,
    /// The CA certificates used to verify the nodes.
    pub ca: PathBuf,
    /// The name in the nodes' certificates.
    #[serde(default = "localhost")]
    pub server_name: String,
    /// A token from the cluster's issuer. If it is set, a certificate is presented only when `--role` is
    /// given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_file: Option<PathBuf>,
    /// Client certificates by role name.
    #[serde(default)]
    pub roles: BTreeMap<String, Identity>,
    /// The endpoint of each node, for `--node`.
    #[serde(default)]
    pub nodes: Vec<NodeEndpoint>,
}

/// A client certificate and its key.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The certificate's file.
    pub cert: PathBuf,
    /// The private key's file.
    pub key: PathBuf,
}

/// A node's id and endpoint.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEndpoint {
    /// The node's id.
    pub id: u64,
    /// The node's client address.
    pub endpoint: String,
}

fn localhost() -> String {
    "localhost".to_owned()
}

const WRITE: &str = "write the context";

fn write_toml(path: &Path, context: &impl Serialize) -> Result<(), Failure> {
    let text = toml::to_string(context).map_err(|error| Failure::io(WRITE, &error))?;
    files::write(path, &text, files::Access::Public)
}

impl ContextFile {
    /// Returns the context of one role in a production cluster. The paths are relative to the file.
    pub fn for_role(role: Role, [ca, cert, key]: [&str; 3], nodes: Vec<NodeEndpoint>) -> Self {
        let identity = Identity {
            cert: cert.into(),
            key: key.into(),
        };
        Self {
            endpoints: nodes.iter().map(|node| node.endpoint.clone()).collect(),
            http_url: None,
            ca: ca.into(),
            server_name: SERVER_NAME.to_owned(),
            token_file: None,
            roles: BTreeMap::from([(role.name().to_owned(), identity)]),
            nodes,
        }
    }

    /// Returns the context, and a warning for each key that is misspelt or from a later release.
    fn read(path: &Path) -> Result<(Self, Vec<String>), Failure> {
        let text = text_file::read(path).map_err(|error| {
            let hint = "set EUNOE_CONTEXT or --context to a context file; `eunoe dev` writes one";
            Failure::usage(format!("cannot read {}: {error}; {hint}", path.display()))
        })?;
        let mut warnings = Vec::new();
        let parsed = toml::Deserializer::parse(&text).and_then(|table| {
            serde_ignored::deserialize(table, |key| {
                warnings.push(format!(
                    "{}: the unknown key {:?} is ignored",
                    path.display(),
                    key.to_string()
                ));
            })
        });
        let file = parsed.map_err(|error| {
            Failure::usage(format!(
                "{}: {}",
                path.display(),
                files::toml_problem(&text, &error)
            ))
        })?;
        Ok((file, warnings))
    }

    /// Writes the file atomically.
    pub fn write(&self, path: &Path) -> Result<(), Failure> {
        write_toml(path, self)
    }

    /// Gives an existing context these addresses and the roles that it lacks. Its other keys stay as they are, so that
    /// the release that wrote it can still read it. Without a valid context at `path`, this writes a new one.
    pub fn update(&self, path: &Path) -> Result<(), Failure> {
        let old = text_file::read(path)
            .ok()
            .and_then(|text| text.parse::<Table>().ok());
        let Some(old) = old.filter(|old| old.clone().try_into::<Self>().is_ok()) else {
            return self.write(path);
        };
        let mut new = old.clone();
        for (key, value) in Table::try_from(self).map_err(|error| Failure::io(WRITE, &error))? {
            match (key.as_str(), new.get_mut(&key), value) {
                ("roles", Some(Value::Table(roles)), Value::Table(all)) => {
                    for (role, identity) in all {
                        roles.entry(role).or_insert(identity);
                    }
                }
                ("endpoints" | "nodes" | "roles", _, value) | ("http_url", Some(_), value) => {
                    new.insert(key, value);
                }
                _ => {}
            }
        }
        if new == old {
            Ok(())
        } else {
            write_toml(path, &new)
        }
    }

    /// Builds the SDK context for the caller that the arguments select.
    fn for_caller(&self, global: &Global, default_role: Role) -> Result<Context, Failure> {
        let dir = global.context.parent().unwrap_or_else(|| Path::new(""));
        let endpoints = self.endpoints(global)?;
        let ca = Pem::Path(dir.join(&self.ca));
        let in_context = || self.token_file.as_ref().map(|path| dir.join(path));
        let token = global.token_file.clone().or_else(in_context).map(Token::Path);
        let mut context = match global.token.clone().map(Token::Text).or(token) {
            None => {
                let own = self.certificate(dir, global.role.unwrap_or(default_role))?;
                Context::new(endpoints, ca, own.cert, own.key, "")
            }
            Some(token) => Context::with_token(endpoints, ca, token, ""),
        };
        if let (Some(_), Some(role)) = (&context.token, global.role) {
            context.certificate = Some(self.certificate(dir, role)?);
        }
        context.server_name.clone_from(&self.server_name);
        Ok(context)
    }

    fn certificate(&self, dir: &Path, role: Role) -> Result<ClientCertificate, Failure> {
        let identity = self.roles.get(role.name()).ok_or_else(|| {
            Failure::usage(format!("the context has no certificate for role {}", role.name()))
        })?;
        let pem = |path: &Path| Pem::Path(dir.join(path));
        let cert = pem(&identity.cert);
        let key = pem(&identity.key);
        Ok(ClientCertificate { cert, key })
    }

    fn endpoints(&self, global: &Global) -> Result<Vec<String>, Failure> {
        let Some(node_id) = global.node else {
            let endpoints = if global.endpoint.is_empty() {
                &self.endpoints
            } else {
                &global.endpoint
            };
            return Ok(endpoints.clone());
        };
        let entry = self.nodes.iter().find(|node| node.id == node_id);
        let entry = entry.ok_or_else(|| Failure::usage(format!("the context has no node {node_id}")))?;
        Ok(vec![entry.endpoint.clone()])
    }
}

/// Builds the SDK context for the tenant. `--tenant` is required.
pub fn for_tenant(global: &Global) -> Result<Context, Failure> {
    for_tenant_as(global, Role::Platform)
}

fn for_tenant_as(global: &Global, default_role: Role) -> Result<Context, Failure> {
    let tenant = global
        .tenant
        .as_deref()
        .ok_or_else(|| Failure::usage("--tenant is missing"))?;
    let tenant = TenantId::new(tenant).map_err(|error| Failure::usage(format!("--tenant: {error}")))?;
    let mut context = load(global, default_role)?;
    context.tenant = tenant.to_string();
    Ok(context)
}

/// Returns whether the tenant's client presents a token.
pub fn has_token(global: &Global) -> Result<bool, Failure> {
    Ok(for_tenant(global)?.token.is_some())
}

/// Returns the role of a certificate in the context with which nodes accept the token of a privacy link.
pub fn role_for_links(global: &Global) -> Option<Role> {
    let (file, _) = ContextFile::read(&global.context).ok()?;
    [Role::Dpo, Role::Platform]
        .into_iter()
        .find(|role| file.roles.contains_key(role.name()))
}

/// Connects on behalf of the tenant.
pub async fn tenant_client(global: &Global) -> Result<Client, Failure> {
    Ok(Client::connect(for_tenant(global)?).await?)
}

/// Connects on behalf of the tenant, as `default_role` unless `--role` overrides it.
pub async fn tenant_client_as(global: &Global, default_role: Role) -> Result<Client, Failure> {
    Ok(Client::connect(for_tenant_as(global, default_role)?).await?)
}

/// Connects on behalf of the tenant if one is given, and otherwise with whatever access the certificate
/// grants.
pub async fn any_tenant_client(global: &Global) -> Result<Client, Failure> {
    match &global.tenant {
        Some(_) => tenant_client(global).await,
        None => Ok(Client::connect(load(global, Role::Platform)?).await?),
    }
}

/// Connects as an operator. `timeout` overrides the default for long-running calls.
pub async fn operator_client(global: &Global, timeout: Option<Duration>) -> Result<Client, Failure> {
    let mut context = load(global, Role::Operator)?;
    if let Some(timeout) = timeout {
        context.timeouts.attempt = timeout;
        context.timeouts.call = timeout;
    }
    Ok(Client::connect(context).await?)
}

/// Connects as a DPO, for no particular tenant.
pub async fn dpo_client(global: &Global) -> Result<Client, Failure> {
    Ok(Client::connect(load(global, Role::Dpo)?).await?)
}

/// Connects as an auditor.
pub async fn auditor_client(global: &Global) -> Result<Client, Failure> {
    Ok(Client::connect(load(global, Role::Auditor)?).await?)
}

fn load(global: &Global, default_role: Role) -> Result<Context, Failure> {
    let (file, warnings) = ContextFile::read(&global.context)?;
    warn_once(global, warnings);
    file.for_caller(global, default_role)
}

/// A command may load several contexts that share files.
fn warn_once(global: &Global, warnings: Vec<String>) {
    static WARNED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    for warning in warnings {
        if WARNED
            .lock()
            .is_ok_and(|mut warned| warned.insert(warning.clone()))
        {
            output::warn(global.output, &warning);
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;

    const FILE: &str = r#"
        endpoints = ["127.0.0.1:1", "127.0.0.1:2"]
        ca = "tls/ca.pem"
        [roles.platform]
        cert = "tls/platform.pem"
        key = "tls/platform.key"
        [[nodes]]
        id = 7
        endpoint = "127.0.0.1:2"
    "#;

    #[derive(clap::Parser)]
    struct Arguments {
        #[command(flatten)]
        global: Global,
    }

    fn global(extra: &[&str]) -> Global {
        Arguments::try_parse_from(["eunoe"].iter().chain(extra))
            .unwrap()
            .global
    }

    #[test]
    fn a_context_survives_being_written_and_read() {
        let file: ContextFile = toml::from_str(FILE).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("context.toml");
        file.write(&path).unwrap();
        assert_eq!(ContextFile::read(&path).unwrap(), (file, Vec::new()));
    }

    #[test]
    fn a_context_in_utf16_is_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("context.toml");
        let saved: Vec<u8> = format!("\u{feff}{FILE}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        std::fs::write(&path, saved).unwrap();
        let clean: ContextFile = toml::from_str(FILE).unwrap();
        assert_eq!(ContextFile::read(&path).unwrap(), (clean, Vec::new()));
    }

    #[test]
    fn an_unknown_key_gives_a_warning() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("context.toml");
        let nested = FILE.replace("cert =", "later = 1\ncert =");
        std::fs::write(&path, format!("\"a\\u001b\" = 'secret'\n{nested}later = 1")).unwrap();
        let (file, mut warnings) = ContextFile::read(&path).unwrap();
        assert_eq!(file, toml::from_str(FILE).unwrap());
        warnings.sort();
        let warning = |key| format!("{}: the unknown key \"{key}\" is ignored", path.display());
        assert_eq!(
            warnings,
            ["a\\u{1b}", "nodes.0.later", "roles.platform.later"].map(warning)
        );
    }

    #[test]
    fn an_update_changes_only_addresses_and_missing_roles() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("context.toml");
        let grown = FILE.replace(":2", ":3") + "[roles.dpo]\ncert = 'c'\nkey = 'k'";
        let whole = format!("http_url = 'new'\nserver_name = 'localhost'\n{grown}");
        let updated = |old: &str| {
            std::fs::write(&path, old).unwrap();
            toml::from_str::<ContextFile>(&whole)
                .unwrap()
                .update(&path)
                .unwrap();
            text_file::read(&path).unwrap()
        };
        let edited = |text: &str| format!("token_file = 't'\nlater = 1\n{}", text.replace("tls/", "own/"));
        for (old, expected) in [
            (FILE.to_owned(), grown.clone()),
            (edited(FILE), edited(&grown)),
            (
                format!("http_url = 'old'{FILE}"),
                format!("http_url = 'new'{grown}"),
            ),
            (String::new(), whole.clone()),
        ] {
            assert_eq!(
                updated(&old).parse::<Table>().unwrap(),
                expected.parse().unwrap(),
                "{old}"
            );
        }
        let commented = format!("# current{grown}");
        assert_eq!(updated(&commented), commented);
    }

    #[test]
    fn arguments_choose_the_endpoints() {
        let file: ContextFile = toml::from_str(FILE).unwrap();
        let chosen = |extra: &[&str]| file.endpoints(&global(extra));
        assert_eq!(chosen(&[]).unwrap(), ["127.0.0.1:1", "127.0.0.1:2"]);
        assert_eq!(chosen(&["--endpoint", "h:9"]).unwrap(), ["h:9"]);
        assert_eq!(chosen(&["--node", "7"]).unwrap(), ["127.0.0.1:2"]);
        assert_eq!(chosen(&["--node", "8"]).unwrap_err().exit_code(), 2);
    }

    #[test]
    fn a_role_without_certificate_is_named() {
        let file: ContextFile = toml::from_str(FILE).unwrap();
        let error = file.for_caller(&global(&[]), Role::Dpo).unwrap_err();
        assert_eq!(error.to_string(), "the context has no certificate for role dpo");
    }

    #[test]
    fn a_token_replaces_the_certificate_unless_a_role_is_given() {
        let mut file: ContextFile = toml::from_str(FILE).unwrap();
        let path = |context: &Context| match &context.token {
            Some(Token::Path(path)) => path.clone(),
            other => panic!("{other:?}"),
        };
        let caller = |file: &ContextFile, extra: &[&str]| {
            let extra = [&["--context", "d/context.toml"], extra].concat();
            file.for_caller(&global(&extra), Role::Dpo).unwrap()
        };
        let token_only = caller(&file, &["--token-file", "t"]);
        assert_eq!(
            (path(&token_only), token_only.certificate.is_none()),
            ("t".into(), true)
        );
        let both = caller(&file, &["--token-file", "t", "--role", "platform"]);
        assert_eq!((path(&both), both.certificate.is_some()), ("t".into(), true));
        file.token_file = Some("t".into());
        assert_eq!(path(&caller(&file, &[])), Path::new("d/t"));
        assert_eq!(path(&caller(&file, &["--token-file", "u"])), Path::new("u"));
    }

    #[test]
    fn a_syntax_error_names_its_line() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("context.toml");
        std::fs::write(
            &path,
            "endpoints = []\nca = \"ca.pem\"\nserver_name = localhost\n",
        )
        .unwrap();
        let error = ContextFile::read(&path).unwrap_err().to_string();
        assert!(error.contains("context.toml: line 3: "), "{error}");
    }

    #[test]
    fn a_missing_context_is_a_usage_error() {
        let error = ContextFile::read(Path::new("/nonexistent/context.toml")).unwrap_err();
        assert_eq!(error.exit_code(), 2);
    }
}
