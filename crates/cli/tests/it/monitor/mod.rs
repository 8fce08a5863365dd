//! Tests `eunoe audit monitor` over several runs: it retains the trees it saw and its alarms, whatever log it
//! is given next.

mod shown;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_evidence::merkle::{Hash, leaf_hash, root_of};
use eunoe_evidence::{
    Attester, Checkpoint, Cosigner, KeyName, LogKey, SignedCheckpoint, Statement, TileKind, encode_entries,
    encode_hashes, tile_hashes, tiles_between,
};
use serde_json::{Value, json};
use tempfile::TempDir;

const ORIGIN: &str = "eunoe/07070707070707070707070707070707";

/// An auditor's working directory: log copies, a policy that trusts the log's key, and the monitor state.
struct Desk(TempDir);

impl Desk {
    fn new() -> Self {
        let desk = Self(tempfile::tempdir().unwrap());
        let policy = format!("log {}\nquorum none\n", key().verifier());
        fs::write(desk.0.path().join("policy"), policy).unwrap();
        desk
    }

    /// Creates a directory whose policy requires a witness.
    fn with_witness() -> Self {
        let desk = Self::new();
        let policy = desk.read("policy").replace("quorum none", "quorum w");
        let (log, quorum) = policy.split_once('\n').unwrap();
        let policy = format!("{log}\nwitness w {}\n{quorum}", witness().verifier());
        fs::write(desk.0.path().join("policy"), policy).unwrap();
        desk
    }

    /// Writes a log copy with this checkpoint.
    fn copy(&self, entries: &[String], checkpoint: &str) {
        let copy = self.0.path().join("copy");
        write_log(&copy, entries);
        fs::write(copy.join("checkpoint"), checkpoint).unwrap();
    }

    /// Runs the monitor on a log with these entries.
    fn watch(&self, entries: &[String], more: &[&str]) -> (Option<i32>, String) {
        write_log(&self.0.path().join("copy"), entries);
        self.monitor(more)
    }

    /// Runs the monitor on the existing copy.
    fn monitor(&self, more: &[&str]) -> (Option<i32>, String) {
        let watch = ["audit", "monitor", "copy", "--policy", "policy"];
        self.run(&[&watch[..], &["--remember", "memory"], more].concat())
    }

    fn run(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_eunoe"));
        let output = command.current_dir(self.0.path()).args(arguments).output();
        let output = output.unwrap();
        let said = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(said).unwrap())
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Asserts that the monitor stored the signed checkpoint of each of these logs as proof of a fork.
    fn assert_proved(&self, logs: &[&[String]]) {
        let files = fs::read_dir(self.0.path().join("memory/forks")).unwrap();
        let kept = files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap());
        let kept: Vec<String> = kept.collect();
        for log in logs {
            assert!(kept.contains(&signed(log)), "{} entries: {kept:?}", log.len());
        }
    }
}

fn key() -> LogKey {
    key_of(1)
}

fn key_of(seed: u8) -> LogKey {
    LogKey::from_seed(KeyName::new(ORIGIN).unwrap(), &[seed; 32]).unwrap()
}

fn witness() -> Cosigner {
    Cosigner::from_seed(KeyName::new("w.example").unwrap(), &[9; 32]).unwrap()
}

fn leaves(entries: &[String]) -> Vec<Hash> {
    let leaves = entries.iter().map(|entry| leaf_hash(entry.as_bytes()));
    leaves.collect()
}

/// Returns the log's signed checkpoint for these entries.
fn signed(entries: &[String]) -> String {
    signed_by(&key(), None, entries)
}

/// Returns a checkpoint signed by `key`, and cosigned by the witness if `time_s` is given.
fn signed_by(key: &LogKey, time_s: Option<u64>, entries: &[String]) -> String {
    let (size, root) = (entries.len() as u64, root_of(leaves(entries)));
    let checkpoint = Checkpoint::new(ORIGIN, size, root, Vec::new()).unwrap();
    let mut lines = vec![key.sign(&checkpoint).unwrap()];
    lines.extend(time_s.map(|time_s| witness().cosign(&checkpoint, time_s).unwrap()));
    SignedCheckpoint::new(checkpoint, lines).unwrap().to_string()
}

