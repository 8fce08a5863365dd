//! `eunoe setup authority`: renews the authority, or replaces it in three stages. After each stage the operator
//! copies files, and any mix of the files from before and after it works together.

use std::fs;
use std::path::{Path, PathBuf};

use eunoe_cli_common::certificates::{AUTHORITY_VALIDITY, CA_CERT, CA_KEY, Signer, public_key};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self};
use eunoe_cli_common::output::{self, Output};
use serde_json::json;

use super::args::AuthorityCommand;
use super::inventory::{self, Inventory, client_dir, node_dir};
use super::renewal;
use super::replacement::{self, OLD_CERT, Progress, Stage};

const PEM_END: &str = "-----END CERTIFICATE-----";

/// The result of a command.
struct Done {
    /// The renewed or new authority.
    authority: Signer,
    /// The public files that were written.
    files: Vec<PathBuf>,
    /// What the operator does next.
    next: String,
}

type Step = fn(&Path, &Inventory) -> Result<Done, Failure>;

pub(super) fn run(output: Output, command: AuthorityCommand) -> Result<(), Failure> {
    let (dir, step) = match command {
        AuthorityCommand::Renew { dir } => (dir, renew as Step),
        AuthorityCommand::Trust { dir } => (dir, trust as Step),
        AuthorityCommand::Reissue { dir } => (dir, reissue as Step),
        AuthorityCommand::Finish { dir } => (dir, finish as Step),
    };
    let _lock = inventory::lock(&dir)?;
    // The Helm chart's authority has no inventory, because the chart issues the certificates.
    let has_inventory = Inventory::is_in(&dir);
    let inventory = match has_inventory {
        true => Inventory::read(&dir)?,
        false => Inventory::default(),
    };
    let done = step(&dir, &inventory)?;
    if !has_inventory {
        let dir = dir.display();
        output::warn(
            output,
            &format!("{dir} has no setup.toml, so no file of a node or client was written"),
        );
    }
    let paths = Vec::from_iter(done.files.iter().map(|path| path.display().to_string()));
    let id = done.authority.id();
    let next = done.next;
    let json = json!({"authority": id, "files": paths, "next": next});
    output::result(output, &json, || {
        format!("authority {id}\nwritten: {}\nnext: {next}", paths.join(" "))
    })
}

fn renew(dir: &Path, inventory: &Inventory) -> Result<Done, Failure> {
    if let Some(progress) = Progress::read(dir)?.filter(|progress| !progress.is_over()) {
        return Err(progress.refusal());
    }
    let authority = Signer::open(dir, &inventory.realm)?;
    // The operator may have added other authorities after the first.
    let trusted = files::read(&dir.join(CA_CERT))?;
    let others = trusted
        .split_once(PEM_END)
        .map_or("", |(_, rest)| rest.trim_start());
    let renewed = format!("{}{others}", authority.renew(AUTHORITY_VALIDITY)?);
    Ok(Done {
        files: write_trusted(dir, inventory, &renewed)?,
        next: format!(
            "copy {CA_CERT} to every node and every client. It is valid for {} days",
            AUTHORITY_VALIDITY.days_after
        ),
        authority,
    })
}

fn trust(dir: &Path, inventory: &Inventory) -> Result<Done, Failure> {
    if replacement::check_order(dir, Stage::Trust)?.is_none() {
        // The old key is not needed, because its loss is a reason to replace the authority.
        public_key(&dir.join(CA_CERT))?;
        replacement::start(dir, &inventory.realm)?;
    }
    let own = replacement::own_dir(dir);
    let authority = Signer::open(&own, &inventory.realm)?;
    // The old certificate stays first, next to its key.
    let old = files::read(&own.join(OLD_CERT))?;
    let new = files::read(&own.join(CA_CERT))?;
    let both = format!("{}\n{new}", old.trim_end());
    Ok(Done {
        files: replacement::run_stage(dir, Stage::Trust, || write_trusted(dir, inventory, &both))?,
        next: format!(
            "copy {CA_CERT} to every node and every client. Once `eunoe doctor` shows all nodes trusting {}, run \
             `eunoe setup authority reissue`",
            authority.id()
        ),
        authority,
    })
}

fn reissue(dir: &Path, inventory: &Inventory) -> Result<Done, Failure> {
    replacement::check_order(dir, Stage::Reissue)?;
    let authority = Signer::open(&replacement::own_dir(dir), &inventory.realm)?;
    // Everything is signed before anything is written, so that a refusal changes no file.
    let mut renewed = renewal::renew_nodes(inventory, &authority, dir)?;
    for name in inventory.clients.keys() {
        let signed = renewal::renew_client(inventory, &authority, dir, name);
        renewed.push(signed.map_err(|failure| {
            Failure::local(format!(
                "{failure}. Put the file back, or run `eunoe setup forget --client {name}`"
            ))
        })?);
    }
    Ok(Done {
        files: replacement::run_stage(dir, Stage::Reissue, || renewal::write(renewed))?,
        next: format!(
            "copy each certificate to its node or client. Once every client has its own and `eunoe doctor` shows \
             all nodes certified by {}, run `eunoe setup authority finish`",
            authority.id()
        ),
        authority,
    })
}

fn finish(dir: &Path, inventory: &Inventory) -> Result<Done, Failure> {
    let files = match replacement::check_order(dir, Stage::Finish)? {
        Some(progress) => install(dir, inventory, progress)?,
        // The authority may have been renewed since.
        None => write_trusted(dir, inventory, &files::read(&dir.join(CA_CERT))?)?,
    };
    Ok(Done {
        authority: Signer::open(dir, &inventory.realm)?,
        files,
        next: format!(
            "copy {CA_CERT} to every node and every client. A node then refuses the old authority's certificates \
             and ends their connections"
        ),
    })
}

/// Puts the new authority in the place of the old one. An interrupted run may have moved the key already.
fn install(dir: &Path, inventory: &Inventory, progress: Progress) -> Result<Vec<PathBuf>, Failure> {
    let own = replacement::own_dir(dir);
    let new_key = own.join(CA_KEY);
    let must_move = progress.stage == Stage::Reissue || new_key.exists();
    if must_move {
        // The old key is overwritten only by a usable one.
        Signer::open(&own, &inventory.realm)?;
    }
    let trusted = files::read(&own.join(CA_CERT))?;
    replacement::run_stage(dir, Stage::Finish, || {
        if must_move {
            fs::rename(&new_key, dir.join(CA_KEY))
                .map_err(|error| Failure::file("move", &new_key, &error))?;
        }
        write_trusted(dir, inventory, &trusted)
    })
}

/// Writes `ca.pem`, and its copy for each node and client whose directory is still here.
fn write_trusted(dir: &Path, inventory: &Inventory, trusted: &str) -> Result<Vec<PathBuf>, Failure> {
    let nodes = inventory.nodes.iter().map(|node| node_dir(dir, node.id));
    let clients = inventory.clients.keys().map(|name| client_dir(dir, name));
    let dirs = std::iter::once(dir.to_owned()).chain(nodes).chain(clients);
    let dirs = dirs.filter(|own| own.is_dir());
    renewal::write(dirs.map(|own| (own.join(CA_CERT), trusted.to_owned())).collect())
}
