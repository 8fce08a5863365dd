//! `eunoe setup renew`: new certificates for the public keys in the old ones, or for a node's new key.

use std::path::{Path, PathBuf};

use eunoe_cli_common::certificates::{NODE_VALIDITY, Signer, create_key, pin, public_key};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::output::{self, Output};
use eunoe_types::Role;
use rcgen::SubjectPublicKeyInfo;
use serde_json::json;

use super::inventory::{Inventory, client_dir, node_dir};
use super::{clients, nodes};

/// A certificate's file and its new content.
pub(super) type Renewed = (PathBuf, String);

pub(super) fn run(output: Output, dir: &Path, client: Option<&str>) -> Result<(), Failure> {
    let (inventory, signer, _lock) = Inventory::open(dir)?;
    // Everything is signed before anything is written, so that a refusal changes no file.
    let (renewed, validity) = match client {
        Some(name) => (
            vec![renew_client(&inventory, &signer, dir, name)?],
            clients::VALIDITY,
        ),
        None => (renew_nodes(&inventory, &signer, dir)?, NODE_VALIDITY),
    };
    let paths = Vec::from_iter(write(renewed)?.iter().map(|path| path.display().to_string()));
    signer.warn_if_outlived(output, validity);
    let days = validity.days_after;
    output::result(
        output,
        &json!({"certificates": paths, "valid_days": days}),
        || {
            format!(
                "valid for {days} days: {}\nnext: copy each certificate to its machine",
                paths.join(" ")
            )
        },
    )
}

/// Writes a new key and its certificate to a node's directory. The inventory is written last, so that after
/// an interruption a plain renewal is refused until this is repeated.
pub(super) fn replace_key(output: Output, dir: &Path, id: u64) -> Result<(), Failure> {
    let (mut inventory, signer, _lock) = Inventory::open(dir)?;
    let node = inventory.nodes.iter_mut().find(|node| node.id == id);
    let node = node.ok_or_else(|| Failure::usage(format!("{} lists no node {id}", dir.display())))?;
    let [key_path, path] = [nodes::KEY, nodes::CERT].map(|name| node_dir(dir, id).join(name));
    let key = create_key(&key_path)?;
    files::write(&path, &nodes::sign(&signer, node, &key)?, Access::Public)?;
    node.spki_sha256 = pin(&key);
    inventory.write(dir)?;
    signer.warn_if_outlived(output, NODE_VALIDITY);
    let key_path = key_path.display().to_string();
    let path = path.display().to_string();
    let days = NODE_VALIDITY.days_after;
    let json = json!({"certificates": [path], "key": key_path, "spki_sha256": pin(&key), "valid_days": days});
    output::result(output, &json, || {
        format!(
            "valid for {days} days: {path}\nnext: run `eunoe cluster change-key --certificate {path} --role \
             operator`, then move the certificate's key, {key_path}, to the node and copy the certificate"
        )
    })
}

/// Writes the files, and returns their paths.
pub(super) fn write(renewed: Vec<Renewed>) -> Result<Vec<PathBuf>, Failure> {
    let mut paths = Vec::new();
    for (path, certificate) in renewed {
        files::write(&path, &certificate, Access::Public)?;
        paths.push(path);
    }
    Ok(paths)
}

pub(super) fn renew_nodes(
    inventory: &Inventory,
    signer: &Signer,
    dir: &Path,
) -> Result<Vec<Renewed>, Failure> {
    let mut renewed = Vec::new();
    for node in &inventory.nodes {
        let path = node_dir(dir, node.id).join(nodes::CERT);
        let key = pinned_key(&path, &node.spki_sha256)?;
        renewed.push((path, nodes::sign(signer, node, &key)?));
    }
    Ok(renewed)
}

pub(super) fn renew_client(
    inventory: &Inventory,
    signer: &Signer,
    dir: &Path,
    name: &str,
) -> Result<Renewed, Failure> {
    let client = inventory.clients.get(name);
    let client = client.ok_or_else(|| Failure::usage(format!("{} lists no client {name}", dir.display())))?;
    let role = Role::from_name(&client.role);
    let role = role.ok_or_else(|| Failure::usage(format!("client {name} has an unknown role")))?;
    let path = client_dir(dir, name).join(clients::CERT);
    let key = pinned_key(&path, &client.spki_sha256)?;
    Ok((
        path,
        signer.sign_client(&key, role, &client.identity, clients::VALIDITY)?,
    ))
}

/// Reads a certificate's public key. Without the comparison, a misplaced file would give its key another
/// identity.
fn pinned_key(path: &Path, spki_sha256: &str) -> Result<SubjectPublicKeyInfo, Failure> {
    let key = public_key(path)?;
    if pin(&key) != spki_sha256 {
        return Err(Failure::file(
            "renew",
            path,
            &"its key is not the one that setup.toml lists",
        ));
    }
    Ok(key)
}
