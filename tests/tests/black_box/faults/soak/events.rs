//! Applies the planned events to real processes and reverts them. Each event ends when the cluster is healthy
//! again.

use std::fmt::Display;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use eunoe_client::cluster_types::Group;
use eunoe_tests::wait::{WAIT_TIMEOUT, until, until_true};
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose, SanType};
use rustix::process::Signal;

use super::plan::{Event, Step};
use super::{ADVANCE, DISK, LONG_RUNNING, Soak};
use crate::load::Progress;
use crate::membership::catch_up::{groups_caught_up_by_snapshot, is_purged_behind};
use crate::replicas::until_settled;

/// Initial free space: enough for some tables, but not for a log segment.
const FREE_BYTES: u64 = 1 << 20;
/// How often a full disk loses the space that a purge or a deleted replica has freed.
const REFILL_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between round-trip measurements.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);
/// Delay between attempts at an operation that may be refused temporarily.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Delay between two readings of every node's status, which would otherwise slow the load.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
/// Generous upper bound on the entries that a group may apply between reading a node's status and killing it.
const APPLIED_MEANWHILE: u64 = 1_000;

impl Soak {
    /// Executes a step under this load and records it.
    pub(super) async fn execute(&mut self, step: &Step, load: &Progress) {
        let (victim, other) = self.targets(step, load).await;
        let from = Instant::now();
        let loss = match step.with_loss {
            true => ", and packets to the other are lost",
            false => "",
        };
        eprintln!(
            "{:?} of node {victim} (and {other}), {} s{loss}",
            step.event, step.seconds
        );
        if step.with_loss {
            self.cluster.machines().drop_some_packets(other);
        }
        self.apply_event(step, victim, other, load).await;
        if step.with_loss {
            self.cluster.machines().heal(other);
            self.report.findings.combined_faults += 1;
            self.report.note(Event::Loss, other, from);
        }
        self.report.note(step.event, victim, from);
    }

    async fn apply_event(&mut self, step: &Step, victim: u64, other: u64, load: &Progress) {
        match step.event {
            Event::CutOneWay => {
                self.cluster.machines().cut_one_way(other, victim);
                self.heal_after(step, victim).await;
            }
            Event::Loss => {
                self.cluster.machines().drop_some_packets(victim);
                self.heal_after(step, victim).await;
            }
            Event::Delay => self.delay_and_measure(step, victim).await,
            Event::Unplugged => {
                self.cluster.machines().unplug(victim);
                self.heal_after(step, victim).await;
            }
            Event::Pause => self.pause(step, victim).await,
            Event::Kill => {
                self.cluster.kill(victim).await;
                wait_out(step).await;
                self.cluster.restart(&[victim]).await;
            }
            Event::FullDisk => self.fill_disk(load).await,
            Event::Certificate => {
                tokio::join!(self.pause(step, other), self.renew_certificate(victim));
            }
            Event::Members => self.replace_node(victim).await,
            Event::LostVoter => self.lose_voter(victim).await,
            Event::Backup => {
                self.operate(&["backup"]).await;
                self.operate(&["backups", "prune", "--keep", "1"]).await;
            }
            Event::Snapshot => self.force_snapshot_catch_up(victim, load).await,
            Event::Move => self.move_replicas_away(victim).await,
        }
    }

    /// The node that a step targets, and a second node.
    async fn targets(&self, step: &Step, load: &Progress) -> (u64, u64) {
        let nodes = self.cluster.nodes();
        let at = |index: usize| nodes[index % nodes.len()];
        let victim = at(step.victim);
        let other = at(step.victim + step.other);
        match step.event {
            Event::FullDisk => (DISK, LONG_RUNNING),
            Event::Members | Event::LostVoter => {
                let stays = |node: &u64| [DISK, LONG_RUNNING].contains(node);
                let leaving = nodes.iter().copied().find(|node| !stays(node));
                (leaving.unwrap(), LONG_RUNNING)
            }
            // The log of another group might take many minutes to be purged.
            Event::Snapshot => {
                let mut replicas = self.busiest_group(load).await.replicas;
                replicas.retain(|node| *node != LONG_RUNNING);
                (replicas[step.victim % replicas.len()], LONG_RUNNING)
            }
            Event::Kill if victim == LONG_RUNNING => (other, victim),
            Event::CutOneWay
            | Event::Loss
            | Event::Delay
            | Event::Unplugged
            | Event::Pause
            | Event::Kill
            | Event::Certificate
            | Event::Backup
            | Event::Move => (victim, other),
        }
    }

