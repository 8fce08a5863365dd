//! A node's key, certificate and configuration; `eunoe setup node` and `eunoe setup forget`.

use std::path::{Path, PathBuf};

use eunoe_cli_common::certificates::{CA_CERT, NODE_VALIDITY, SERVER_NAME, Signer, create_key, pin};
use eunoe_cli_common::config_tables::{Listen, Member, Placement, Tls};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::output::{self, Output};
use rcgen::PublicKeyData;
use serde::Serialize;
use serde_json::{Value, json};

use super::inventory::{Inventory, Node, node_dir};
use super::location::Location;
use super::{directory, grants};

pub(super) const CERT: &str = "node.pem";
pub(super) const KEY: &str = "node.key";
/// The most members that a joining node's configuration may list.
const MEMBERS_MAX: usize = 64;

#[derive(Serialize)]
struct Config<'a> {
    node_id: u64,
    realm: &'a str,
    site: &'a str,
    data_dir: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    data_groups: Option<u32>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    recommended: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    no_backup: bool,
    join: bool,
    placement: Placement<'a>,
    listen: Listen<'a>,
    tls: Tls,
    backup: Option<&'a toml::Table>,
    members: Vec<Member<'a>>,
}

/// `eunoe setup node`
pub(super) fn add(output: Output, dir: &Path, location: &Location) -> Result<(), Failure> {
    let (mut inventory, signer, _lock) = Inventory::open(dir)?;
    if inventory.nodes.len() >= MEMBERS_MAX {
        return Err(Failure::usage(format!(
            "{MEMBERS_MAX} nodes are listed already: run `eunoe setup forget` for those that were removed"
        )));
    }
    let id = reserve_id(&mut inventory, location)?;
    let own = node_dir(dir, id);
    let node = directory::create(&own, |staging| {
        let node = certify(&signer, staging, id, location)?;
        inventory.nodes.push(node.clone());
        configure(&inventory, dir, staging, &node, true)?;
        Ok(node)
    })?;
    inventory.write_or_remove(dir, &own)?;
    signer.warn_if_outlived(output, NODE_VALIDITY);
    let certificate = own.join(CERT).display().to_string();
    let mut json = describe(dir, &node);
    json["certificate"] = json!(certificate);
    output::result(output, &json, || {
        let own = own.display();
        let vote = match inventory.recommended {
            true => format!(
                "It is then a spare. If there are fewer than three voters, run `eunoe cluster promote {id}`"
            ),
            false => format!(
                "  eunoe cluster promote {id}\n\
                 Three or five voters are enough. After `eunoe cluster set-replicas 3`, a node adds capacity without a vote"
            ),
        };
        format!(
            "{}\nnext: copy {own} to the node, start it, delete the secret {own}/{KEY} here, and run\n  {}\n{vote}",
            line(dir, &node),
            add_command(dir, &node)
        )
    })
}

/// Returns the command that admits a node to the running cluster.
pub(super) fn add_command(dir: &Path, node: &Node) -> String {
    let certificate = node_dir(dir, node.id).join(CERT).display().to_string();
    format!(
        "eunoe cluster add --certificate {} --client {} --peer {}",
        shell_word(&certificate),
        shell_word(&node.client),
        shell_word(&node.peer)
    )
}

/// `eunoe setup forget`
pub(super) fn forget(output: Output, dir: &Path, id: u64) -> Result<(), Failure> {
    let (mut inventory, _lock) = Inventory::open_without_authority(dir)?;
    if !inventory.nodes.iter().any(|node| node.id == id) {
        return Err(Failure::usage(format!("{} lists no node {id}", dir.display())));
    }
    inventory.nodes.retain(|node| node.id != id);
    inventory.write(dir)?;
    output::result(output, &json!({"forgotten": id}), || {
        format!("node {id} is forgotten here; only `eunoe cluster remove` removes it from the cluster")
    })
}

