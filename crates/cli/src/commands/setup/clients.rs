//! `eunoe setup client`: a client's key, certificate and context.

use std::path::Path;

use eunoe_cli_common::certificates::{CA_CERT, Signer, Validity, client_identity, create_key, pin};
use eunoe_cli_common::context::{ContextFile, NodeEndpoint};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_types::Role;
use serde_json::json;

use super::args::ClientArgs;
use super::directory;
use super::inventory::{Client, Inventory, client_dir};

pub(super) const CERT: &str = "client.pem";
pub(super) const KEY: &str = "client.key";
pub(super) const CONTEXT: &str = "context.toml";
pub(super) const VALIDITY: Validity = Validity {
    hours_before: 1,
    days_after: 365,
};

pub(super) fn run(global: &Global, arguments: &ClientArgs) -> Result<(), Failure> {
    let role = global.role.ok_or_else(|| Failure::usage("--role is missing"))?;
    let tenant = global.tenant.as_deref();
    let recipient = arguments.recipient.as_deref();
    let identity = client_identity(role, tenant, recipient)?;
    let parts: Vec<&str> = [Some(role.name()), tenant.filter(|it| *it != "*"), recipient]
        .into_iter()
        .flatten()
        .collect();
    let name = arguments.name.clone().unwrap_or_else(|| parts.join("-"));

    let dir = &arguments.dir;
    let (mut inventory, signer, _lock) = Inventory::open(dir)?;
    if inventory
        .ca_roles
        .as_ref()
        .is_some_and(|roles| !roles.iter().any(|it| it == role.name()))
    {
        return Err(Failure::usage(format!(
            "the nodes refuse the role {role} from this authority: add it with `eunoe setup grant own`"
        )));
    }
    if inventory.clients.contains_key(&name) {
        return Err(Failure::usage(format!(
            "client {name} already exists: choose another --name, or renew it with `eunoe setup renew`"
        )));
    }
    create(&mut inventory, &signer, dir, &name, role, identity.as_str())?;
    let own = client_dir(dir, &name);
    inventory.write_or_remove(dir, &own)?;
    signer.warn_if_outlived(global.output, VALIDITY);
    let context = own.join(CONTEXT).display().to_string();
    let key = own.join(KEY).display().to_string();
    let identity = format!("spiffe://{}/{identity}", inventory.realm);
    let json = json!({"name": name, "identity": identity, "context": context, "secrets": [key]});
    output::result(global.output, &json, || {
        format!(
            "client {name}  {identity}  {context}\nnext: give {} to the client, then delete the \
             secret {key} here",
            own.display()
        )
    })
}

/// `eunoe setup forget --client`
pub(super) fn forget(output: Output, dir: &Path, name: &str) -> Result<(), Failure> {
    let (mut inventory, _lock) = Inventory::open_without_authority(dir)?;
    if inventory.clients.remove(name).is_none() {
        return Err(Failure::usage(format!(
            "{} lists no client {name}",
            dir.display()
        )));
    }
    inventory.write(dir)?;
    output::result(output, &json!({"forgotten": name}), || {
        format!("client {name} is forgotten here; that does not make the nodes refuse its certificate")
    })
}

/// Creates a client's directory, which works wherever it is copied, and lists the client in the inventory.
pub(super) fn create(
    inventory: &mut Inventory,
    signer: &Signer,
    dir: &Path,
    name: &str,
    role: Role,
    identity: &str,
) -> Result<(), Failure> {
    files::create_dir(&dir.join("clients"))?;
    let context = context(inventory, role);
    let spki_sha256 = directory::create(&client_dir(dir, name), |own| {
        let key = create_key(&own.join(KEY))?;
        let cert = signer.sign_client(&key, role, identity, VALIDITY)?;
        files::write(&own.join(CERT), &cert, Access::Public)?;
        files::write(
            &own.join(CA_CERT),
            &files::read(&dir.join(CA_CERT))?,
            Access::Public,
        )?;
        context.write(&own.join(CONTEXT))?;
        Ok(pin(&key))
    })?;
    let client = Client {
        role: role.name().to_owned(),
        identity: identity.to_owned(),
        spki_sha256,
    };
    inventory.clients.insert(name.to_owned(), client);
    Ok(())
}

pub(super) fn context(inventory: &Inventory, role: Role) -> ContextFile {
    let nodes = inventory.nodes.iter().map(|node| NodeEndpoint {
        id: node.id,
        endpoint: node.client.clone(),
    });
    ContextFile::for_role(role, [CA_CERT, CERT, KEY], nodes.collect())
}