    /// The data group that appends the most log entries, once no group is moving.
    async fn busiest_group(&self, load: &Progress) -> Group {
        let before = until_settled(&self.cluster, |_| true).await;
        load.advance(ADVANCE).await;
        let after = until_settled(&self.cluster, |_| true).await;
        let pairs = before.into_iter().zip(after);
        let busiest = pairs.max_by_key(|(before, after)| after.last_log.saturating_sub(before.last_log));
        busiest.unwrap().1
    }

    /// Waits until every node reports that all nodes have a share of a root generated after this call, and
    /// returns its epoch. A re-key that was already in progress may omit a node that was down, and that node
    /// may not know yet what it missed.
    pub(super) async fn until_reshared(&self) -> u64 {
        let nodes = self.cluster.nodes();
        let mut before = 0;
        for node in &nodes {
            before = before.max(self.cluster.status_of(*node).await.epoch);
        }
        until("every node has a share of a new root", async || {
            let mut newest = 0;
            for node in &nodes {
                let root = self.cluster.status_of(*node).await.root?;
                if root.epoch <= before || root.holders != nodes || root.present != nodes {
                    return None;
                }
                newest = root.epoch;
            }
            Some(newest)
        })
        .await
    }

    /// Stops a node with SIGSTOP for the step's duration.
    async fn pause(&self, step: &Step, node: u64) {
        let process = self.cluster.process(node);
        process.signal(Signal::STOP);
        wait_out(step).await;
        process.signal(Signal::CONT);
    }

