//! `eunoe setup`: its files run a real cluster, and a refusal leaves nothing behind.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Output;

use eunoe_tests::cluster::programs;
use eunoe_tests::wait::until_true;
use serde_json::Value;
use tokio::process::{Child, Command};

pub(super) const OPERATOR: &str = "--context c/clients/operator/context.toml";
pub(super) const PLATFORM: &str = "--context c/clients/platform-acme/context.toml --tenant acme";

const POLICY: &str = r#"
controller = {name = "Acme", contact = "privacy@acme.example"}
purpose = [{name = "support", description = "Help", basis = "contract", categories = ["messages"]}]
"#;

pub(super) async fn eunoe(dir: &Path, line: &str) -> Output {
    let mut command = Command::new(programs::eunoe());
    command
        .current_dir(dir)
        .args(["--output", "json"])
        .args(line.split(' '));
    command.output().await.expect("run eunoe")
}

pub(super) async fn succeeds(dir: &Path, line: &str) -> Value {
    let output = eunoe(dir, line).await;
    assert!(
        output.status.success(),
        "{line}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).expect("the output is one JSON object")
}

pub(super) async fn is_refused(dir: &Path, line: &str, reason: &str) {
    let output = eunoe(dir, line).await;
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && error.contains(reason),
        "{line}: {error}"
    );
}

/// Returns the first ports of four free triples among the thousand ports from `from`. Each test has its own,
/// above those of `eunoe dev` and below the ephemeral ones.
pub(super) fn free_ports(from: u16) -> Vec<u16> {
    let is_free =
        |first: &u16| (*first..*first + 3).all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok());
    (from..from + 997).step_by(3).filter(is_free).take(4).collect()
}

