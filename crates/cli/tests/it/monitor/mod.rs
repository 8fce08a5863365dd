//! Tests `eunoe audit monitor` over several runs: it retains the trees it saw and its alarms, whatever log it
//! is given next.

mod saved_alarms;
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

/// How a command ended, and all that it printed.
struct Finished {
    code: Option<i32>,
    text: String,
}

/// An auditor's working directory: log copies, a policy that trusts the log's key, and the monitor state.
struct AuditorDir(TempDir);

impl AuditorDir {
    fn new() -> Self {
        let auditor = Self(tempfile::tempdir().unwrap());
        let policy = format!("log {}\nquorum none\n", key().verifier());
        fs::write(auditor.0.path().join("policy"), policy).unwrap();
        auditor
    }

    /// Creates a directory whose policy requires a witness.
    fn with_witness() -> Self {
        let auditor = Self::new();
        let policy = auditor.read("policy").replace("quorum none", "quorum w");
        let (log, quorum) = policy.split_once('\n').unwrap();
        let policy = format!("{log}\nwitness w {}\n{quorum}", witness().verifier());
        fs::write(auditor.0.path().join("policy"), policy).unwrap();
        auditor
    }

    /// Writes a log copy with this checkpoint.
    fn copy(&self, entries: &[String], checkpoint: &str) {
        let copy = self.0.path().join("copy");
        write_log(&copy, entries);
        fs::write(copy.join("checkpoint"), checkpoint).unwrap();
    }

    /// Runs the monitor on a log with these entries.
    fn watch(&self, entries: &[String], more: &[&str]) -> Finished {
        write_log(&self.0.path().join("copy"), entries);
        self.monitor(more)
    }

    /// Runs the monitor on the existing copy.
    fn monitor(&self, more: &[&str]) -> Finished {
        let watch = ["audit", "monitor", "copy", "--policy", "policy"];
        self.run(&[&watch[..], &["--state", "memory"], more].concat())
    }

