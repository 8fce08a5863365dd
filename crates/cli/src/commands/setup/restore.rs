//! `eunoe setup restore`: the files of the nodes that replace a whole cluster, and `restore.toml`, which lists them.

use std::path::{Path, PathBuf};

use eunoe_cli_common::certificates::{NODE_VALIDITY, Signer};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::output::{self, Output};
use eunoe_types::Role;
use serde::{Deserialize, Serialize};
use serde_json::json;
use toml::{Table, Value};

use super::args::RestoreArgs;
use super::inventory::{Inventory, Node, client_dir, node_dir};
use super::location::Location;
use super::{clients, directory, nodes};

const FILE: &str = "restore.toml";
const CONFIG: &str = "eunoed.toml";
/// The keys of an old configuration that describe its node.
const OWN_KEYS: [&str; 9] = [
    "node_id",
    "site",
    "data_dir",
    "join",
    "recovery",
    "restored",
    "trusted_voters",
    "listen",
    "members",
];

/// The contents of `restore.toml`.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Plan {
    /// Whether `eunoe cluster finish-restore` has completed.
    pub(crate) is_finished: bool,
    /// The new nodes. The first one restores the backup.
    pub(crate) nodes: Vec<Node>,
}

impl Plan {
    pub(crate) fn read(dir: &Path) -> Result<Self, Failure> {
        let path = dir.join(FILE);
        if !path.is_file() {
            let dir = dir.display();
            return Err(Failure::usage(format!(
                "{dir} has no {FILE}: run `eunoe setup restore` first"
            )));
        }
        files::read_toml(&path)
    }

    fn write(&self, dir: &Path) -> Result<(), Failure> {
        write_toml(&dir.join(FILE), self)
    }

    pub(crate) fn certificate(dir: &Path, node: &Node) -> PathBuf {
        node_dir(dir, node.id).join(nodes::CERT)
    }

    /// Forgets the old nodes, whose certificates had to be renewable until they had released their shares, and gives
    /// the clients' contexts the new addresses.
    pub(crate) fn finish(mut self, dir: &Path) -> Result<(), Failure> {
        let (mut inventory, _lock) = Inventory::open_without_authority(dir)?;
        let first = self.nodes.first().map_or(0, |node| node.id);
        inventory.nodes.retain(|node| node.id >= first);
        inventory.write(dir)?;
        for (name, client) in &inventory.clients {
            let context = client_dir(dir, name).join(clients::CONTEXT);
            if let Some(role) = Role::from_name(&client.role).filter(|_| context.is_file()) {
                clients::context(&inventory, role).update(&context)?;
            }
        }
        self.is_finished = true;
        self.write(dir)
    }

    fn is_for(&self, locations: &[Location]) -> bool {
        let planned = self.nodes.iter().map(|node| (&node.client, &node.site));
        !self.is_finished && planned.eq(locations.iter().map(|it| (&it.addresses[0], &it.site)))
    }
}

fn write_toml(path: &Path, content: &impl Serialize) -> Result<(), Failure> {
    let text = toml::to_string(content).map_err(|error| Failure::file("write", path, &error))?;
    files::write(path, &text, Access::Public)
}

fn read_table(path: &Path) -> Result<Table, Failure> {
    files::read_toml(path)
}

/// Returns the settings of an old node that apply to every node.
fn read_settings(path: &Path, realm: &str) -> Result<Table, Failure> {
    let mut old = read_table(path)?;
    let file = path.display();
    if !old
        .get("realm")
        .and_then(Value::as_str)
        .is_some_and(|it| it.eq_ignore_ascii_case(realm))
    {
        return Err(Failure::usage(format!(
            "{file} is not the configuration of a node of realm {realm}"
        )));
    }
    if !old.get("backup").is_some_and(Value::is_table) {
        return Err(Failure::usage(format!(
            "{file} has no [backup]: give the file with which an old node ran"
        )));
    }
    old.retain(|key, _| !OWN_KEYS.contains(&key));
    Ok(old)
}