/// Copies files to a node's machine, where they must pass `eunoed check-config`.
pub(super) async fn send(dir: &Path, id: u64, names: &[&str]) {
    let machine = dir.join(format!("etc-{id}"));
    fs::create_dir_all(&machine).expect("create the machine's directory");
    for name in names {
        fs::copy(dir.join(format!("c/node-{id}/{name}")), machine.join(name)).expect("copy a file");
    }
    let mut command = Command::new(programs::eunoed());
    command
        .args(["check-config", "--config"])
        .arg(machine.join("eunoed.toml"));
    let output = command.output().await.expect("run eunoed");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// Installs a node's files, and deletes its key from the setup directory.
pub(super) async fn install(dir: &Path, id: u64) {
    send(dir, id, &["ca.pem", "node.pem", "node.key", "eunoed.toml"]).await;
    fs::remove_file(dir.join(format!("c/node-{id}/node.key"))).expect("delete the key");
}

/// Applies a policy to the tenant `acme`, as the install guide does.
pub(super) async fn apply_policy(dir: &Path) {
    succeeds(dir, "setup client c --role dpo --tenant acme").await;
    fs::write(dir.join("policy.toml"), POLICY).expect("write the policy");
    let dpo = "--context c/clients/dpo-acme/context.toml --role dpo --tenant acme";
    until_succeeds(dir, &format!("{dpo} policy apply policy.toml")).await;
}

pub(super) fn start(dir: &Path, id: u64) -> Child {
    // A test machine may not allow locked memory, and may keep temporary files in memory.
    let config =
        fs::read_to_string(dir.join(format!("etc-{id}/eunoed.toml"))).expect("read the configuration");
    let relaxed = dir.join(format!("etc-{id}/relaxed.toml"));
    fs::write(&relaxed, format!("development = true\n{config}")).expect("write the configuration");
    let log = fs::File::create(dir.join(format!("etc-{id}/log"))).expect("create the log");
    let mut command = Command::new(programs::eunoed());
    command.arg("--config").arg(relaxed).kill_on_drop(true);
    command
        .stdout(log.try_clone().expect("share the log"))
        .stderr(log);
    command.spawn().expect("start eunoed")
}

pub(super) async fn until_succeeds(dir: &Path, line: &str) {
    until_true(line, async || eunoe(dir, line).await.status.success()).await;
}

/// Gives a running node a new key, without editing any configuration.
async fn change_key(dir: &Path, id: u64) {
    let new = succeeds(dir, &format!("setup renew c --new-key {id}")).await;
    until_succeeds(
        dir,
        &format!("{OPERATOR} cluster change-key --certificate c/node-{id}/node.pem"),
    )
    .await;
    send(dir, id, &["node.key", "node.pem"]).await;
    until_true("the node uses its new key", async || {
        let status = succeeds(dir, &format!("{OPERATOR} cluster status")).await;
        status["nodes"][id as usize - 1]["spki_sha256"] == new["spki_sha256"]
    })
    .await;
}

#[tokio::test]
async fn the_files_run_a_cluster_that_is_renewed_and_extended() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let ports = free_ports(30_000);
    let sites = ["de/fra/fra1", "nl/ams/ams1", "fr/par/par1", "de/ber/ber1"];
    let at: Vec<String> = ports
        .iter()
        .zip(sites)
        .map(|(port, site)| format!("127.0.0.1:{port}={site}"))
        .collect();
    let paths = format!(
        "--config-dir {0}/etc-{{id}} --data-dir {0}/data-{{id}}",
        dir.display()
    );
    let created = succeeds(
        dir,
        &format!("setup cluster c --no-backup {} {paths}", at[..3].join(" ")),
    )
    .await;
    let mode = |path: &str| fs::metadata(dir.join(path)).unwrap().permissions().mode() & 0o777;
    let secrets = created["secrets"].as_array().unwrap().iter();
    let modes: Vec<u32> = secrets.map(|path| mode(path.as_str().unwrap())).collect();
    assert_eq!((mode("c"), modes), (0o700, vec![0o600; 5]));
    let mut nodes = Vec::new();
    for id in 1..=3 {
        install(dir, id).await;
        nodes.push(start(dir, id));
    }
    succeeds(dir, "setup client c --role platform --tenant acme").await;
    apply_policy(dir).await;
    until_succeeds(
        dir,
        &format!("{PLATFORM} conversation create --ref t --visitor visitor/1"),
    )
    .await;
    succeeds(
        dir,
        &format!("{PLATFORM} append --ref t --from visitor --text Hallo"),
    )
    .await;
    let other_tenant = PLATFORM.replace("--tenant acme", "--tenant other");
    is_refused(dir, &format!("{other_tenant} read --ref t"), "PERMISSION_DENIED").await;

    // After a restart, only the renewed certificates are in use.
    let certificates = || {
        ["c/node-3/node.pem", "c/clients/platform-acme/client.pem"]
            .map(|path| fs::read(dir.join(path)).unwrap())
    };
    let old = certificates();
    succeeds(dir, "setup renew c").await;
    succeeds(dir, "setup renew c --client platform-acme").await;
    assert!(old.iter().zip(&certificates()).all(|(old, new)| old != new));
    for (id, node) in (1..=3).zip(&mut nodes) {
        send(dir, id, &["node.pem"]).await;
        node.kill().await.unwrap();
        *node = start(dir, id);
    }
    let read = format!("{PLATFORM} read --ref t");
    until_succeeds(dir, &read).await;
    assert_eq!(succeeds(dir, &read).await["text"], "Hallo");
    until_succeeds(
        dir,
        &format!("{PLATFORM} subject erase visitor/1 --request-id 0123456789abcdef"),
    )
    .await;
    assert_eq!(succeeds(dir, &read).await["state"], "ERASED");

    // The next node replays a log in which all members start with other keys.
    for id in 1..=3 {
        change_key(dir, id).await;
    }
    let joining = succeeds(dir, &format!("setup node c {}", at[3])).await;
    install(dir, 4).await;
    nodes.push(start(dir, 4));
    let flags =
        ["certificate", "client", "peer"].map(|key| format!("--{key} {}", joining[key].as_str().unwrap()));
    until_succeeds(dir, &format!("{OPERATOR} cluster add {}", flags.join(" "))).await;
    until_succeeds(dir, &format!("{OPERATOR} cluster promote 4")).await;
}

