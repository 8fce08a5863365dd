//! A log fixture in which a key is created and erased, and its receipts. They are built without the crate's
//! receipt code.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ed25519_dalek::{Signer as _, SigningKey};
use eunoe_evidence::merkle::{Frontier, Hash, inclusion_proof, leaf_hash};
use eunoe_evidence::{Checkpoint, LogKey, Policy, Proof, SignedCheckpoint};
use sha2::{Digest as _, Sha256};

use crate::world::{COSIGNERS, TIME_S, cosigner, name};

pub(crate) const REALM: [u8; 16] = [7; 16];
pub(crate) const ORIGIN: &str = "eunoe/07070707070707070707070707070707";
pub(crate) const REQUEST: [u8; 16] = [9; 16];
pub(crate) const KEY: [u8; 32] = [11; 32];
pub(crate) const OLD_ROOT: [u8; 32] = [12; 32];
pub(crate) const NEW_ROOT: [u8; 32] = [13; 32];
pub(crate) const KID: [u8; 16] = [14; 16];
pub(crate) const BLIND: [u8; 32] = [15; 32];
/// The nonce that the requester generated.
pub(crate) const NONCE: [u8; 32] = [16; 32];
pub(crate) const TENANT: &str = "acme";
pub(crate) const REFERENCE: &[u8] = b"visitor 4711";

pub(crate) fn base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

pub(crate) fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    Sha256::digest(parts.concat()).into()
}

pub(crate) fn commit() -> [u8; 32] {
    let name_hash = sha256(&[TENANT.as_bytes(), &[0], REFERENCE]);
    sha256(&[b"eunoe/subject-commit/v1\0", &REALM, &KID, &BLIND, &name_hash])
}

pub(crate) fn boot(node: u64) -> [u8; 16] {
    [u8::try_from(node).unwrap(); 16]
}

/// Returns a node's attestation key.
pub(crate) fn attest_key(node: u64) -> SigningKey {
    SigningKey::from_bytes(&[100 + u8::try_from(node).unwrap(); 32])
}

pub(crate) fn granted(epoch: u64, node: u64) -> String {
    let boot = base64(&boot(node));
    format!(
        r#"{{"boot":"{boot}","epoch":{epoch},"lease_ms":30000,"node":{node},"t":"eunoe/root-granted@v1"}}"#
    )
}

/// Returns the key commitment for `c`. Each `c` has a distinct key.
pub(crate) fn key_commit(c: &[u8; 32]) -> String {
    let key = if *c == commit() { KEY } else { *c };
    base64(&sha256(&[b"eunoe/key-commit/v1\0", &key]))
}

/// Returns the commitment to an epoch's root key. Each epoch has a distinct one, starting with [`OLD_ROOT`]
/// and [`NEW_ROOT`].
pub(crate) fn root_commit(epoch: u64) -> String {
    let root = [OLD_ROOT[0] + u8::try_from(epoch).unwrap(); 32];
    base64(&sha256(&[b"eunoe/root-commit/v1\0", &root]))
}