/// Checks that a node may be at `location`, and returns its id.
pub(super) fn reserve_id(inventory: &mut Inventory, location: &Location) -> Result<u64, Failure> {
    location.check_country(&inventory.policy)?;
    for node in &inventory.nodes {
        let mut used = [&node.client, &node.peer, &node.admin].into_iter();
        if let Some(address) = used.find(|address| location.addresses.contains(address)) {
            return Err(Failure::usage(format!("node {} already uses {address}", node.id)));
        }
    }
    let id = inventory.last_id.checked_add(1);
    inventory.last_id = id.ok_or_else(|| Failure::usage("all node ids are used"))?;
    Ok(u64::from(inventory.last_id))
}

/// Writes a new key and its certificate to the node's directory.
pub(super) fn certify(signer: &Signer, own: &Path, id: u64, location: &Location) -> Result<Node, Failure> {
    let key = create_key(&own.join(KEY))?;
    let node = at(id, location, pin(&key));
    files::write(&own.join(CERT), &sign(signer, &node, &key)?, Access::Public)?;
    Ok(node)
}

/// Describes a node at a location.
pub(super) fn at(id: u64, location: &Location, spki_sha256: String) -> Node {
    let [client, peer, admin] = location.addresses.clone();
    Node {
        id,
        site: location.site.clone(),
        client,
        peer,
        admin,
        spki_sha256,
    }
}

pub(super) fn sign(signer: &Signer, node: &Node, key: &impl PublicKeyData) -> Result<String, Failure> {
    signer.sign_node(key, node.id, node.site.as_str(), &[SERVER_NAME], NODE_VALIDITY)
}

/// Writes the CA certificate and the configuration to the node's directory, `own`.
pub(super) fn configure(
    inventory: &Inventory,
    dir: &Path,
    own: &Path,
    node: &Node,
    join: bool,
) -> Result<(), Failure> {
    files::write(
        &own.join(CA_CERT),
        &files::read(&dir.join(CA_CERT))?,
        Access::Public,
    )?;
    let on_machine = |template: &str| PathBuf::from(template.replace("{id}", &node.id.to_string()));
    let config_dir = on_machine(&inventory.config_dir);
    let members = inventory.nodes.iter().map(|member| Member {
        node_id: member.id,
        client: &member.client,
        peer: &member.peer,
        spki_sha256: &member.spki_sha256,
        site: &member.site,
    });
    let config = Config {
        node_id: node.id,
        realm: &inventory.realm,
        site: &node.site,
        data_dir: on_machine(&inventory.data_dir),
        data_groups: inventory.data_groups,
        recommended: inventory.recommended,
        no_backup: inventory.no_backup,
        join,
        placement: Placement {
            policy: &inventory.policy,
        },
        listen: Listen {
            client: &node.client,
            peer: &node.peer,
            admin: &node.admin,
        },
        tls: Tls {
            ca: config_dir.join(CA_CERT),
            cert: config_dir.join(CERT),
            key: config_dir.join(KEY),
            certificate_days_max: None,
        },
        backup: inventory.backup.as_ref(),
        members: members.collect(),
    };
    let path = own.join("eunoed.toml");
    let text = toml::to_string(&config).map_err(|error| Failure::file("write", &path, &error))?;
    files::write(&path, &text, Access::Public)?;
    match inventory.ca_roles.is_some() || !inventory.grants.is_empty() {
        true => grants::configure(own, &Inventory::default(), inventory),
        false => Ok(()),
    }
}

/// Describes a node for `--output json`.
pub(super) fn describe(dir: &Path, node: &Node) -> Value {
    json!({
        "id": node.id,
        "site": node.site,
        "client": node.client,
        "peer": node.peer,
        "admin": node.admin,
        "spki_sha256": node.spki_sha256,
        "dir": node_dir(dir, node.id).display().to_string(),
    })
}

/// Describes a node in one line.
pub(super) fn line(dir: &Path, node: &Node) -> String {
    let own = node_dir(dir, node.id);
    format!(
        "node {}  {}  {}  {}",
        node.id,
        node.client,
        node.site,
        own.display()
    )
}

/// Quotes text if a shell would otherwise split or expand it.
pub(super) fn shell_word(text: &str) -> String {
    if text
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "/.:-_".contains(c))
    {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}