#[tokio::test]
async fn a_node_that_joins_later_gets_the_clusters_number_of_data_groups() {
    let dir = tempfile::tempdir().unwrap();
    succeeds(
        dir.path(),
        "setup cluster c --no-backup 127.0.0.1=de/fra/fra1 --data-groups 18",
    )
    .await;
    succeeds(dir.path(), "setup node c 127.0.0.2=de/fra/fra2").await;
    for node in ["c/node-1", "c/node-2"] {
        let config = fs::read_to_string(dir.path().join(node).join("eunoed.toml")).unwrap();
        assert!(config.contains("\ndata_groups = 18\n"), "{config}");
    }
}

#[tokio::test]
async fn a_refused_cluster_leaves_no_file() {
    let temp = tempfile::tempdir().unwrap();
    for (rest, reason) in [
        ("127.0.0.2=us/nyc/nyc1", "placement policy EU27"),
        ("127.0.0.2=no/osl/osl1", "placement policy EU27"),
        ("127.0.0.1=nl/ams/ams1", "already uses 127.0.0.1:7400"),
        ("127.0.0.1:7402=nl/ams/ams1", "already uses 127.0.0.1:7402"),
        ("127.0.0.2=amsterdam", "<country>/<place>/<facility>"),
        ("--realm 00", "32 hex digits"),
        ("--data-dir data", "absolute path"),
    ] {
        is_refused(
            temp.path(),
            &format!("setup cluster c --no-backup 127.0.0.1=de/fra/fra1 {rest}"),
            reason,
        )
        .await;
        assert_eq!(fs::read_dir(temp.path()).unwrap().count(), 0, "{rest}");
    }
}

#[tokio::test]
async fn keys_and_ids_are_never_reused_or_replaced() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    succeeds(
        dir,
        "setup cluster c --no-backup 127.0.0.1=de/fra/fra1 127.0.0.2=nl/ams/ams1",
    )
    .await;
    fs::copy(dir.join("c/node-1/node.pem"), dir.join("c/node-2/node.pem")).unwrap();
    let files = || {
        ["ca.key", "setup.toml", "node-1/node.pem"].map(|name| fs::read(dir.join("c").join(name)).unwrap())
    };
    let before = files();
    for (line, reason) in [
        ("cluster c --no-backup 127.0.0.1=de/fra/fra1", "already exists"),
        ("client c --role operator", "already exists"),
        ("client c", "--role is missing"),
        ("client c --role recipient --tenant acme", "--recipient"),
        ("client c --role dpo --tenant a/role/operator", "--tenant"),
        ("client c --role dpo --name ../x", "letters, digits"),
        ("node c 127.0.0.3=ch/zrh/zrh1", "placement policy"),
        ("forget c 3", "no node 3"),
        ("renew c", "its key is not the one"),
        ("renew c --client dpo", "no client dpo"),
        ("renew elsewhere", "has no setup.toml"),
    ] {
        is_refused(dir, &format!("setup {line}"), reason).await;
        assert!(files() == before, "{line}");
    }
    succeeds(dir, "setup forget c 2").await;
    assert_eq!(succeeds(dir, "setup node c 127.0.0.2=nl/ams/ams1").await["id"], 3);
    let config = fs::read_to_string(dir.join("c/node-3/eunoed.toml")).unwrap();
    assert!(
        config.contains("join = true") && !config.contains("node_id = 2"),
        "{config}"
    );
}