    fn run(&self, arguments: &[&str]) -> Finished {
        let mut command = Command::new(env!("CARGO_BIN_EXE_eunoe"));
        let output = command.current_dir(self.0.path()).args(arguments).output();
        let output = output.unwrap();
        let text = [output.stdout, output.stderr].concat();
        Finished {
            code: output.status.code(),
            text: String::from_utf8(text).unwrap(),
        }
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Asserts that the monitor stored the signed checkpoint of each of these logs as proof of a fork.
    fn assert_fork_proof(&self, logs: &[&[String]]) {
        let files = fs::read_dir(self.0.path().join("memory/forks")).unwrap();
        let stored = files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap());
        let stored: Vec<String> = stored.collect();
        for log in logs {
            assert!(stored.contains(&signed(log)), "{} entries: {stored:?}", log.len());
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
    let size = entries.len() as u64;
    let root = root_of(leaves(entries));
    let checkpoint = Checkpoint::new(ORIGIN, size, root, Vec::new()).unwrap();
    let mut lines = vec![key.sign(&checkpoint).unwrap()];
    lines.extend(time_s.map(|time_s| witness().cosign(&checkpoint, time_s).unwrap()));
    SignedCheckpoint::new(checkpoint, lines).unwrap().to_string()
}

fn write_log(dir: &Path, entries: &[String]) {
    let leaves = leaves(entries);
    for tile in tiles_between(0, entries.len() as u64) {
        let content = match tile.kind() {
            TileKind::Hashes { .. } => encode_hashes(&tile_hashes(&leaves[..], &tile).unwrap()),
            TileKind::Entries => {
                let first = usize::try_from(tile.first()).unwrap();
                encode_entries(&entries[first..first + usize::from(tile.width())]).unwrap()
            }
        };
        let path = dir.join(tile.to_string());
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    fs::write(dir.join("checkpoint"), signed(entries)).unwrap();
}

/// Returns a genesis entry followed by the admission of these nodes.
fn log(nodes: &[u64]) -> Vec<String> {
    let hash = STANDARD.encode([1; 32]);
    let realm = STANDARD.encode([7; 16]);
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
fn grant_to_unadmitted_node() -> String {
    let boot = STANDARD.encode([1; 16]);
    format!(r#"{{"boot":"{boot}","epoch":0,"lease_ms":30000,"node":9,"t":"eunoe/root-granted@v1"}}"#)
}

/// An entry in which the log's first key names its successor.
fn next_key_entry(next: &LogKey) -> String {
    let next = STANDARD.encode(next.verifier().public_key());
    let head = format!(r#"{{"epoch":0,"key":"{next}","#);
    let tail = r#""t":"eunoe/log-key@v1"}"#;
    let unsigned = format!("{head}{tail}");
    let sig = Attester::from_seed(&[1; 32]).sign(Statement::NextLogKey, &[7; 16], unsigned.as_bytes());
    format!(r#"{head}"sig":"{}",{tail}"#, STANDARD.encode(sig))
}

fn assert_no_alarm(Finished { code, text }: Finished) {
    assert_eq!(code, Some(0), "{text}");
}

fn assert_alarm(Finished { code, text }: Finished, what: &str) {
    assert_eq!(code, Some(3), "{text}");
    assert!(text.contains(what), "{text}");
}

#[test]
fn alarm_repeats_until_acknowledged_and_hides_no_fork() {
    let auditor = AuditorDir::new();
    assert_no_alarm(auditor.watch(&log(&[1, 2]), &[]));
    // The alarm persists as the log grows.
    let wrong = [log(&[1, 2]), vec![grant_to_unadmitted_node()]].concat();
    assert_alarm(auditor.watch(&wrong, &[]), "node 9 is given a root");
    let longer = [wrong, log(&[3]).split_off(1)].concat();
    assert_alarm(auditor.watch(&longer, &[]), "node 9 is given a root");
    // Dropping the invalid entry forks the log, because the monitor also recorded the tree that raised the
    // alarm.
    let forked = [log(&[1, 2]), log(&[4, 5, 6]).split_off(1)].concat();
    assert_alarm(auditor.watch(&forked, &[]), "forked");
    assert_alarm(auditor.watch(&longer, &[]), "forked");
    auditor.assert_fork_proof(&[&longer, &forked]);

    // Acknowledged alarms are not reported again, but new ones are: the continued log conflicts with the one
    // shown in between.
    let back = [&longer[..], &log(&[3, 4])[1..]].concat();
    let Finished { code, text } = auditor.watch(&back, &["--acknowledge"]);
    assert!(code == Some(3) && text.contains("the first 6 entries"), "{text}");
    assert!(!text.contains("node 9 is given a root"), "{text}");
    assert_no_alarm(auditor.watch(&back, &["--acknowledge"]));
    assert_no_alarm(auditor.watch(&back, &[]));
    let other = [log(&[1]), log(&[7, 8, 9, 10, 11]).split_off(1)].concat();
    assert_alarm(auditor.watch(&other, &["--acknowledge"]), "forked");
    // No fork overwrote the proof of an earlier one.
    auditor.assert_fork_proof(&[&longer, &forked, &back, &other]);
    assert_eq!(auditor.read("memory/checkpoint"), signed(&back));
}

#[test]
fn signed_checkpoint_is_recorded_even_if_entries_do_not_match() {
    let auditor = AuditorDir::new();
    let seen = log(&[1, 2]);
    assert_no_alarm(auditor.watch(&seen, &[]));
    // The checkpoint of a forked log, with the entries of the original.
    let forked = log(&[4, 5, 6, 7]);
    write_log(&auditor.0.path().join("copy"), &log(&[1, 2, 3, 4]));
    fs::write(auditor.0.path().join("copy/checkpoint"), signed(&forked)).unwrap();
    assert_alarm(auditor.monitor(&[]), "do not match the checkpoint");
    assert_eq!(auditor.read("memory/checkpoint"), signed(&seen));
    let longer = log(&[1, 2, 3, 4, 5]);
    assert_alarm(auditor.watch(&longer, &[]), "the first 5 entries");
    auditor.assert_fork_proof(&[&seen, &forked, &longer]);

    // The same holds for a fork that is shorter than the log seen before.
    assert_no_alarm(auditor.watch(&longer, &["--acknowledge"]));
    let shorter = log(&[1, 2, 9]);
    assert_alarm(auditor.watch(&shorter, &[]), "shorter than the 6 entries");
    assert_eq!(auditor.read("memory/checkpoint"), signed(&longer));
    assert_alarm(auditor.watch(&longer, &[]), "the first 4 entries");
    auditor.assert_fork_proof(&[&shorter, &longer]);
}

#[test]
fn alarm_overflow_does_not_hide_a_fork() {
    const MORE: &str = "too many alarms to store";
    let auditor = AuditorDir::new();
    let wrong = [log(&[1, 2]), vec![grant_to_unadmitted_node(); 1_100]].concat();
    assert_alarm(auditor.watch(&wrong, &[]), MORE);
    let Finished { code, text } = auditor.watch(&wrong, &["--acknowledge"]);
    assert!(code == Some(3) && text.contains(MORE), "{text}");
    assert!(!text.contains("node 9"), "{text}");
    // Only the last entries differ.
    let forked = [&wrong[..1_090], &log(&(3..20).collect::<Vec<u64>>())[1..]].concat();
    assert_alarm(auditor.watch(&forked, &[]), "forked");
    auditor.assert_fork_proof(&[&wrong, &forked]);
}

#[test]
fn fetch_never_mixes_two_logs_in_one_copy() {
    let auditor = AuditorDir::new();
    let until = |node: u64| log(&(1..node).collect::<Vec<u64>>());
    let shown = auditor.0.path().join("shown");
    let _node = shown::serve_log(&shown, auditor.0.path());
    let fetch = |entries: &[String]| {
        write_log(&shown, entries);
        auditor.run(&["--context", "context.toml", "audit", "fetch", "copy"])
    };
    let honest = until(300);
    assert_no_alarm(fetch(&honest));
    assert_no_alarm(auditor.monitor(&[]));
    // The first bundle, which is full and already fetched, now has different entries.
    let forked = [&until(100)[..], &log(&(500..710).collect::<Vec<u64>>())[1..]].concat();
    assert_alarm(fetch(&forked), "the log has forked");
    assert_eq!(auditor.read("copy/checkpoint"), signed(&honest));
    assert_alarm(auditor.monitor(&[]), "shorter than the 310 entries");
    // The original log continues as if there had been no fork.
    let longer = until(320);
    assert_no_alarm(fetch(&longer));
    assert_alarm(auditor.monitor(&[]), "the first 310 entries");
    auditor.assert_fork_proof(&[&honest, &forked, &longer]);
}

#[test]
fn fetch_only_extends_a_copy_consistently() {
    let auditor = AuditorDir::new();
    let until = |node: u64| log(&(1..node).collect::<Vec<u64>>());
    let shown = auditor.0.path().join("shown");
    let _node = shown::serve_log(&shown, auditor.0.path());
    let fetch = |more: &[&str]| {
        let fetch = ["--context", "context.toml", "audit", "fetch", "copy"];
        auditor.run(&[&fetch[..], more].concat())
    };
    let known = until(100);
    write_log(&shown, &known);
    assert_no_alarm(fetch(&[]));
    // The copy has no full bundle yet, so every file of the fork is new.
    let forked = [&until(50)[..], &log(&(500..600).collect::<Vec<u64>>())[1..]].concat();
    write_log(&shown, &forked);
    assert_alarm(fetch(&[]), "the log has forked");
    assert_eq!(auditor.read("copy/checkpoint"), signed(&known));
    // A lagging node serves a shorter log.
    write_log(&shown, &until(90));
    assert_no_alarm(fetch(&[]));
    assert_eq!(auditor.read("copy/checkpoint"), signed(&known));
    // A tile that does not match the entries.
    let longer = until(200);
    write_log(&shown, &longer);
    fs::write(shown.join("tile/0/000.p/200"), [7; 32 * 200]).unwrap();
    assert_alarm(fetch(&[]), "do not match the cluster's checkpoint");
    write_log(&shown, &longer);
    let Finished { code, text } = fetch(&["--new-max", "99"]);
    assert!(code == Some(2) && text.contains("100 more entries"), "{text}");
    // Left over from a killed run.
    fs::create_dir_all(auditor.0.path().join("copy/.eunoe-fetch/tile")).unwrap();
    assert_no_alarm(fetch(&["--new-max", "100"]));
    assert_eq!(auditor.read("copy/checkpoint"), signed(&longer));
    assert!(!auditor.0.path().join("copy/.eunoe-fetch").exists());
    let Finished { code, text } = auditor.run(&["verify", "log", "copy", "--policy", "policy"]);
    assert_eq!(code, Some(0), "{text}");
}

/// The policy lists the log's first key and requires a witness, which never sees the second history.
#[test]
fn rejected_checkpoint_is_a_fork_if_any_log_key_signed_it() {
    let with_nodes = |nodes: &[u64]| [log(nodes), vec![next_key_entry(&key_of(2))]].concat();
    let entries = with_nodes(&[1, 2]);
    let other = with_nodes(&[1, 3]);
    for (seed, is_of_log) in [(1, true), (2, true), (3, false)] {
        let auditor = AuditorDir::with_witness();
        auditor.copy(&entries, &signed_by(&key_of(2), Some(1), &entries));
        let refused = auditor.0.path().join("copy/refused");
        fs::create_dir(&refused).unwrap();
        fs::write(refused.join("shown"), signed_by(&key_of(seed), None, &other)).unwrap();
        let text = auditor.monitor(&[]);
        match is_of_log {
            true => assert_alarm(text, "the first 4 entries"),
            false => assert_no_alarm(text),
        }
    }
}

#[test]
fn verdict_includes_cosignature_times_and_checks_max_age() {
    let auditor = AuditorDir::with_witness();
    let entries = log(&[1]);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let signed_s = now.as_secs() - 10_000;
    auditor.copy(&entries, &signed_by(&key(), Some(signed_s), &entries));
    for command in [["verify", "log"], ["audit", "monitor"]] {
        let of_copy = ["copy", "--policy", "policy", "--output", "json", "--max-age"];
        let not_older_than = |age| auditor.run(&[&command[..], &of_copy, &[age]].concat());
        let Finished { code, text } = not_older_than("1000000");
        assert_eq!(code, Some(0), "{text}");
        let text: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(text["cosigned_at_ms"], json!({"w": signed_s * 1_000}));
        assert_alarm(not_older_than("5000"), r#""clause":"age""#);
    }
    let undated = AuditorDir::new().watch(&entries, &["--max-age", "1000000"]);
    assert_alarm(undated, "has no cosignature");
    auditor.copy(
        &entries,
        &signed_by(&key(), Some(now.as_secs() + 10_000), &entries),
    );
    assert_alarm(auditor.monitor(&["--max-age", "1000000"]), "dated in the future");

    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../evidence/tests/it/golden/");
    let [receipt, policy] =
        ["threshold.eunoe-receipt", "receipt-policy"].map(|name| format!("{golden}{name}"));
    let Finished { code, text } = auditor.run(&["verify", "receipt", &receipt, "--policy", &policy]);
    assert!(
        code == Some(0) && text.contains("w at 2026-11-22T00:00:00Z"),
        "{text}"
    );
}

#[test]
fn shorter_log_and_damaged_monitor_state_are_errors() {
    let auditor = AuditorDir::new();
    assert_no_alarm(auditor.watch(&log(&[1, 2, 3]), &[]));
    assert_alarm(auditor.watch(&log(&[1, 2]), &[]), "shorter than the 4 entries");
    assert_no_alarm(auditor.watch(&log(&[1, 2, 3, 4]), &[]));
    fs::write(auditor.0.path().join("memory/trees"), "nothing\n").unwrap();
    let Finished { code, text } = auditor.watch(&log(&[1, 2, 3, 4]), &[]);
    assert!(code == Some(1) && text.contains("line 1 is damaged"), "{text}");
}