fn write_log(folder: &Path, entries: &[String]) {
    let leaves = leaves(entries);
    for tile in tiles_between(0, entries.len() as u64) {
        let content = match tile.kind() {
            TileKind::Hashes { .. } => encode_hashes(&tile_hashes(&leaves[..], &tile).unwrap()),
            TileKind::Entries => {
                let first = usize::try_from(tile.first()).unwrap();
                encode_entries(&entries[first..first + usize::from(tile.width())]).unwrap()
            }
        };
        let path = folder.join(tile.to_string());
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    fs::write(folder.join("checkpoint"), signed(entries)).unwrap();
}

/// Returns a genesis entry followed by the admission of these nodes.
fn log(nodes: &[u64]) -> Vec<String> {
    let (hash, realm) = (STANDARD.encode([1; 32]), STANDARD.encode([7; 16]));
    let key = STANDARD.encode(key().verifier().public_key());
    let genesis = format!(
        r#"{{"attempt":1,"epoch":0,"holders":[1],"log_key":"{key}","realm":"{realm}","root_commit":"{hash}","t":"eunoe/genesis@v1","threshold":1}}"#
    );
    let admitted = nodes.iter().map(|node| {
        format!(
            r#"{{"node":{node},"site":"de/fra/fra1","spki_sha256":"{hash}","t":"eunoe/node-admitted@v1"}}"#
        )
    });
    [genesis].into_iter().chain(admitted).collect()
}

/// An entry that grants a root key to a node that is not admitted.
fn stranger() -> String {
    let boot = STANDARD.encode([1; 16]);
    format!(r#"{{"boot":"{boot}","epoch":0,"lease_ms":30000,"node":9,"t":"eunoe/root-granted@v1"}}"#)
}

/// An entry in which the log's first key names its successor.
fn followed_by(next: &LogKey) -> String {
    let next = STANDARD.encode(next.verifier().public_key());
    let (head, tail) = (
        format!(r#"{{"epoch":0,"key":"{next}","#),
        r#""t":"eunoe/log-key@v1"}"#,
    );
    let said = format!("{head}{tail}");
    let sig = Attester::from_seed(&[1; 32]).sign(Statement::NextLogKey, &[7; 16], said.as_bytes());
    format!(r#"{head}"sig":"{}",{tail}"#, STANDARD.encode(sig))
}

fn assert_quiet((code, said): (Option<i32>, String)) {
    assert_eq!(code, Some(0), "{said}");
}

fn assert_alarm((code, said): (Option<i32>, String), what: &str) {
    assert_eq!(code, Some(3), "{said}");
    assert!(said.contains(what), "{said}");
}

#[test]
fn an_alarm_is_told_until_somebody_looked_and_hides_no_fork() {
    let desk = Desk::new();
    assert_quiet(desk.watch(&log(&[1, 2]), &[]));
    // The alarm persists as the log grows.
    let wrong = [log(&[1, 2]), vec![stranger()]].concat();
    assert_alarm(desk.watch(&wrong, &[]), "node 9 is given a root");
    let longer = [wrong, log(&[3]).split_off(1)].concat();
    assert_alarm(desk.watch(&longer, &[]), "node 9 is given a root");
    // Dropping the invalid entry forks the log, because the monitor also recorded the tree that raised the
    // alarm.
    let forked = [log(&[1, 2]), log(&[4, 5, 6]).split_off(1)].concat();
    assert_alarm(desk.watch(&forked, &[]), "forked");
    assert_alarm(desk.watch(&longer, &[]), "forked");
    desk.assert_proved(&[&longer, &forked]);

    // Acknowledged alarms are not reported again, but new ones are: the continued log conflicts with the one
    // shown in between.
    let back = [&longer[..], &log(&[3, 4])[1..]].concat();
    let (code, said) = desk.watch(&back, &["--acknowledge"]);
    assert!(code == Some(3) && said.contains("the first 6 entries"), "{said}");
    assert!(!said.contains("node 9 is given a root"), "{said}");
    assert_quiet(desk.watch(&back, &["--acknowledge"]));
    assert_quiet(desk.watch(&back, &[]));
    let other = [log(&[1]), log(&[7, 8, 9, 10, 11]).split_off(1)].concat();
    assert_alarm(desk.watch(&other, &["--acknowledge"]), "forked");
    // No fork overwrote the proof of an earlier one.
    desk.assert_proved(&[&longer, &forked, &back, &other]);
    assert_eq!(desk.read("memory/checkpoint"), signed(&back));
}

#[test]
fn what_the_log_signed_is_remembered_whatever_was_read() {
    let desk = Desk::new();
    let seen = log(&[1, 2]);
    assert_quiet(desk.watch(&seen, &[]));
    // The checkpoint of a forked log, with the entries of the original.
    let forked = log(&[4, 5, 6, 7]);
    write_log(&desk.0.path().join("copy"), &log(&[1, 2, 3, 4]));
    fs::write(desk.0.path().join("copy/checkpoint"), signed(&forked)).unwrap();
    assert_alarm(desk.monitor(&[]), "do not match the checkpoint");
    assert_eq!(desk.read("memory/checkpoint"), signed(&seen));
    let longer = log(&[1, 2, 3, 4, 5]);
    assert_alarm(desk.watch(&longer, &[]), "the first 5 entries");
    desk.assert_proved(&[&seen, &forked, &longer]);

    // The same holds for a fork that is shorter than the log seen before.
    assert_quiet(desk.watch(&longer, &["--acknowledge"]));
    let shorter = log(&[1, 2, 9]);
    assert_alarm(desk.watch(&shorter, &[]), "shorter than the 6 entries");
    assert_eq!(desk.read("memory/checkpoint"), signed(&longer));
    assert_alarm(desk.watch(&longer, &[]), "the first 4 entries");
    desk.assert_proved(&[&shorter, &longer]);
}

#[test]
fn a_thousand_alarms_hide_no_other() {
    const MORE: &str = "too many alarms to store";
    let desk = Desk::new();
    let wrong = [log(&[1, 2]), vec![stranger(); 1_100]].concat();
    assert_alarm(desk.watch(&wrong, &[]), MORE);
    let (code, said) = desk.watch(&wrong, &["--acknowledge"]);
    assert!(code == Some(3) && said.contains(MORE), "{said}");
    assert!(!said.contains("node 9"), "{said}");
    // Only the last entries differ.
    let forked = [&wrong[..1_090], &log(&(3..20).collect::<Vec<u64>>())[1..]].concat();
    assert_alarm(desk.watch(&forked, &[]), "forked");
    desk.assert_proved(&[&wrong, &forked]);
}

#[test]
fn no_copy_is_mixed_from_two_logs() {
    let (desk, until) = (Desk::new(), |node: u64| log(&(1..node).collect::<Vec<u64>>()));
    let shown = desk.0.path().join("shown");
    let _node = shown::show(&shown, desk.0.path());
    let fetch = |entries: &[String]| {
        write_log(&shown, entries);
        desk.run(&["--context", "context.toml", "audit", "fetch", "copy"])
    };
    let honest = until(300);
    assert_quiet(fetch(&honest));
    assert_quiet(desk.monitor(&[]));
    // The first bundle, which is full and already fetched, now has different entries.
    let forked = [&until(100)[..], &log(&(500..710).collect::<Vec<u64>>())[1..]].concat();
    assert_alarm(fetch(&forked), "the log has forked");
    assert_eq!(desk.read("copy/checkpoint"), signed(&honest));
    assert_alarm(desk.monitor(&[]), "shorter than the 310 entries");
    // The original log continues as if there had been no fork.
    let longer = until(320);
    assert_quiet(fetch(&longer));
    assert_alarm(desk.monitor(&[]), "the first 310 entries");
    desk.assert_proved(&[&honest, &forked, &longer]);
}

#[test]
fn a_copy_grows_by_what_goes_on_from_it_and_never_shrinks() {
    let (desk, until) = (Desk::new(), |node: u64| log(&(1..node).collect::<Vec<u64>>()));
    let shown = desk.0.path().join("shown");
    let _node = shown::show(&shown, desk.0.path());
    let fetch = |more: &[&str]| {
        let fetch = ["--context", "context.toml", "audit", "fetch", "copy"];
        desk.run(&[&fetch[..], more].concat())
    };
    let known = until(100);
    write_log(&shown, &known);
    assert_quiet(fetch(&[]));
    // The copy has no full bundle yet, so every file of the fork is new.
    let forked = [&until(50)[..], &log(&(500..600).collect::<Vec<u64>>())[1..]].concat();
    write_log(&shown, &forked);
    assert_alarm(fetch(&[]), "the log has forked");
    assert_eq!(desk.read("copy/checkpoint"), signed(&known));
    // A lagging node serves a shorter log.
    write_log(&shown, &until(90));
    assert_quiet(fetch(&[]));
    assert_eq!(desk.read("copy/checkpoint"), signed(&known));
    // A tile that does not match the entries.
    let longer = until(200);
    write_log(&shown, &longer);
    fs::write(shown.join("tile/0/000.p/200"), [7; 32 * 200]).unwrap();
    assert_alarm(fetch(&[]), "do not match the cluster's checkpoint");
    write_log(&shown, &longer);
    let (code, said) = fetch(&["--new-max", "99"]);
    assert!(code == Some(2) && said.contains("100 more entries"), "{said}");
    // Left over from a killed run.
    fs::create_dir_all(desk.0.path().join("copy/.eunoe-fetch/tile")).unwrap();
    assert_quiet(fetch(&["--new-max", "100"]));
    assert_eq!(desk.read("copy/checkpoint"), signed(&longer));
    assert!(!desk.0.path().join("copy/.eunoe-fetch").exists());
    let (code, said) = desk.run(&["verify", "log", "copy", "--policy", "policy"]);
    assert_eq!(code, Some(0), "{said}");
}

/// The policy lists the log's first key and requires a witness, which never sees the second history.
#[test]
fn what_fetch_refused_is_a_fork_if_any_key_of_the_log_signed_it() {
    let with_nodes = |nodes: &[u64]| [log(nodes), vec![followed_by(&key_of(2))]].concat();
    let (entries, other) = (with_nodes(&[1, 2]), with_nodes(&[1, 3]));
    for (seed, is_of_log) in [(1, true), (2, true), (3, false)] {
        let desk = Desk::with_witness();
        desk.copy(&entries, &signed_by(&key_of(2), Some(1), &entries));
        let refused = desk.0.path().join("copy/refused");
        fs::create_dir(&refused).unwrap();
        fs::write(refused.join("shown"), signed_by(&key_of(seed), None, &other)).unwrap();
        let said = desk.monitor(&[]);
        match is_of_log {
            true => assert_alarm(said, "the first 4 entries"),
            false => assert_quiet(said),
        }
    }
}

#[test]
fn a_verdict_has_the_dates_of_those_who_saw_the_log() {
    let (desk, entries) = (Desk::with_witness(), log(&[1]));
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let signed_s = now.as_secs() - 10_000;
    desk.copy(&entries, &signed_by(&key(), Some(signed_s), &entries));
    for command in [["verify", "log"], ["audit", "monitor"]] {
        let of_copy = ["copy", "--policy", "policy", "--output", "json", "--max-age"];
        let not_older_than = |age| desk.run(&[&command[..], &of_copy, &[age]].concat());
        let (code, said) = not_older_than("1000000");
        assert_eq!(code, Some(0), "{said}");
        let said: Value = serde_json::from_str(&said).unwrap();
        assert_eq!(said["cosigned_at_ms"], json!({"w": signed_s * 1_000}));
        assert_alarm(not_older_than("5000"), r#""clause":"age""#);
    }
    let undated = Desk::new().watch(&entries, &["--max-age", "1000000"]);
    assert_alarm(undated, "has no cosignature");
    desk.copy(
        &entries,
        &signed_by(&key(), Some(now.as_secs() + 10_000), &entries),
    );
    assert_alarm(desk.monitor(&["--max-age", "1000000"]), "dated in the future");

    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../evidence/tests/it/golden/");
    let [receipt, policy] =
        ["threshold.eunoe-receipt", "receipt-policy"].map(|name| format!("{golden}{name}"));
    let (code, said) = desk.run(&["verify", "receipt", &receipt, "--policy", &policy]);
    assert!(
        code == Some(0) && said.contains("w at 2026-11-22T00:00:00Z"),
        "{said}"
    );
}

#[test]
fn a_shorter_log_hides_something_and_a_damaged_memory_is_no_fresh_one() {
    let desk = Desk::new();
    assert_quiet(desk.watch(&log(&[1, 2, 3]), &[]));
    assert_alarm(desk.watch(&log(&[1, 2]), &[]), "shorter than the 4 entries");
    assert_quiet(desk.watch(&log(&[1, 2, 3, 4]), &[]));
    fs::write(desk.0.path().join("memory/trees"), "nothing\n").unwrap();
    let (code, said) = desk.watch(&log(&[1, 2, 3, 4]), &[]);
    assert!(code == Some(1) && said.contains("line 1 is damaged"), "{said}");
}
