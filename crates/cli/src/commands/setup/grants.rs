//! `eunoe setup grant`: the issuers and authorities that the nodes trust, each for some roles and tenants.

use std::path::Path;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::output::{self, Output};
use eunoe_types::{Grant, GrantError, IssuedPeople, TenantId};
use serde_json::json;
use toml::{Table, Value};

use super::args::{GrantCommand, IssuerSettings};
use super::inventory::{Inventory, Source, node_dir};
use super::key_set;

const CONFIG: &str = "eunoed.toml";
/// Nodes accept this many issuers, and as many authorities.
const SOURCES_MAX: usize = 16;

pub(super) fn run(output: Output, command: GrantCommand) -> Result<(), Failure> {
    let dir = match &command {
        GrantCommand::Issuer { entry, .. }
        | GrantCommand::Authority { entry, .. }
        | GrantCommand::Remove(entry) => entry.dir.clone(),
        GrantCommand::Own { dir, .. } => dir.clone(),
    };
    let (old, _lock) = Inventory::open_without_authority(&dir)?;
    let new = changed(old.clone(), command, output)?;
    let mut configured = Vec::new();
    // The inventory is written last, so that the command can be repeated after an interruption.
    for own in new.nodes.iter().map(|node| node_dir(&dir, node.id)) {
        if own.join(CONFIG).is_file() {
            configure(&own, &old, &new)?;
            configured.push(own.display().to_string());
        } else {
            output::warn(
                output,
                &format!(
                    "{} has no {CONFIG}, so configure that node by hand",
                    own.display()
                ),
            );
        }
    }
    new.write(&dir)?;
    output::result(output, &json!({"nodes": configured}), || {
        format!(
            "next: copy {CONFIG} and any grant-* files from {} to their nodes, run `eunoed check-config`, and restart \
             one node at a time",
            configured.join(" ")
        )
    })
}

fn changed(mut inventory: Inventory, command: GrantCommand, output: Output) -> Result<Inventory, Failure> {
    match command {
        GrantCommand::Issuer {
            entry,
            jwks_file,
            settings,
        } => {
            inventory.grants.remove(&entry.name);
            check_issuer(&inventory, &settings)?;
            let jwks = jwks_file.map(|path| key_set::read(&path, output)).transpose()?;
            inventory
                .grants
                .insert(entry.name, Source::Issuer { settings, jwks });
        }
        GrantCommand::Authority { entry, ca, scope } => {
            grant(&scope.roles, Some(&scope.tenants))?;
            let found = eunoe_types::pem::certificates(&files::read_at_most(&ca, 1 << 20)?);
            let found = found.map_err(|problem| Failure::file("use", &ca, &format!("it {problem}")))?;
            // The file may also have a key, which must not reach the nodes.
            let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
            let block = |der: &[u8]| pem::encode_config(&pem::Pem::new("CERTIFICATE", der), config);
            let ca = String::from_iter(found.iter().map(|der| block(der)));
            inventory
                .grants
                .insert(entry.name, Source::Authority { settings: scope, ca });
        }
        GrantCommand::Own { roles, .. } => {
            grant(&roles, None)?;
            if let Some((name, client)) = inventory.clients.iter().find(|(_, it)| !roles.contains(&it.role)) {
                return Err(Failure::usage(format!(
                    "client {name} has the role {}: add that role, or run `eunoe setup forget --client {name}`",
                    client.role
                )));
            }
            inventory.ca_roles = Some(roles);
        }
        GrantCommand::Remove(entry) => {
            let unknown = || Failure::usage(format!("{} lists no grant {}", entry.dir.display(), entry.name));
            inventory.grants.remove(&entry.name).ok_or_else(unknown)?;
        }
    }
    match inventory.grants.len() <= SOURCES_MAX {
        true => Ok(inventory),
        false => Err(Failure::usage(format!(
            "{SOURCES_MAX} issuers and authorities are listed already"
        ))),
    }
}

fn grant(roles: &[String], tenants: Option<&[String]>) -> Result<Grant, Failure> {
    Grant::parse(Some(roles), tenants).map_err(|error| match error {
        GrantError::Roles(problem) => Failure::usage(format!("--roles {problem}")),
        GrantError::Tenants(problem) => Failure::usage(format!("--tenants {problem}")),
    })
}

