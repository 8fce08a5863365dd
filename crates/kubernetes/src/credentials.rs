//! Issues and renews the certificates of a release's nodes and clients.

use eunoe_cli_common::certificates::{client_identity, pin};
use eunoe_cli_common::context::{ContextFile, NodeEndpoint};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use eunoe_types::Role;

use super::issuer::{Holder, Issuer, Renewal};
use super::manager::Manager;
use super::release::{CLIENT_PORT, Node, Release};
use super::secrets::{CA, CERT, KEY, Secret};
use super::trust;

const CONTEXT: &str = "context.toml";
/// The trust bundle in a client's Secret, whose `ca.crt` belongs to the issuer.
const BUNDLE: &str = "trust.crt";

/// A client, including the operator.
pub(super) struct Client {
    pub(super) secret: String,
    pub(super) role: Role,
    /// The path of its SPIFFE id.
    identity: String,
    pub(super) key_generation: u32,
}

impl Client {
    pub(super) fn holder(&self) -> Holder<'_> {
        Holder::Client(self.role, &self.identity)
    }
}

/// Makes sure that every node and client has a certificate, and records the nodes' keys.
pub(super) async fn provide(manager: &mut Manager) -> Result<(), Failure> {
    let release = manager.release.clone();
    // An invalid client is refused before anything is created.
    clients(&release)?;
    let issuer = match release.has_own_certificates() {
        true => None,
        false => Some(Issuer::open(manager, Renewal::IfDue).await?),
    };
    if let Some(issuer) = &issuer {
        trust::check(manager, issuer).await?;
    }
    for node in release.nodes.iter().chain(&release.restore_from) {
        let key = match &issuer {
            Some(issuer) => certify_node(manager, issuer, node).await?,
            None => node.spki_sha256.clone().unwrap_or_default(),
        };
        let entry = manager.record.node_mut(node.id);
        if !entry.admitted {
            entry.key_generation = node.key_generation;
        }
        entry.spki_sha256 = key;
        entry.site.clone_from(&node.site);
    }
    if let Some(issuer) = &issuer {
        certify_clients(manager, issuer).await?;
    }
    // A pod may mount a Secret as soon as Helm creates it. An existing context changes only with the members.
    write_contexts(manager, |existing| existing.is_none()).await
}

/// `eunoe kubernetes renew`. One node's broken Secret must not let the other certificates expire.
pub(super) async fn renew(manager: &Manager) -> Result<(), Failure> {
    let issuer = Issuer::open(manager, Renewal::Always).await?;
    let mut results = Vec::new();
    for node in &manager.release.nodes {
        if manager.record.nodes.contains_key(&node.id) {
            results.push(certify_node(manager, &issuer, node).await.map(drop));
        }
    }
    results.push(certify_clients(manager, &issuer).await);
    let problems: Vec<String> = results
        .into_iter()
        .filter_map(Result::err)
        .map(|each| each.to_string())
        .collect();
    match problems.is_empty() {
        true => Ok(()),
        false => Err(Failure::local(problems.join("\n"))),
    }
}

/// Returns the pin of the node's key. A member's certificate is renewed only for the key on record.
async fn certify_node(manager: &Manager, issuer: &Issuer, node: &Node) -> Result<String, Failure> {
    let name = manager.release.object(node.id);
    let existing = Secret::read(&manager.api, &name).await?;
    if let Some(member) = manager.record.member(node.id) {
        let key = existing
            .as_ref()
            .map(Secret::public_key)
            .transpose()?
            .map(|key| pin(&key));
        let is_known = |key: String| {
            member.spki_sha256.is_empty() || member.spki_sha256 == key || member.next_spki_sha256 == Some(key)
        };
        if !key.is_some_and(is_known) {
            return Err(Failure::local(format!(
                "the Secret {name} lacks the key with which node {} was admitted. Restore the Secret, or replace \
                 the node with lostNodes",
                node.id
            )));
        }
        if existing
            .as_ref()
            .is_some_and(|secret| issuer.is_foreign_to(secret))
        {
            let authority = manager.release.object("ca");
            return Err(Failure::local(format!(
                "node {} does not trust the authority in the Secret {authority}, so it is not used",
                node.id
            )));
        }
    }
    let secret = issuer
        .issue(manager, &name, existing, Holder::Node(node.id, &node.site))
        .await?;
    output::note(&format!("node {} has a current certificate", node.id));
    Ok(pin(&secret.public_key()?))
}

pub(super) fn clients(release: &Release) -> Result<Vec<Client>, Failure> {
    let identity = client_identity(Role::Operator, None, None)?;
    let mut clients = Vec::from_iter(release.operator_secret.clone().map(|secret| Client {
        secret,
        role: Role::Operator,
        identity,
        key_generation: release.operator_key_generation,
    }));
    for client in &release.clients {
        let invalid = |problem: String| Failure::usage(format!("clients: {}: {problem}", client.name));
        let role = Role::from_name(&client.role).ok_or_else(|| invalid("the role is unknown".to_owned()))?;
        let identity = client_identity(role, client.tenant.as_deref(), client.recipient.as_deref());
        let identity = identity.map_err(|failure| invalid(failure.to_string().replace("--", "")))?;
        clients.push(Client {
            secret: release.object(format!("client-{}", client.name)),
            role,
            identity,
            key_generation: client.key_generation,
        });
    }
    Ok(clients)
}

async fn certify_clients(manager: &Manager, issuer: &Issuer) -> Result<(), Failure> {
    for client in clients(&manager.release)? {
        let existing = Secret::read(&manager.api, &client.secret).await?;
        issuer
            .issue(manager, &client.secret, existing, client.holder())
            .await?;
    }
    Ok(())
}

/// Gives each client's Secret the context file with which `eunoe` and the SDKs use it, if `is_replaced` accepts
/// the present one.
pub(super) async fn write_contexts(
    manager: &Manager,
    is_replaced: fn(Option<&str>) -> bool,
) -> Result<(), Failure> {
    for client in clients(&manager.release)? {
        let mut secret = Secret::require(&manager.api, &client.secret).await?;
        if is_replaced(secret.file(CONTEXT).ok().as_deref()) {
            let text = toml::to_string(&context(&manager.release, client.role));
            let text = text.map_err(|error| Failure::io("write the context", &error))?;
            let mut files = vec![(CONTEXT, text.as_str()), (BUNDLE, &manager.release.trust_bundle)];
            files.retain(|(_, content)| !content.is_empty());
            secret.update(&manager.api, &files).await?;
        }
    }
    Ok(())
}

fn context(release: &Release, role: Role) -> ContextFile {
    let nodes = release.nodes.iter().map(|node| NodeEndpoint {
        id: node.id,
        endpoint: release.address(node.id, CLIENT_PORT),
    });
    let trusted = if release.trust_bundle.is_empty() {
        CA
    } else {
        BUNDLE
    };
    ContextFile::for_role(role, [trusted, CERT, KEY], nodes.collect())
}
