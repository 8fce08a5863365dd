//! `eunoe setup cluster`: the authority, the initial nodes and an operator.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use eunoe_cli_common::certificates::{AUTHORITY_VALIDITY, CA_KEY, NODE_VALIDITY, Signer};
use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::{self, Output};
use eunoe_types::Role;
use serde_json::{Value, json};

use super::args::ClusterArgs;
use super::inventory::{Inventory, Node, client_dir, node_dir};
use super::location::Location;
use super::{backup, clients, directory, nodes};

/// The most nodes that can bootstrap a cluster.
const INITIAL_NODES_MAX: usize = 7;
/// With the recommended settings, as many nodes vote as each group has replicas.
const RECOMMENDED_VOTERS: usize = 3;
const OPERATOR: &str = "operator";

pub(super) fn run(output: Output, arguments: ClusterArgs) -> Result<(), Failure> {
    let dir = arguments.dir;
    let locations = arguments.locations;
    if locations.len() > INITIAL_NODES_MAX {
        return Err(Failure::usage(format!(
            "a cluster starts with at most {INITIAL_NODES_MAX} nodes"
        )));
    }
    let recommended = arguments.recommended;
    if recommended && locations.len() < RECOMMENDED_VOTERS {
        return Err(Failure::usage("--recommended needs at least three nodes"));
    }
    let backup = arguments.backup.map(|file| backup::read(&file));
    let realm = match arguments.realm {
        Some(realm) => realm,
        None => hex(&random::<16>()?),
    };
    let mut inventory = Inventory {
        realm,
        policy: arguments.policy,
        data_groups: arguments.data_groups,
        recommended,
        backup: backup.transpose()?,
        no_backup: arguments.no_backup,
        config_dir: arguments.config_dir,
        data_dir: arguments.data_dir,
        last_id: 0,
        nodes: Vec::new(),
        clients: BTreeMap::new(),
        ca_roles: None,
        grants: BTreeMap::new(),
    };
    directory::create(&dir, |staging| fill(&mut inventory, staging, &locations))?;
    let sites: BTreeSet<&String> = locations.iter().map(|location| &location.site).collect();
    if sites.len() < locations.len() {
        output::warn(
            output,
            "several nodes are at one site, and fail together if that site fails",
        );
    }
    report(output, &dir, &inventory)
}

/// Returns the nodes that bootstrap the cluster, and those that join it afterwards.
fn voters_and_spares(inventory: &Inventory) -> (&[Node], &[Node]) {
    let most = match inventory.recommended {
        true => RECOMMENDED_VOTERS,
        false => INITIAL_NODES_MAX,
    };
    inventory.nodes.split_at(most.min(inventory.nodes.len()))
}

fn fill(inventory: &mut Inventory, dir: &Path, locations: &[Location]) -> Result<(), Failure> {
    let signer = Signer::create(dir, &inventory.realm, "Eunoe authority", AUTHORITY_VALIDITY)?;
    for location in locations {
        let id = nodes::reserve_id(inventory, location)?;
        let node = directory::create(&node_dir(dir, id), |own| {
            nodes::certify(&signer, own, id, location)
        })?;
        inventory.nodes.push(node);
    }
    // Every configuration pins the keys of all initial nodes.
    let (voters, spares) = voters_and_spares(inventory);
    let mut initial = Inventory {
        nodes: voters.to_vec(),
        ..inventory.clone()
    };
    for node in voters {
        nodes::configure(&initial, dir, &node_dir(dir, node.id), node, false)?;
    }
    for node in spares {
        initial.nodes = [voters, std::slice::from_ref(node)].concat();
        nodes::configure(&initial, dir, &node_dir(dir, node.id), node, true)?;
    }
    clients::create(
        inventory,
        &signer,
        dir,
        OPERATOR,
        Role::Operator,
        "tenant/*/role/operator",
    )?;
    inventory.write(dir)
}

fn report(output: Output, dir: &Path, inventory: &Inventory) -> Result<(), Failure> {
    let operator = client_dir(dir, OPERATOR);
    let context = operator.join(clients::CONTEXT).display().to_string();
    let node_keys = inventory
        .nodes
        .iter()
        .map(|node| node_dir(dir, node.id).join(nodes::KEY));
    let secrets = [dir.join(CA_KEY), operator.join(clients::KEY)]
        .into_iter()
        .chain(node_keys);
    let secrets: Vec<String> = secrets.map(|path| path.display().to_string()).collect();
    let described: Vec<Value> = inventory
        .nodes
        .iter()
        .map(|node| nodes::describe(dir, node))
        .collect();
    let mut json =
        json!({"realm": inventory.realm, "nodes": described, "context": context, "secrets": secrets});
    let (_, spares) = voters_and_spares(inventory);
    let additions = Vec::from_iter(spares.iter().map(|node| nodes::add_command(dir, node)));
    if !additions.is_empty() {
        json["add_spares"] = json!(additions);
    }
    output::result(output, &json, || {
        let lines: Vec<String> = inventory
            .nodes
            .iter()
            .map(|node| nodes::line(dir, node))
            .collect();
        let growth = match inventory.nodes.len() {
            0..=3 => String::new(),
            _ if inventory.recommended => {
                format!(
                    "\nOnce all nodes run, add the spares:\n  {}",
                    additions.join("\n  ")
                )
            }
            _ => "\nEvery node stores all data until you run `eunoe cluster set-replicas 3`".to_owned(),
        };
        format!(
            "realm {}\n{}\noperator context: {context}\nsecret: {}\n\
             next: copy each node's files to {} on its machine, start it, and delete its node.key here. One \
             node's key is enough to take over the cluster. Keep ca.key, which can issue any identity, and \
             run `eunoe setup renew` weekly: node certificates expire after {} days{growth}",
            inventory.realm,
            lines.join("\n"),
            secrets.join(" "),
            inventory.config_dir,
            NODE_VALIDITY.days_after
        )
    })
}
