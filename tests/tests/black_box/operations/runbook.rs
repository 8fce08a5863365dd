//! Runs the commands of docs/operations/restore.md as they are written, apart from addresses and paths. `install.rs`
//! runs the restore with its real paths and user.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Output, Stdio};

use eunoe_tests::cluster::programs;
use eunoe_tests::wait::until;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use super::setup::{OPERATOR, eunoe, install, succeeds, until_succeeds};
use crate::common::tenant::POLICY;
use crate::restore::scheduled_to;

const RUNBOOK: &str = include_str!("../../../../docs/operations/restore.md");
const PLATFORM: &str = "--context c/clients/platform/context.toml --tenant acme";
const DPO: &str = "--context c/clients/dpo/context.toml";
const SITES: [&str; 5] = [
    "de/fra/fra1",
    "nl/ams/ams1",
    "fr/par/par1",
    "se/sto/sto1",
    "it/mil/mil1",
];
const AS_EUNOE: &str = "runuser -u eunoe -- eunoed ";
const CHATS: usize = 12;

struct Machines<'a> {
    dir: &'a Path,
    /// The first port of each machine.
    ports: Vec<u16>,
    running: BTreeMap<u64, Child>,
    /// The commands that the test has yet to run, the first one last.
    commands: Vec<&'static str>,
}