fn check_issuer(others: &Inventory, new: &IssuerSettings) -> Result<(), Failure> {
    let grant = grant(&new.scope.roles, Some(&new.scope.tenants))?;
    let is_granted = |name: &String| TenantId::new(name).is_ok_and(|it| grant.has_tenant(Some(&it)));
    if !new.default_tenant.as_ref().is_none_or(is_granted) {
        return Err(Failure::usage("--default-tenant must be one of --tenants"));
    }
    for (name, source) in &others.grants {
        let Source::Issuer { settings, .. } = source else {
            continue;
        };
        if settings.issuer == new.issuer {
            return Err(Failure::usage(format!(
                "this issuer is listed already, as {name}"
            )));
        }
        let other = self::grant(&settings.scope.roles, Some(&settings.scope.tenants))?;
        if people(settings, &other).confuses(&people(new, &grant)) {
            return Err(Failure::usage(format!(
                "users of this issuer and of {name} could be taken for one person: give each a --subject-prefix of its \
                 own, or both --shared-references if a subject means one person in both. To change two listed issuers, \
                 remove one first"
            )));
        }
    }
    Ok(())
}

fn people<'a>(settings: &'a IssuerSettings, grant: &'a Grant) -> IssuedPeople<'a> {
    IssuedPeople {
        grant,
        subject_prefix: settings.subject_prefix.as_deref().unwrap_or_default(),
        shared_references: settings.shared_references,
    }
}

/// An issuer or an authority in a node's configuration.
struct Entry<'a> {
    /// The table and the array that list it.
    list: (&'static str, &'static str),
    /// The key that distinguishes it from the others.
    id: &'static str,
    keys: Table,
    /// The name and the content of its file.
    file: Option<(String, &'a str)>,
}

fn entries<'a>(inventory: &'a Inventory, on_machine: &Path) -> Result<Vec<Entry<'a>>, toml::ser::Error> {
    let entry = |(name, source): (&String, &'a Source)| {
        let (list, id, mut keys, (key, extension, content)) = match source {
            Source::Issuer { settings, jwks } => (
                ("identity", "issuers"),
                "issuer",
                Table::try_from(settings)?,
                ("jwks_file", "json", jwks.as_ref()),
            ),
            Source::Authority { settings, ca } => (
                ("tls", "client_authorities"),
                "ca",
                Table::try_from(settings)?,
                ("ca", "pem", Some(ca)),
            ),
        };
        let file = content.map(|content| (format!("grant-{name}.{extension}"), content.as_str()));
        let path = file
            .as_ref()
            .map(|(name, _)| on_machine.join(name).display().to_string());
        keys.extend(path.map(|path| (key.to_owned(), path.into())));
        Ok(Entry { list, id, keys, file })
    };
    inventory.grants.iter().map(entry).collect()
}

/// Changes the files in a node's directory from the grants of `old` to those of `new`. Other entries stay.
pub(super) fn configure(own: &Path, old: &Inventory, new: &Inventory) -> Result<(), Failure> {
    let path = own.join(CONFIG);
    let invalid = |problem: &dyn std::fmt::Display| Failure::file("change", &path, &problem);
    let mut config: Table =
        toml::from_str(&files::read(&path)?).map_err(|error| invalid(&error.message()))?;
    let tls = config.get_mut("tls").and_then(Value::as_table_mut);
    let tls = tls.ok_or_else(|| invalid(&"it has no [tls]"))?;
    tls.extend(
        new.ca_roles
            .clone()
            .map(|roles| ("ca_roles".to_owned(), roles.into())),
    );
    let ca = tls.get("ca").and_then(Value::as_str).unwrap_or_default();
    let on_machine = files::directory_of(Path::new(ca)).to_owned();
    let [old, new] = [old, new].map(|it| entries(it, &on_machine).map_err(|error| invalid(&error)));
    let old = old?;
    let new = new?;
    for (entry, is_kept) in old
        .iter()
        .map(|it| (it, false))
        .chain(new.iter().map(|it| (it, true)))
    {
        let table = config
            .entry(entry.list.0)
            .or_insert(Value::Table(Table::new()))
            .as_table_mut();
        let list = table.and_then(|it| {
            it.entry(entry.list.1)
                .or_insert(Value::Array(Vec::new()))
                .as_array_mut()
        });
        let list = list.ok_or_else(|| invalid(&format!("its {} is not an array of tables", entry.list.1)))?;
        list.retain(|other| other.get(entry.id) != entry.keys.get(entry.id));
        list.extend(is_kept.then(|| entry.keys.clone().into()));
        match &entry.file {
            Some((name, content)) if is_kept => files::write(&own.join(name), content, Access::Public)?,
            Some((name, _)) => files::remove(&own.join(name))?,
            None => {}
        }
    }
    files::write(
        &path,
        &toml::to_string(&config).map_err(|error| invalid(&error))?,
        Access::Public,
    )
}