pub(super) fn run(output: Output, arguments: RestoreArgs) -> Result<(), Failure> {
    let dir = &arguments.dir;
    let (mut inventory, signer, _lock) = Inventory::open(dir)?;
    let settings = read_settings(&arguments.like, &inventory.realm)?;
    inventory.config_dir = arguments.config_dir.unwrap_or(inventory.config_dir);
    inventory.data_dir = arguments.data_dir.unwrap_or(inventory.data_dir);
    let mut plan = match dir.join(FILE).exists() {
        true => Plan::read(dir)?,
        false => Plan::default(),
    };
    if !plan.is_for(&arguments.locations) {
        if let Some(first) = plan.nodes.first().filter(|_| !plan.is_finished) {
            let id = first.id;
            let warning = format!(
                "this replaces an unfinished restore: keep the disk of node {id}, which may have the only root key"
            );
            output::warn(output, &warning);
        }
        plan = certify(&mut inventory, &signer, dir, &arguments.locations)?;
    }
    inventory.write(dir)?;
    plan.write(dir)?;
    configure(&inventory, dir, &plan, &settings)?;
    signer.warn_if_outlived(output, NODE_VALIDITY);
    if settings.contains_key("vault") {
        output::warn(
            output,
            "every new node has the old node's [vault]: give each its own token or key server",
        );
    }
    report(output, dir, &inventory, &plan)
}

/// Gives each location a new id and key. An old node may have had the same address.
fn certify(
    inventory: &mut Inventory,
    signer: &Signer,
    dir: &Path,
    locations: &[Location],
) -> Result<Plan, Failure> {
    let mut new = Inventory {
        nodes: Vec::new(),
        ..inventory.clone()
    };
    for location in locations {
        let id = nodes::reserve_id(&mut new, location)?;
        new.nodes.push(nodes::at(id, location, String::new()));
    }
    // The ids stay used even if this fails, because some directories may exist by then.
    inventory.last_id = new.last_id;
    inventory.write(dir)?;
    for (node, location) in new.nodes.iter_mut().zip(locations) {
        *node = directory::create(&node_dir(dir, node.id), |own| {
            nodes::certify(signer, own, node.id, location)
        })?;
    }
    inventory.nodes.extend(new.nodes.clone());
    Ok(Plan {
        is_finished: false,
        nodes: new.nodes,
    })
}

/// Writes the configurations.
fn configure(inventory: &Inventory, dir: &Path, plan: &Plan, settings: &Table) -> Result<(), Failure> {
    // The old node's settings are more recent than those of the first setup.
    let mut new = Inventory {
        recommended: false,
        backup: None,
        no_backup: false,
        ..inventory.clone()
    };
    for (at, node) in plan.nodes.iter().enumerate() {
        // The first node starts as a cluster of one.
        new.nodes = if at == 0 {
            vec![node.clone()]
        } else {
            plan.nodes.clone()
        };
        let own = node_dir(dir, node.id);
        nodes::configure(&new, dir, &own, node, at > 0)?;
        let mut config = read_table(&own.join(CONFIG))?;
        for (key, old) in settings {
            match (config.get_mut(key), old) {
                (Some(Value::Table(tls)), Value::Table(old)) if key == "tls" => {
                    old.iter()
                        .for_each(|(key, value)| _ = tls.entry(key).or_insert(value.clone()));
                }
                _ => _ = config.insert(key.clone(), old.clone()),
            }
        }
        config.extend((at == 0).then(|| ("restored".to_owned(), true.into())));
        write_toml(&own.join(CONFIG), &config)?;
    }
    Ok(())
}

fn report(output: Output, dir: &Path, inventory: &Inventory, plan: &Plan) -> Result<(), Failure> {
    let first = plan.nodes.first().map_or(0, |node| node.id);
    let word = nodes::shell_word(&dir.display().to_string());
    let spread = if plan.nodes.len() > 3 { " --spread" } else { "" };
    let in_place = inventory.config_dir.replace("{id}", "ID");
    let staged = format!("{in_place}/new");
    let of_first = inventory.config_dir.replace("{id}", &first.to_string());
    let next = format!(
        "copy each node's files to {staged} on its machine, and delete its node.key here. Give them and the data volume \
         to the user eunoe. Then run\n  \
         on each old node with a vault, stopped, with the {CONFIG} of any new node:\n    \
         runuser -u eunoe -- eunoed release-share --to {staged}/{CONFIG}\n  \
         meanwhile on node {first}:\n    runuser -u eunoe -- eunoed restore --staged {of_first}/new{spread}\n  \
         once that is complete, on all new nodes:\n    mv {staged}/* {in_place}/\n    systemctl enable --now eunoed\n  \
         and here:\n    eunoe cluster finish-restore {word}"
    );
    let described = Vec::from_iter(plan.nodes.iter().map(|node| nodes::describe(dir, node)));
    output::result(output, &json!({"nodes": described, "next": next}), || {
        let lines = Vec::from_iter(plan.nodes.iter().map(|node| nodes::line(dir, node)));
        format!("{}\nnext: {next}", lines.join("\n"))
    })
}