impl<'a> Machines<'a> {
    /// Starts five nodes with a tenant that has a policy. The second group is on nodes 3 to 5.
    async fn start(dir: &'a Path, first_port: u16) -> Self {
        let is_free = |first: &u16| {
            (*first..*first + 3).all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok())
        };
        // `restore::vault_copies` runs the rest.
        let (steps, _) = RUNBOOK.split_once("## Restore from the bucket").unwrap();
        let blocks = steps
            .split("```")
            .skip(1)
            .step_by(2)
            .flat_map(|block| block.lines().skip(1));
        let commands = Vec::from_iter(blocks.map(|line| line.split(" # ").next().unwrap().trim()));
        let mut machines = Self {
            dir,
            ports: (first_port..).step_by(3).filter(is_free).take(9).collect(),
            running: BTreeMap::new(),
            commands: commands
                .into_iter()
                .rev()
                .filter(|line| !line.is_empty())
                .collect(),
        };
        let paths = format!(
            "--config-dir {0}/etc-{{id}} --data-dir {0}/data-{{id}}",
            dir.display()
        );
        succeeds(
            dir,
            &format!(
                "setup cluster c {} --no-backup --data-groups 2 {paths}",
                machines.locations(0, 5)
            ),
        )
        .await;
        for role in ["platform", "dpo"] {
            succeeds(dir, &format!("setup client c --role {role} --tenant *")).await;
        }
        for id in 1..=5 {
            install(dir, id).await;
            let file = dir.join(format!("etc-{id}/eunoed.toml"));
            let backup = scheduled_to(&dir.join("sets"), 2);
            let config = fs::read_to_string(&file).unwrap();
            fs::write(
                file,
                format!("development = true\n{config}[erasure]\nlease_s = 5\n{backup}"),
            )
            .unwrap();
            machines.start_node(id);
        }
        until_succeeds(dir, &format!("{OPERATOR} cluster set-replicas 3 --manual")).await;
        for (group, wanted) in [(1, [1, 2, 3]), (2, [3, 4, 5])] {
            machines.place(group, wanted).await;
        }
        fs::write(dir.join("policy.toml"), POLICY).unwrap();
        until_succeeds(
            dir,
            &format!("{DPO} --role dpo --tenant acme policy apply policy.toml"),
        )
        .await;
        let chat = |n| {
            format!(
                "{}\n",
                json!({"id": format!("c{n}"), "visitor": "anna", "turns": [{"from": "visitor", "text": "xylophone"}]})
            )
        };
        fs::write(dir.join("chats.jsonl"), String::from_iter((0..CHATS).map(chat))).unwrap();
        succeeds(dir, &format!("{PLATFORM} import chats.jsonl")).await;
        machines
    }

    fn locations(&self, first: usize, count: usize) -> String {
        let all = self.ports[first..].iter().zip(SITES).take(count);
        Vec::from_iter(all.map(|(port, site)| format!("127.0.0.1:{port}={site}"))).join(" ")
    }

    async fn place(&self, group: usize, wanted: [u64; 3]) {
        loop {
            let replicas: Vec<u64> = until("no group moves", async || {
                let status = succeeds(self.dir, &format!("{OPERATOR} cluster status")).await;
                let replicas = serde_json::from_value(status["groups"][group]["replicas"].clone());
                replicas
                    .ok()
                    .filter(|_| status["replication"]["moving_groups"] == 0)
            })
            .await;
            let from = replicas.iter().find(|node| !wanted.contains(node));
            let Some((from, to)) = from.zip(wanted.iter().find(|node| !replicas.contains(node))) else {
                return;
            };
            until_succeeds(
                self.dir,
                &format!("{OPERATOR} cluster move-replica {group} --from {from} --to {to}"),
            )
            .await;
        }
    }

    fn eunoed(&self, id: u64, arguments: &str) -> Command {
        let mut command = Command::new(programs::eunoed());
        command.current_dir(self.dir).args(arguments.split_whitespace());
        if !arguments.contains("--staged") {
            command.args(["--config", &format!("etc-{id}/eunoed.toml")]);
        }
        command.kill_on_drop(true);
        command
    }

    fn start_node(&mut self, id: u64) {
        let log = fs::File::create(self.dir.join(format!("etc-{id}/log"))).unwrap();
        let node = self
            .eunoed(id, "")
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .unwrap();
        self.running.insert(id, node);
    }

    async fn kill(&mut self, ids: &[u64]) {
        for id in ids {
            self.running.remove(id).unwrap().kill().await.unwrap();
        }
    }

    /// Returns the arguments of the runbook's next command, which must be for this program.
    fn next(&mut self, program: &str) -> String {
        let line = self.commands.pop().unwrap();
        let arguments = line
            .strip_prefix(program)
            .unwrap_or_else(|| panic!("{line} is not for {program}"));
        arguments.trim().replace("my-cluster", "c")
    }

    async fn operate(&mut self) -> Output {
        let arguments = self.next("eunoe ");
        eunoe(self.dir, &format!("{OPERATOR} {arguments}")).await
    }

    async fn succeed(&mut self) -> Value {
        let arguments = self.next("eunoe ");
        succeeds(self.dir, &format!("{OPERATOR} {arguments}")).await
    }

    /// Checks that the tenant is blocked until the next command, and then has all of its messages.
    async fn confirm(&mut self) {
        let read = |n| format!("{PLATFORM} read --ref c{n}");
        assert!(
            String::from_utf8_lossy(&eunoe(self.dir, &read(0)).await.stderr).contains("RESTORE_UNCONFIRMED")
        );
        let arguments = self.next("eunoe ");
        succeeds(self.dir, &format!("{DPO} {arguments}")).await;
        for n in 0..CHATS {
            assert!(
                succeeds(self.dir, &read(n))
                    .await
                    .to_string()
                    .contains("xylophone")
            );
        }
    }

    async fn recover_group(&mut self) {
        self.kill(&[4, 5]).await;
        let findings = String::from_utf8(self.operate().await.stdout).unwrap();
        assert!(findings.contains("eunoe cluster recover-group 2"), "{findings}");
        let bundle = String::from_utf8_lossy(&fs::read(self.dir.join("report.zip")).unwrap()).into_owned();
        for part in [
            "status.json",
            "recover-group 2",
            "node-3/metrics.txt",
            "eunoe_keys_in_memory",
            "lease_s: 5",
            "node 4: it",
        ] {
            assert!(bundle.contains(part), "{part}");
        }
        for secret in [
            "xylophone",
            "anna",
            "acme",
            "PRIVATE KEY",
            self.dir.to_str().unwrap(),
        ] {
            assert!(!bundle.contains(secret), "{secret}");
        }
        let plan = self.succeed().await;
        assert!(
            plan["next"]
                .as_str()
                .unwrap()
                .contains(self.commands.last().unwrap()),
            "{plan}"
        );
        assert_eq!(self.succeed().await["stage"], "RECOVERED");
        for _lost in 0..2 {
            let arguments = self.next("eunoe ");
            until_succeeds(self.dir, &format!("{OPERATOR} {arguments}")).await;
        }
        self.confirm().await;
    }

    async fn restore(&mut self, count: u64) {
        until_succeeds(self.dir, &format!("{OPERATOR} cluster backup")).await;
        assert_eq!(self.next("systemctl"), "disable --now eunoed");
        self.kill(&[1, 2, 3]).await;
        let list = self.next(AS_EUNOE);
        assert!(self.eunoed(1, &list).output().await.unwrap().status.success());
        let line = self.next("eunoe ");
        let new = Vec::from_iter(6..6 + count);
        let start = line.find("10.").unwrap();
        let end = line.find(" --like").unwrap();
        let line = line.replace(&line[start..end], &self.locations(5, new.len()));
        let line = line.replace("old.toml", "etc-1/eunoed.toml").replace('\'', "");
        let line = line.replace("/var/lib/eunoe", self.dir.to_str().unwrap());
        let planned = succeeds(self.dir, &line).await;
        assert_eq!(succeeds(self.dir, &line).await, planned);
        for id in &new {
            install(self.dir, *id).await;
        }
        let early = self.eunoed(6, "").output().await.unwrap();
        assert!(
            String::from_utf8_lossy(&[early.stdout, early.stderr].concat())
                .contains("run `eunoed restore` first")
        );

        self.next("chown ");
        let release = self.next(AS_EUNOE).replace("/etc/eunoe/new", "etc-7");
        let _old = [1, 2, 3].map(|id| {
            self.eunoed(id, &release)
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap()
        });
        let mut restore = self.next(AS_EUNOE).replace("/etc/eunoe/new", "etc-6");
        restore += if planned["next"].as_str().unwrap().contains("--spread") {
            " --spread"
        } else {
            ""
        };
        let printed = until("the restore is complete", async || {
            let output = self.eunoed(6, &restore).output().await.unwrap();
            eprintln!("{}", String::from_utf8_lossy(&output.stderr));
            output.status.success().then_some(output.stderr)
        })
        .await;
        let start = self.next("mv /etc/eunoe/new/* /etc/eunoe/ && systemctl");
        assert!(String::from_utf8_lossy(&printed).contains(&format!("run `systemctl {start}`")));
        new.iter().for_each(|id| self.start_node(*id));
        let finish = format!("{OPERATOR} {}", self.next("eunoe "));
        until_succeeds(
            self.dir,
            &format!("{OPERATOR} --endpoint 127.0.0.1:{} cluster status", self.ports[5]),
        )
        .await;
        for _first_and_again in 0..2 {
            assert_eq!(succeeds(self.dir, &finish).await["nodes"], json!(new));
        }
        self.confirm().await;
        let status = succeeds(self.dir, &format!("{OPERATOR} cluster status")).await;
        assert_eq!(status["groups"][0]["voters"], json!([6, 7, 8]));
        assert_eq!(self.commands, [""; 0]);
    }
}

async fn run(first_port: u16, new_nodes: u64) {
    let temp = tempfile::tempdir().unwrap();
    let mut machines = Machines::start(temp.path(), first_port).await;
    Box::pin(machines.recover_group()).await;
    Box::pin(machines.restore(new_nodes)).await;
}

#[tokio::test]
async fn its_commands_recover_a_group_and_then_restore_the_cluster() {
    Box::pin(run(32_200, 3)).await;
}

#[tokio::test]
#[ignore = "for make test-all"]
async fn its_commands_restore_onto_more_nodes_than_a_group_has() {
    Box::pin(run(32_400, 4)).await;
}