pub(crate) fn created(c: &[u8; 32], epoch: u64) -> String {
    let kc = key_commit(c);
    let c = base64(c);
    format!(r#"{{"c":"{c}","epoch":{epoch},"kc":"{kc}","kind":1,"t":"eunoe/key-created@v1"}}"#)
}

pub(crate) fn erased(c: &[u8; 32], epoch: u64) -> String {
    let kc = key_commit(c);
    let c = base64(c);
    let request = base64(&REQUEST);
    format!(
        r#"{{"c":"{c}","epoch":{epoch},"fence_index":14,"kc":"{kc}","request":"{request}","t":"eunoe/key-erased@v1"}}"#
    )
}

pub(crate) fn switched(epoch: u64, holders: &str, memory: &[u64]) -> String {
    let root = root_commit(epoch);
    format!(
        r#"{{"attempt":1,"dead":1,"epoch":{epoch},"erased":1,"holders":{holders},"memory":[{}],"root_commit":"{root}","t":"eunoe/epoch-switch@v1","threshold":2}}"#,
        processes(memory)
    )
}

pub(crate) fn aborted(epoch: u64, holders: &str, memory: &[u64]) -> String {
    format!(
        r#"{{"attempt":1,"epoch":{epoch},"holders":{holders},"memory":[{}],"t":"eunoe/epoch-aborted@v1","threshold":2}}"#,
        processes(memory)
    )
}

pub(crate) fn holders_absent(epoch: u64, absent: &str) -> String {
    format!(r#"{{"absent":{absent},"attempt":1,"epoch":{epoch},"t":"eunoe/holders-absent@v1"}}"#)
}

fn processes(nodes: &[u64]) -> String {
    let process = |node: &u64| {
        let boot = base64(&boot(*node));
        format!(r#"{{"boot":"{boot}","lease_ms":30000,"node":{node}}}"#)
    };
    nodes.iter().map(process).collect::<Vec<_>>().join(",")
}

/// Builds an entry from `head` and `tail`, with the signature between them.
pub(crate) fn signed(key: &SigningKey, role: &str, head: &str, tail: &str) -> String {
    let domain = format!("eunoe/{role}/v1\0");
    let message = [domain.as_bytes(), &REALM, format!("{head}{tail}").as_bytes()].concat();
    let sig = base64(&key.sign(&message).to_bytes());
    format!(r#"{head}"sig":"{sig}",{tail}"#)
}

/// Builds a node's attestation, signed with `key`, which need not be the node's.
pub(crate) fn attested_by(key: &SigningKey, node: u64, epoch: Option<u64>, vault: &str) -> String {
    let boot = base64(&boot(node));
    let (head, role) = match epoch {
        Some(epoch) => (
            format!(r#"{{"boot":"{boot}","epoch":{epoch},"node":{node},"#),
            "holder-attest",
        ),
        None => (format!(r#"{{"boot":"{boot}","node":{node},"#), "holder-retired"),
    };
    let tail = format!(r#""t":"eunoe/{role}@v1","vault":"{vault}"}}"#);
    signed(key, role, &head, &tail)
}

pub(crate) fn attested(node: u64, epoch: u64) -> String {
    attested_by(&attest_key(node), node, Some(epoch), "file")
}

/// Node 1 is the leader and waited the minimum time for a 30-second lease to expire.
pub(crate) fn expired(node: u64, epoch: u64) -> String {
    expired_after(node, epoch, 32_300)
}

pub(crate) fn expired_after(node: u64, epoch: u64, waited_ms: u64) -> String {
    expired_by(&attest_key(1), node, epoch, waited_ms)
}

/// Builds the claim that node 1 waited, signed with `key`, which need not be node 1's.
pub(crate) fn expired_by(key: &SigningKey, node: u64, epoch: u64, waited_ms: u64) -> String {
    let boot = base64(&boot(node));
    let head = format!(r#"{{"boot":"{boot}","by":1,"epoch":{epoch},"node":{node},"#);
    let tail = format!(r#""t":"eunoe/lease-expired@v1","waited_ms":{waited_ms}}}"#);
    signed(key, "lease-expired", &head, &tail)
}

pub(crate) fn rolled_back(node: u64, epoch: u64) -> String {
    let boot = base64(&boot(node));
    let head = format!(r#"{{"attempt":1,"boot":"{boot}","epoch":{epoch},"node":{node},"#);
    let tail = r#""t":"eunoe/vault-rollback-detected@v1"}"#;
    signed(&attest_key(node), "vault-rollback-detected", &head, tail)
}

/// Builds the entry in which the log key from seed `before` names the key from seed `next`.
pub(crate) fn next_log_key(epoch: u64, before: u8, next: u8) -> String {
    let before = SigningKey::from_bytes(&[before; 32]);
    let next = SigningKey::from_bytes(&[next; 32]);
    let head = format!(
        r#"{{"epoch":{epoch},"key":"{}","#,
        base64(next.verifying_key().as_bytes())
    );
    let tail = r#""t":"eunoe/log-key@v1"}"#;
    signed(&before, "log-key", &head, tail)
}

/// Builds a node's attestation that its files are purged of `settled` erased keys.
pub(crate) fn clean_by(key: &SigningKey, node: u64, settled: u64) -> String {
    let head = format!(r#"{{"clean":{settled},"node":{node},"settled":{settled},"#);
    signed(key, "files-clean", &head, r#""t":"eunoe/files-clean@v1"}"#)
}

pub(crate) fn clean(node: u64, settled: u64) -> String {
    clean_by(&attest_key(node), node, settled)
}

/// Builds a node's attestation of round trips: the peer, the microseconds to its response, and the
/// microseconds to its proof of data possession.
pub(crate) fn measured_by(key: &SigningKey, node: u64, answers: &[(u64, u64, u64)]) -> String {
    let list = |of: fn(&(u64, u64, u64)) -> u64| {
        let numbers: Vec<String> = answers.iter().map(|answer| of(answer).to_string()).collect();
        numbers.join(",")
    };
    let peers = list(|one| one.0);
    let micros = list(|one| one.1);
    let data = list(|one| one.2);
    let head = format!(r#"{{"data":[{data}],"micros":[{micros}],"node":{node},"peers":[{peers}],"#);
    let tail = r#""t":"eunoe/round-trips@v1","time":55}"#;
    signed(key, "round-trips", &head, tail)
}

/// Like `measured_by`, for peers whose data is where their key is.
pub(crate) fn answered_by(key: &SigningKey, node: u64, answers: &[(u64, u64)]) -> String {
    let answers = answers.iter().map(|(peer, micros)| (*peer, *micros, *micros));
    measured_by(key, node, &answers.collect::<Vec<_>>())
}

pub(crate) fn answered(node: u64, answers: &[(u64, u64)]) -> String {
    answered_by(&attest_key(node), node, answers)
}

pub(crate) fn purged(dead: u64, nodes: &str) -> String {
    format!(r#"{{"dead":{dead},"nodes":{nodes},"t":"eunoe/files-purged@v1"}}"#)
}

/// Builds the entry that starts a new incarnation.
pub(crate) fn restored(incarnation: u64) -> String {
    let sha256 = base64(&[1; 32]);
    format!(
        r#"{{"data_sha256":"{sha256}","incarnation":{incarnation},"keys_sha256":"{sha256}","node":5,"t":"eunoe/restored@v1"}}"#
    )
}

pub(crate) fn destroyed(before: u64, full: u64) -> String {
    format!(r#"{{"destroyed_before":{before},"full_before":{full},"t":"eunoe/epoch-destroyed@v1"}}"#)
}

/// Adds to a summary the epochs before which created keys are affected by nodes that never attested, and
/// before which they rely on evidence.
pub(crate) fn with_unattested(summary: &str, unattested: u64, evidence: u64) -> String {
    let fields = format!(r#","on_evidence_before":{evidence},"silent_before":{unattested},"t""#);
    summary.replace(r#","t""#, &fields)
}

pub(crate) fn decommissioned(node: u64) -> String {
    let evidence = base64(&[0xe5; 32]);
    format!(
        r#"{{"evidence":"{evidence}","kind":"vault-reset","node":{node},"recorded_by":"acme operations","t":"eunoe/decommissioned@v1"}}"#
    )
}

/// A node's keys, signed with the first of them.
pub(crate) fn node_keys(node: u64, attest: &SigningKey) -> String {
    node_keys_by(attest, node, attest)
}

pub(crate) fn node_keys_by(signer: &SigningKey, node: u64, attest: &SigningKey) -> String {
    let attest = base64(attest.verifying_key().as_bytes());
    let head = format!(r#"{{"attest":"{attest}","cosign":"{attest}","node":{node},"#);
    signed(signer, "node-keys", &head, r#""t":"eunoe/node-keys@v1"}"#)
}

/// The log's entries in order, each with a short name.
#[derive(Clone)]
pub(crate) struct LogFixture(pub(crate) Vec<(String, String)>);

impl LogFixture {
    /// A key of epoch 0 is erased. Nodes 1 to 3 hold shares of the root key with a threshold of two; node 4
    /// only serves.
    pub(crate) fn until_switch() -> Self {
        let mut fixture = Self(Vec::new());
        let log = base64(log_key().verifier().public_key());
        let realm = base64(&REALM);
        let root = root_commit(0);
        fixture.add("genesis", format!(r#"{{"attempt":1,"epoch":0,"holders":[1,2,3],"log_key":"{log}","realm":"{realm}","root_commit":"{root}","t":"eunoe/genesis@v1","threshold":2}}"#));
        for node in 1..=4 {
            let spki = base64(&[1; 32]);
            fixture.add(
                &format!("admit{node}"),
                format!(
                    r#"{{"node":{node},"site":"a","spki_sha256":"{spki}","t":"eunoe/node-admitted@v1"}}"#
                ),
            );
        }
        for node in 1..=4 {
            fixture.add(&format!("keys{node}"), node_keys(node, &attest_key(node)));
        }
        for node in 1..=4 {
            fixture.add(&format!("old{node}"), granted(0, node));
        }
        let c = commit();
        let request = base64(&REQUEST);
        let nonce = base64(&sha256(&[b"eunoe/requester-nonce/v1\0", &REQUEST, &NONCE]));
        fixture.add("created", created(&c, 0));
        fixture.add("fenced", format!(r#"{{"c":"{}","index":14,"kind":1,"nonce":"{nonce}","reason":2,"request":"{request}","t":"eunoe/erase-fenced@v1"}}"#, base64(&c)));
        for node in 1..=4 {
            fixture.add(&format!("new{node}"), granted(1, node));
        }
        fixture.add("erased", erased(&c, 0));
        fixture.add("switch", switched(1, "[1,2,3]", &[1, 2, 3, 4]));
        fixture
    }

    /// Two holders destroyed their shares, and the other nodes' leases expired.
    pub(crate) fn at_threshold() -> Self {
        let mut fixture = Self::until_switch();
        fixture.add("attest1", attested(1, 1));
        fixture.add("attest2", attested(2, 1));
        fixture.add("lease3", expired(3, 1));
        fixture.add("lease4", expired(4, 1));
        fixture.add("summary", destroyed(1, 0));
        fixture
    }

    /// All nodes attested destruction.
    pub(crate) fn in_full() -> Self {
        let mut fixture = Self::until_switch();
        (1..=4).for_each(|node| fixture.add(&format!("attest{node}"), attested(node, 1)));
        fixture.add("summary", destroyed(1, 1));
        fixture
    }

    /// All nodes attested destruction and purged their files.
    pub(crate) fn until_purged() -> Self {
        let mut fixture = Self::in_full();
        (1..=4).for_each(|node| fixture.add(&format!("clean{node}"), clean(node, 1)));
        fixture.add("purged", purged(1, "[1,2,3,4]"));
        fixture
    }

    pub(crate) fn add(&mut self, name: &str, leaf: String) {
        self.0.push((name.to_owned(), leaf));
    }

    fn position(&self, name: &str) -> usize {
        self.0.iter().position(|(other, _)| other == name).unwrap()
    }

    pub(crate) fn put(mut self, name: &str, leaf: String) -> Self {
        let position = self.position(name);
        self.0[position].1 = leaf;
        self
    }

    pub(crate) fn without(mut self, name: &str) -> Self {
        let position = self.position(name);
        self.0.remove(position);
        self
    }

    pub(crate) fn before(mut self, name: &str, leaf: String) -> Self {
        let position = self.position(name);
        self.0.insert(position, (format!("before {name}"), leaf));
        self
    }

    pub(crate) fn and(mut self, leaf: String) -> Self {
        self.add("more", leaf);
        self
    }

    pub(crate) fn leaves(&self) -> Vec<Vec<u8>> {
        self.0.iter().map(|(_, leaf)| leaf.clone().into_bytes()).collect()
    }

    pub(crate) fn checkpoint(&self) -> Checkpoint {
        let mut tree = Frontier::new();
        self.leaves().iter().for_each(|leaf| tree.append(leaf_hash(leaf)));
        Checkpoint::new(ORIGIN, self.0.len() as u64, tree.root(), Vec::new()).unwrap()
    }

    pub(crate) fn signed(&self, cosigners: &[&str]) -> SignedCheckpoint {
        self.signed_by(&log_key(), cosigners)
    }

    pub(crate) fn signed_by(&self, log: &LogKey, cosigners: &[&str]) -> SignedCheckpoint {
        let checkpoint = self.checkpoint();
        let mut lines = vec![log.sign(&checkpoint).unwrap()];
        let signed = cosigners.iter();
        lines.extend(signed.map(|short| cosigner(short).cosign(&checkpoint, TIME_S).unwrap()));
        SignedCheckpoint::new(checkpoint, lines).unwrap()
    }

    /// Returns the log entries that belong in a receipt, with their proofs.
    pub(crate) fn entries(&self, signed: &SignedCheckpoint) -> Vec<(Vec<u8>, Proof)> {
        let leaves = self.leaves();
        let hashes: Vec<Hash> = leaves.iter().map(|leaf| leaf_hash(leaf)).collect();
        let belongs_in_receipt = |leaf: &str| {
            !["root-granted", "node-admitted", "epoch-aborted", "log-key@v1"]
                .iter()
                .any(|t| leaf.contains(t))
        };
        let proved = self
            .0
            .iter()
            .zip(0..)
            .filter(|((_, leaf), _)| belongs_in_receipt(leaf));
        proved
            .map(|((_, leaf), index)| {
                let path = inclusion_proof(&hashes[..], index, leaves.len() as u64).unwrap();
                (
                    leaf.clone().into_bytes(),
                    Proof::new(index, path, signed.clone()).unwrap(),
                )
            })
            .collect()
    }

    /// Builds a receipt that states this grade.
    pub(crate) fn receipt(&self, grade: &str) -> String {
        receipt(grade, &self.entries(&self.signed(&["n1", "n3", "w"])))
    }
}

/// Builds a receipt from entries, whether or not they are sufficient.
pub(crate) fn receipt(grade: &str, entries: &[(Vec<u8>, Proof)]) -> String {
    receipt_of("DESTROYED", grade, entries)
}

pub(crate) fn receipt_of(status: &str, grade: &str, entries: &[(Vec<u8>, Proof)]) -> String {
    let entry = |(leaf, proof): &(Vec<u8>, Proof)| {
        let text = String::from_utf8(leaf.clone()).unwrap();
        let role = text.split("\"t\":\"eunoe/").nth(1).unwrap();
        let role = role.split('@').next().unwrap();
        let leaf = base64(leaf);
        let proof = base64(proof.to_string().as_bytes());
        format!(r#"{{"entry":"{leaf}","proof":"{proof}","role":"{role}"}}"#)
    };
    let entries: Vec<String> = entries.iter().map(entry).collect();
    let has_absence = entries.iter().any(|entry| entry.contains("holders-absent"));
    format!(
        concat!(
            r#"{{"assumptions":["A1","A2","A3","A4","A5","A6","A7","A8","A9","A10"{}],"commit":"{}","entries":[{}],"#,
            r#""epoch":0,"format":"eunoe/erasure-receipt@v1","grade":"{}","key_commit":"{}","kind":"SUBJECT","#,
            r#""next_epoch":1,"origin":"{}","policy_sha256":"{}","realm":"07070707070707070707070707070707","#,
            r#""request":"{}","status":"{}","strength":"file"}}"#
        ),
        if has_absence { r#","A11""# } else { "" },
        base64(&commit()),
        entries.join(","),
        grade,
        key_commit(&commit()),
        ORIGIN,
        base64(&sha256(&[policy_text().as_bytes()])),
        base64(&REQUEST),
        status,
    )
}

/// Extracts a receipt's entries and proofs from its text without using the crate.
pub(crate) fn unpacked(receipt: &str) -> Vec<(Vec<u8>, String)> {
    let field = |entry: &str, name: &str| {
        let rest = entry.split_once(&format!("\"{name}\":\"")).unwrap().1;
        STANDARD.decode(rest.split('"').next().unwrap()).unwrap()
    };
    let entries = receipt.split("{\"entry\"").skip(1);
    let entries = entries.map(|rest| format!("\"entry\"{rest}"));
    entries
        .map(|entry| {
            let proof = String::from_utf8(field(&entry, "proof")).unwrap();
            (field(&entry, "entry"), proof)
        })
        .collect()
}

pub(crate) fn ticket_text() -> String {
    format!(
        r#"{{"blind":"{}","commit":"{}","format":"eunoe/erasure-ticket@v1","kid":"{}","reference":"{}","request":"{}","tenant":"{TENANT}"}}"#,
        base64(&BLIND),
        base64(&commit()),
        base64(&KID),
        base64(REFERENCE),
        base64(&REQUEST),
    )
}

pub(crate) fn log_key() -> LogKey {
    log_key_of(1)
}

pub(crate) fn log_key_of(seed: u8) -> LogKey {
    LogKey::from_seed(name(ORIGIN), &[seed; 32]).unwrap()
}

/// Two of three nodes, and the witness.
pub(crate) fn policy_text() -> String {
    let mut text = format!("log {}\n", log_key().verifier());
    for short in COSIGNERS {
        text += &format!("witness {short} {}\n", cosigner(short).verifier());
    }
    text + "group nodes 2 n1 n2 n3\ngroup outside any w\ngroup both all nodes outside\nquorum both\n"
}

pub(crate) fn policy() -> Policy {
    Policy::parse(policy_text().as_bytes()).unwrap()
}