#[tokio::test]
async fn grants_reach_the_files_of_present_and_later_nodes() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let cluster = format!(
        "setup cluster c --no-backup 127.0.0.1=de/fra/fra1 --config-dir {}/etc-{{id}}",
        dir.display()
    );
    succeeds(dir, &cluster).await;
    succeeds(dir, "setup cluster apps --no-backup 127.0.0.1=de/fra/fra1").await;
    fs::write(dir.join("keys"), "\u{feff}{\"keys\": []}\r\n").unwrap();
    fs::write(dir.join("private"), r#"{"keys": [{"kty": "OKP", "d": "AA"}]}"#).unwrap();
    let issuer =
        "setup grant issuer c shop --issuer https://shop.example --audience eunoe --roles subject,agent";
    for line in [
        &format!("{issuer} --tenants other --jwks-url https://shop.example/keys"),
        &format!("{issuer} --tenants acme --jwks-file keys --subject-prefix visitor/"),
        "setup grant authority c gone --ca c/ca.pem --roles dpo --tenants *",
        "setup grant authority c apps --ca apps/ca.pem --roles platform --tenants acme",
        "setup grant remove c gone",
        "setup grant own c --roles operator",
        "setup node c 127.0.0.2=nl/ams/ams1",
    ] {
        succeeds(dir, line).await;
    }
    let read = |name: &str| fs::read_to_string(dir.join(name)).unwrap();
    assert_bad_grants_change_nothing(dir, issuer).await;
    assert!(!dir.join("c/node-1/grant-gone.pem").exists());
    for id in [1, 2] {
        send(
            dir,
            id,
            &[
                "ca.pem",
                "node.pem",
                "node.key",
                "eunoed.toml",
                "grant-shop.json",
                "grant-apps.pem",
            ],
        )
        .await;
        let config = read(&format!("etc-{id}/eunoed.toml"));
        let grants = config.lines().filter(|line| {
            ["roles", "tenants", "prefix"]
                .iter()
                .any(|key| line.contains(key))
        });
        let mut grants = Vec::from_iter(grants);
        grants.sort_unstable();
        assert_eq!(
            grants.join("; "),
            r#"ca_roles = ["operator"]; roles = ["platform"]; roles = ["subject", "agent"]; subject_prefix = "visitor/"; tenants = ["acme"]; tenants = ["acme"]"#
        );
    }
}

async fn assert_bad_grants_change_nothing(dir: &Path, issuer: &str) {
    let read = |name: &str| fs::read_to_string(dir.join(name)).unwrap();
    let before = [read("c/setup.toml"), read("c/node-1/eunoed.toml")];
    for (line, reason) in [
        (
            &*format!("{issuer},operator --tenants acme --jwks-file keys"),
            "--tenants must be",
        ),
        (
            &format!("{issuer},root --tenants acme --jwks-file keys"),
            "--roles must list only",
        ),
        (
            &format!("{issuer} --tenants acme --jwks-file private"),
            "has a private key",
        ),
        (
            &format!("{issuer} --tenants acme --jwks-file c/ca.pem"),
            "not a JSON Web Key Set",
        ),
        (
            &format!("{issuer} --tenants acme --jwks-url http://shop.example"),
            "expected an https URL",
        ),
        (
            &format!("{issuer} --tenants acme --jwks-file keys --default-tenant other"),
            "one of --tenants",
        ),
        (
            &format!("{issuer} --tenants acme --jwks-file keys").replace("c shop", "c again"),
            "listed already, as shop",
        ),
        (
            "setup grant authority c apps --ca apps/ca.key --roles dpo --tenants acme",
            "apps/ca.key",
        ),
        (
            "setup grant own c --roles dpo",
            "client operator has the role operator",
        ),
        ("setup grant remove c gone", "lists no grant gone"),
        (
            "setup client c --role dpo --tenant *",
            "the nodes refuse the role dpo",
        ),
    ] {
        is_refused(dir, line, reason).await;
    }
    assert_eq!([read("c/setup.toml"), read("c/node-1/eunoed.toml")], before);
}
