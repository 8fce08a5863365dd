//! `eunoe setup authority`: the order of its stages, interruptions and bad input.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;

use eunoe_cli_common::certificates::{Signer, Validity};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::RootCertStore;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use serde_json::Value;
use tempfile::TempDir;
use x509_parser::parse_x509_certificate;

const CERTIFICATES: [&str; 3] = [
    "node-1/node.pem",
    "node-2/node.pem",
    "clients/operator/client.pem",
];
const COPIES: [&str; 3] = ["node-1/ca.pem", "node-2/ca.pem", "clients/operator/ca.pem"];

/// A setup directory, `c`, with two nodes.
struct Setup(TempDir);

impl Setup {
    fn new() -> Self {
        let setup = Self(tempfile::tempdir().unwrap());
        setup.succeeds("cluster c --no-backup 127.0.0.1=de/fra/fra1 127.0.0.2=nl/ams/ams1");
        for id in [1, 2] {
            fs::remove_file(setup.path(&format!("node-{id}/node.key"))).unwrap();
        }
        setup
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join("c").join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn run(&self, line: &str) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_eunoe"));
        command
            .current_dir(self.0.path())
            .args(["--output", "json", "setup"]);
        command.args(line.split(' ')).output().unwrap()
    }

    /// Returns the result and the warnings.
    fn succeeds(&self, line: &str) -> (Value, String) {
        let output = self.run(line);
        let warnings = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{line}: {warnings}");
        (serde_json::from_slice(&output.stdout).unwrap(), warnings)
    }

    fn stage(&self, stage: &str) -> Value {
        self.succeeds(&format!("authority {stage} c")).0["authority"].clone()
    }

    fn fails(&self, line: &str, reason: &str) {
        let output = self.run(line);
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(
            !output.status.success() && error.contains(reason),
            "{line}: {error}"
        );
    }

    /// Fails and changes no file.
    fn is_refused(&self, line: &str, reason: &str) {
        let before = contents(self.0.path());
        self.fails(line, reason);
        assert!(contents(self.0.path()) == before, "{line}");
    }

    /// Makes a stage fail when it writes the file `name`, which is then put back.
    fn interrupt(&self, stage: &str, name: &str) {
        let path = self.path(name);
        let content = self.read(name);
        fs::remove_file(&path).unwrap();
        fs::create_dir(&path).unwrap();
        self.fails(&format!("authority {stage} c"), name);
        fs::remove_dir(&path).unwrap();
        fs::write(&path, content).unwrap();
    }

    /// Returns `ca.pem`, after checking that its copies are the same.
    fn trusted(&self) -> String {
        let trusted = self.read("ca.pem");
        assert_eq!(COPIES.map(|name| self.read(name)), [trusted.as_str(); 3]);
        trusted
    }

    fn is_all_issued_by(&self, authority: &str) -> bool {
        CERTIFICATES
            .iter()
            .all(|name| is_issued_by(&self.read(name), authority))
    }
}

fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(contents(&path));
        } else {
            let content = fs::read(&path).unwrap();
            found.insert(path, content);
        }
    }
    found
}

fn is_issued_by(certificate: &str, authority: &str) -> bool {
    let [certificate, authority] =
        [certificate, authority].map(|pem| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap());
    let mut roots = RootCertStore::empty();
    roots.add(authority).unwrap();
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider);
    let now = UnixTime::now();
    verifier
        .build()
        .unwrap()
        .verify_client_cert(&certificate, &[], now)
        .is_ok()
}

fn days_valid(pem: &str) -> i64 {
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
    let (_, certificate) = parse_x509_certificate(&der).unwrap();
    let validity = certificate.validity();
    (validity.not_after.timestamp() - validity.not_before.timestamp()) / 86_400
}

#[test]
fn an_authority_that_ends_is_reported_and_renewed_for_its_certificates() {
    let setup = Setup::new();
    let validity = Validity {
        hours_before: 1,
        days_after: 10,
    };
    Signer::create(&setup.path(""), "", "Eunoe authority", validity).unwrap();
    for line in [
        "renew c",
        "renew c --client operator",
        "renew c --new-key 1",
        "client c --role dpo --tenant *",
        "node c 127.0.0.3=fr/par/par1",
    ] {
        assert!(
            setup.succeeds(line).1.contains("a new certificate outlives it"),
            "{line}"
        );
    }
    let (other, _) = Signer::generate("another", validity).unwrap();
    fs::write(setup.path("ca.pem"), setup.read("ca.pem") + &other).unwrap();
    let key = setup.read("ca.key");

    assert_eq!(setup.stage("renew"), setup.stage("renew"));
    let renewed = setup.trusted();
    assert_eq!(
        (days_valid(&renewed), renewed.matches("-BEGIN ").count()),
        (3_650, 2)
    );
    assert!(renewed.ends_with(&other) && setup.is_all_issued_by(&renewed));
    assert!(setup.read("ca.key") == key);
    assert_eq!(setup.succeeds("renew c --client operator").1, "");
}

