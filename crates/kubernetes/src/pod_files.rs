//! `eunoe kubernetes configure`, a node's init container. It completes the chart's configuration from the
//! record. A pod keeps that copy, so a later change reaches a node only through a new pod.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::kubernetes::ConfigureArgs;
use toml::{Table, Value};

use super::api;
use super::record::{self, Record};
use super::secrets::{CA, CERT, KEY};
use super::wait::{self, Poll};

const INPUT: &str = "/etc/eunoe-chart";
const OUTPUT: &str = "/etc/eunoe";
const DATA: &str = "/var/lib/eunoe/node";
const CONFIG: &str = "eunoed.toml";
/// The configuration of the node to which this one hands its share over.
const RECIPIENT_CONFIG: &str = "to.toml";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The chart's table of regions.
#[derive(serde::Deserialize)]
struct Regions {
    /// The country of each region.
    regions: BTreeMap<String, String>,
    /// Other codes for a country.
    aliases: BTreeMap<String, String>,
}

pub(super) async fn configure(arguments: &ConfigureArgs) -> Result<(), Failure> {
    let input = Path::new(INPUT);
    let output = Path::new(OUTPUT);
    let record = Record::parse(&files::read(&input.join(record::FILE))?)?;
    let is_restore = arguments.restore || !arguments.restore_from.is_empty();
    let config = complete(&files::read(&input.join(CONFIG))?, &record, is_restore)?;
    if let Some(machine) = &arguments.machine {
        let site = config.get("site").and_then(Value::as_str).unwrap_or_default();
        check_machine(machine, &arguments.region_label, site).await?;
    }
    files::write(&output.join(CONFIG), &config.to_string(), Access::Public)?;
    if input.join(RECIPIENT_CONFIG).exists() {
        let config = complete(&files::read(&input.join(RECIPIENT_CONFIG))?, &record, true)?;
        files::write(
            &output.join(RECIPIENT_CONFIG),
            &config.to_string(),
            Access::Public,
        )?;
    }
    // Links, so that the node sees renewed certificates.
    for name in [CA, CERT, KEY] {
        let link = output.join(name);
        files::remove(&link)?;
        symlink(input.join(name), &link).map_err(|error| Failure::file("create", &link, &error))?;
    }
    make_private(Path::new(DATA)).map_err(|error| Failure::file("protect", Path::new(DATA), &error))?;
    if is_restore && !Path::new(DATA).join("restore").exists() {
        await_old_nodes(&arguments.restore_from).await?;
    }
    Ok(())
}

/// Adds the realm and the members' keys where the values leave them to the chart.
fn complete(template: &str, record: &Record, is_restore: bool) -> Result<Table, Failure> {
    // The error's own display would quote the line, which may contain a credential.
    let parsed = toml::from_str::<Table>(template);
    let mut config =
        parsed.map_err(|error| Failure::usage(format!("config is not valid TOML: {}", error.message())))?;
    config
        .entry("realm")
        .or_insert_with(|| record.realm.clone().into());
    if record.has_unrecorded_keys
        && let Some(tls) = config.get_mut("tls").and_then(Value::as_table_mut)
    {
        tls.insert("accept_configured_keys".to_owned(), true.into());
    }
    let is_joining = |table: &Table| {
        let id = table.get("node_id").and_then(Value::as_integer);
        id.and_then(|id| u64::try_from(id).ok())
            .is_some_and(|id| record.joining.contains(&id))
    };
    if !is_restore && (record.bootstrapped || is_joining(&config)) {
        config.insert("join".to_owned(), true.into());
    } else if let Some(members) = config
        .get_mut("members")
        .and_then(Value::as_array_mut)
        .filter(|_| !is_restore)
    {
        members.retain(|member| !member.as_table().is_some_and(is_joining));
    }
    let members = config
        .get_mut("members")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten();
    for member in members.filter_map(Value::as_table_mut) {
        if member.contains_key("spki_sha256") {
            continue;
        }
        let id = member
            .get("node_id")
            .and_then(Value::as_integer)
            .unwrap_or_default();
        let node = u64::try_from(id).ok().and_then(|id| record.nodes.get(&id));
        let node =
            node.ok_or_else(|| Failure::local(format!("{} has no key for node {id}", record::FILE)))?;
        member.insert("spki_sha256".to_owned(), node.spki_sha256.clone().into());
    }
    Ok(config)
}

async fn check_machine(machine: &str, label: &str, site: &str) -> Result<(), Failure> {
    let path = Path::new(INPUT).join("regions.json");
    let regions: Regions =
        serde_json::from_str(&files::read(&path)?).map_err(|error| Failure::file("read", &path, &error))?;
    // The chart empties the table when it withdraws the permission, which may be before it replaces this pod.
    if regions.regions.is_empty() {
        return Ok(());
    }
    let object = api::machines()?.get(machine).await?;
    let labels = object
        .and_then(|object| object.metadata.labels)
        .unwrap_or_default();
    let region = labels.get(label).map_or("", String::as_str);
    match regions.contradiction(region, site) {
        Some(country) => Err(Failure::local(format!(
            "the node's site is {site}, but the machine {machine} is in the region {region}, in the country \
             {country}. The node does not start there"
        ))),
        None => Ok(()),
    }
}