    /// Delays the packets to a node and measures the delay.
    async fn delay_and_measure(&mut self, step: &Step, node: u64) {
        let machines = self.cluster.machines();
        let findings = &mut self.report.findings;
        findings.baseline_trips.push(machines.round_trip(node).await);
        machines.delay_traffic(node).await;
        let end = Instant::now() + Duration::from_secs(step.seconds);
        while Instant::now() < end {
            findings.delayed_trips.push(machines.round_trip(node).await);
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
        machines.heal(node);
    }

    async fn heal_after(&self, step: &Step, node: u64) {
        wait_out(step).await;
        self.cluster.machines().heal(node);
    }

    /// Fills a node's disk until the node stops, then frees space and restarts it.
    async fn fill_disk(&mut self, load: &Progress) {
        self.disk.leave_free(FREE_BYTES);
        let process = self.cluster.process(DISK).clone();
        load.advance_until("a node whose disk is full stops", async || {
            tokio::time::sleep(REFILL_INTERVAL).await;
            self.disk.leave_free(0);
            process.is_gone()
        })
        .await;
        self.disk.make_space();
        self.cluster.restart(&[DISK]).await;
    }

    /// Keeps a node down until the others have purged the entries that it needs, so that it catches up by
    /// snapshot.
    async fn force_snapshot_catch_up(&mut self, node: u64, load: &Progress) {
        let groups = self.cluster.status_of(node).await.groups.split_off(1);
        let stored = groups.iter().filter(|group| group.replicas.contains(&node));
        let before = Vec::from_iter(stored.map(|group| (group.id, group.applied + APPLIED_MEANWHILE)));
        self.cluster.kill(node).await;
        load.advance_until("the log is purged past the stopped node's position", async || {
            tokio::time::sleep(STATUS_INTERVAL).await;
            is_purged_behind(&self.cluster, &before).await
        })
        .await;
        self.cluster.restart(&[node]).await;
        until_true("the node catches up by snapshot", async || {
            groups_caught_up_by_snapshot(&self.cluster, node, &before).await > 0
        })
        .await;
    }

    /// Drains a node of its replicas, and then lets it get replicas again.
    async fn move_replicas_away(&self, node: u64) {
        let stores = |group: &Group| group.replicas.contains(&node);
        until_settled(&self.cluster, |groups| groups.iter().any(stores)).await;
        // After `eunoe cluster drain`, the node would also lead no group until it restarts.
        let operator = self.cluster.operator_of(LONG_RUNNING).await;
        until_done("a drain", async || {
            operator.cluster().drain_replicas(node, false).await
        })
        .await;
        until_settled(&self.cluster, |groups| !groups.iter().any(stores)).await;
        until_done("a drain ends", async || {
            operator.cluster().drain_replicas(node, true).await
        })
        .await;
    }

    /// Renews a node's certificate for its existing key, without a restart.
    async fn renew_certificate(&self, node: u64) {
        let reloads = || self.cluster.log(node).matches("reloaded changed files").count();
        let before = reloads();
        let realm = self.cluster.status_of(node).await.realm;
        let uri = format!("spiffe://{realm}/site/de/dev/dev-{node}/node/{node}");
        renew(&self.cluster.dir().join("tls"), &format!("node-{node}"), &uri);
        until_true("the renewed certificate is in use", async || reloads() > before).await;
    }

    /// Adds a node and removes `leaving`, which keeps its share until the others have reshared the root
    /// without it.
    async fn replace_node(&mut self, leaving: u64) {
        let added = self.cluster.add_learner().await;
        self.operate(&["promote", &added.to_string()]).await;
        self.operate(&["remove", &leaving.to_string()]).await;
        let process = self.cluster.process(leaving).clone();
        until_true("the removed node exits", async || process.is_gone()).await;
        self.cluster.forget(leaving);
    }

    /// Adds a spare node and kills `lost`. Its vote, its share and its replicas must move before it is removed.
    async fn lose_voter(&mut self, lost: u64) {
        let spare = self.cluster.add_learner().await;
        self.cluster.kill(lost).await;
        self.cluster.forget(lost);
        self.operate(&["set-replicas", "3", "--replace-after", "5"]).await;
        until_true("the spare has the lost voter's vote and share", async || {
            tokio::time::sleep(STATUS_INTERVAL).await;
            let status = self.cluster.status_of(LONG_RUNNING).await;
            let holders = status.root.map(|root| root.holders).unwrap_or_default();
            holders.contains(&spare) && status.groups[0].voters == self.cluster.nodes()
        })
        .await;
        let stores = |group: &Group| group.replicas.contains(&lost);
        until_settled(&self.cluster, |groups| !groups.iter().any(stores)).await;
        // The other events must not count as losses.
        self.operate(&["set-replicas", "3", "--replace-after", "900"])
            .await;
        self.operate(&["remove", &lost.to_string(), "--lost"]).await;
    }

    /// Runs an operator command until it succeeds. An operation in progress may cause it to be refused
    /// temporarily.
    pub(super) async fn operate(&self, arguments: &[&str]) {
        let command = [&["cluster"][..], arguments, &["--role", "operator"]].concat();
        until_done(&command.join(" "), async || {
            let output = self.cluster.eunoe(&command).output().await.unwrap();
            match output.status.success() {
                true => Ok(()),
                false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
            }
        })
        .await;
    }

    /// Waits until a scheduled backup has everything that is acknowledged.
    pub(super) async fn until_saved(&self) {
        let operator = self.cluster.operator_of(LONG_RUNNING).await;
        let since = SystemTime::now();
        until_true("a scheduled backup has everything", async || {
            tokio::time::sleep(STATUS_INTERVAL).await;
            let survival = operator.cluster().backups().await.unwrap().survival;
            let saved_ms = survival.and_then(|survival| survival.data_saved_ms);
            saved_ms.is_some_and(|ms| SystemTime::UNIX_EPOCH + Duration::from_millis(ms) > since)
        })
        .await;
    }

    /// Runs a restore drill on the newest backup. Returns the number of messages that the drill found.
    pub(super) async fn drill_restore(&self) -> u64 {
        let operator = self.cluster.operator_of(LONG_RUNNING).await;
        let drilled = until_done("a drill", async || operator.cluster().drill_restore(|_| {}).await).await;
        drilled.messages
    }
}

/// Retries `attempt` until it succeeds.
async fn until_done<T, E: Display>(what: &str, mut attempt: impl AsyncFnMut() -> Result<T, E>) -> T {
    let started = Instant::now();
    loop {
        match attempt().await {
            Ok(done) => return done,
            Err(error) => assert!(
                started.elapsed() < WAIT_TIMEOUT,
                "timed out after {} s: {what}: {error}",
                WAIT_TIMEOUT.as_secs()
            ),
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Waits for the duration of a step's fault.
async fn wait_out(step: &Step) {
    tokio::time::sleep(Duration::from_secs(step.seconds)).await;
}

/// Replaces a node's certificate with a new one from the cluster's CA.
fn renew(tls: &Path, name: &str, uri: &str) {
    let read = |file: &str| fs::read_to_string(tls.join(file)).unwrap();
    let authority = KeyPair::from_pem(&read("ca.key")).unwrap();
    let authority = Issuer::from_ca_cert_pem(&read("ca.pem"), authority).unwrap();
    let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
    params
        .subject_alt_names
        .push(SanType::URI(uri.try_into().unwrap()));
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    let key = KeyPair::from_pem(&read(&format!("{name}.key"))).unwrap();
    let renewed = params.signed_by(&key, &authority).unwrap().pem();
    // Write atomically, because the node checks the file continuously.
    let new = tls.join(format!("{name}.new"));
    fs::write(&new, renewed).unwrap();
    fs::rename(&new, tls.join(format!("{name}.pem"))).unwrap();
}