#[test]
fn the_stages_are_repeatable_and_only_run_in_order() {
    let setup = Setup::new();
    // The second replacement starts from what the first one left.
    for _ in 0..2 {
        let old = setup.trusted();
        let inventory = setup.read("setup.toml");
        setup.is_refused(
            "authority reissue c",
            "no replacement of the authority is in progress",
        );

        let id = setup.stage("trust");
        assert_eq!(setup.stage("trust"), id);
        let new = setup.read("replacement/ca.pem");
        assert_eq!(setup.trusted(), format!("{old}{new}"));
        setup.succeeds("renew c");
        assert!(setup.is_all_issued_by(&old));
        setup.is_refused("authority finish c", "has not issued the certificates yet");
        setup.is_refused("authority renew c", "`eunoe setup authority reissue`");

        assert_eq!(
            [setup.stage("reissue"), setup.stage("reissue")],
            [id.clone(), id.clone()]
        );
        assert!(setup.is_all_issued_by(&new));
        setup.succeeds("renew c");
        assert!(setup.is_all_issued_by(&new));
        setup.is_refused("authority trust c", "`eunoe setup authority finish`");

        assert_eq!(setup.stage("finish"), id);
        assert_eq!(setup.trusted(), new);
        setup.stage("renew");
        let renewed = setup.trusted();
        assert_eq!(setup.stage("finish"), id);
        assert_eq!(setup.trusted(), renewed);
        setup.succeeds("renew c");
        assert!(setup.is_all_issued_by(&new) && !is_issued_by(&setup.read(CERTIFICATES[0]), &old));
        assert_eq!(setup.read("setup.toml"), inventory);
    }
}

#[test]
fn an_interrupted_stage_must_be_repeated_and_keeps_the_new_key() {
    let setup = Setup::new();
    setup.interrupt("trust", "node-2/ca.pem");
    let key = setup.read("replacement/ca.key");
    let new = setup.read("replacement/ca.pem");
    setup.is_refused("authority reissue c", "was interrupted");
    setup.stage("trust");
    setup.stage("reissue");

    // The key has moved, but the certificate next to it is still the old one.
    setup.interrupt("finish", "ca.pem");
    for line in ["renew c", "authority trust c", "authority renew c"] {
        setup.is_refused(
            line,
            "was interrupted: the next stage is `eunoe setup authority finish`",
        );
    }
    setup.stage("finish");
    assert!(setup.read("ca.key") == key);
    assert_eq!(setup.trusted(), new);
}

#[test]
fn the_old_key_is_not_needed_and_a_forgotten_client_is_left_out() {
    let setup = Setup::new();
    setup.is_refused("client c --role dpo", "--tenant is missing");
    setup.is_refused("cluster d 127.0.0.1=de/fra/fra1", "--backup");
    setup.succeeds("client c --role dpo --tenant *");
    fs::remove_dir_all(setup.path("clients/dpo")).unwrap();
    fs::remove_file(setup.path("ca.key")).unwrap();
    setup.stage("trust");
    setup.is_refused("authority reissue c", "eunoe setup forget --client dpo");
    setup.succeeds("forget c --client dpo");
    setup.is_refused("forget c --client dpo", "lists no client dpo");
    setup.stage("reissue");
    setup.stage("finish");
    assert!(setup.is_all_issued_by(&setup.trusted()));
}

#[test]
fn bad_input_changes_nothing() {
    let setup = Setup::new();
    setup.is_refused("authority trust elsewhere", "cannot open elsewhere");
    setup.is_refused("authority trust .", "ca.pem");
    setup.is_refused("authority finish c", "`eunoe setup authority trust`");
    setup.is_refused("forget c", "required");
    setup.is_refused("forget c 1 --client operator", "cannot be used with");

    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    fs::write(setup.path("ca.pem"), params.self_signed(&key).unwrap().pem()).unwrap();
    fs::write(setup.path("ca.key"), key.serialize_pem()).unwrap();
    setup.is_refused("authority renew c", "Eunoe did not create this authority");

    setup.stage("trust");
    let own = setup.read("node-2/node.pem");
    fs::write(setup.path("node-2/node.pem"), setup.read("node-1/node.pem")).unwrap();
    setup.is_refused("authority reissue c", "its key is not the one");
    fs::write(setup.path("node-2/node.pem"), own).unwrap();
    setup.stage("reissue");
    fs::remove_file(setup.path("replacement/ca.key")).unwrap();
    setup.is_refused("authority finish c", "replacement/ca.key");
    fs::write(setup.path("replacement/stage.toml"), "stage = 'later'").unwrap();
    setup.is_refused("authority trust c", "stage.toml");
}

#[test]
fn an_authority_without_an_inventory_is_renewed_and_replaced_with_a_warning() {
    let setup = Setup::new();
    fs::remove_file(setup.path("setup.toml")).unwrap();
    for stage in ["renew", "trust", "reissue", "finish"] {
        let (_, warning) = setup.succeeds(&format!("authority {stage} c"));
        assert!(warning.contains("has no setup.toml"), "{stage}");
    }
    assert_eq!(setup.read("ca.pem"), setup.read("replacement/ca.pem"));
    assert!(setup.is_all_issued_by(&setup.read("replacement/old.pem")));
}