impl Regions {
    /// Returns the region's country if it is known and is not the site's.
    fn contradiction(&self, region: &str, site: &str) -> Option<&str> {
        let code = site.split('/').next().unwrap_or_default();
        let country = self.aliases.get(code).map_or(code, String::as_str);
        self.regions
            .get(region)
            .map(String::as_str)
            .filter(|found| *found != country)
    }
}

/// The kubelet gives the group access to every file of a volume whose root has lost its ownership, as a copy
/// may. The node would then refuse its vault.
fn make_private(dir: &Path) -> std::io::Result<()> {
    if !dir.exists() {
        return Ok(());
    }
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_file() && metadata.permissions().mode() & 0o777 == 0o660 {
            fs::set_permissions(entry.path(), Permissions::from_mode(0o600))?;
        }
    }
    Ok(())
}

/// A restore starts as soon as enough shares are offered, and would record a slower node as missing.
async fn await_old_nodes(addresses: &[String]) -> Result<(), Failure> {
    let listens = |address: &String| {
        let mut sockets = address.to_socket_addrs().into_iter().flatten();
        sockets.any(|socket| TcpStream::connect_timeout(&socket, CONNECT_TIMEOUT).is_ok())
    };
    wait::until(Duration::from_mins(10), async || {
        let absent = addresses.iter().find(|address| !listens(address));
        Ok(absent.map_or(Poll::Done(()), |address| {
            Poll::Waiting(format!("{address} does not offer its share"))
        }))
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEMPLATE: &str =
        "join = false\n[[members]]\nnode_id = 1\n[[members]]\nnode_id = 2\nspki_sha256 = \"own\"\n";

    #[test]
    fn a_node_bootstraps_only_before_the_cluster_has_served_or_in_a_restore() {
        let mut record = Record {
            realm: "r".to_owned(),
            ..Record::default()
        };
        assert_eq!(
            complete(TEMPLATE, &record, false).unwrap_err().to_string(),
            "cluster.json has no key for node 1"
        );
        record.node_mut(1).spki_sha256 = "issued".to_owned();
        let config = complete(TEMPLATE, &record, false).unwrap();
        let pin = |index: usize| config["members"][index]["spki_sha256"].as_str().unwrap();
        assert_eq!(
            (config["realm"].as_str(), pin(0), pin(1)),
            (Some("r"), "issued", "own")
        );
        assert_eq!(config["join"].as_bool(), Some(false));
        record.bootstrapped = true;
        let joins = |is_restore| complete(TEMPLATE, &record, is_restore).unwrap()["join"].as_bool();
        assert_eq!((joins(false), joins(true)), (Some(true), Some(false)));
    }

    #[test]
    fn a_bootstrap_leaves_out_the_nodes_that_join_it() {
        let mut record = Record {
            joining: [2].into(),
            ..Record::default()
        };
        record.node_mut(1);
        let of = |id: u64, record: &Record| {
            let config = complete(&format!("node_id = {id}\n{TEMPLATE}"), record, false).unwrap();
            (
                config["join"].as_bool().unwrap(),
                config["members"].as_array().unwrap().len(),
            )
        };
        assert_eq!((of(1, &record), of(2, &record)), ((false, 1), (true, 2)));
        record.bootstrapped = true;
        assert_eq!(of(1, &record), (true, 2));
    }

    #[test]
    fn invalid_toml_is_not_quoted() {
        let failure = complete("secret = hunter2", &Record::default(), false)
            .unwrap_err()
            .to_string();
        assert!(
            failure.starts_with("config is not valid TOML") && !failure.contains("hunter2"),
            "{failure}"
        );
    }

    #[test]
    fn only_a_known_region_in_another_country_contradicts_a_site() {
        let table = r#"{"regions": {"us-east1": "us", "athens": "gr"}, "aliases": {"el": "gr"}}"#;
        let regions: Regions = serde_json::from_str(table).unwrap();
        assert_eq!(regions.contradiction("us-east1", "de/fra/fra1"), Some("us"));
        assert_eq!(regions.contradiction("athens", "de/fra/fra1"), Some("gr"));
        assert_eq!(regions.contradiction("athens", "el/ath/ath1"), None);
        assert_eq!(regions.contradiction("basement", "de/fra/fra1"), None);
    }

    #[test]
    fn the_access_that_the_kubelet_added_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        for (name, mode) in [("vault", 0o660), ("node", 0o664)] {
            fs::write(dir.path().join(name), "").unwrap();
            fs::set_permissions(dir.path().join(name), Permissions::from_mode(mode)).unwrap();
        }
        make_private(dir.path()).unwrap();
        let mode = |name| fs::metadata(dir.path().join(name)).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode("vault"), mode("node")), (0o600, 0o664));
    }
}
