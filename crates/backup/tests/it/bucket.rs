//! Fixtures for the tests with buckets.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use eunoe_backup::{Header, S3Credentials, S3Location, Source};
use eunoe_core::control::BackupSetKind;
use eunoe_store::mem::MemStates;
use eunoe_store::{Snapshot, StateEngine as _, StateFactory as _, snapshot};
use eunoe_types::{GroupId, Incarnation, NodeId, Realm, TimeMs};

/// Larger than one part of a multipart upload.
const LARGE: usize = 20 << 20;
pub(crate) const KEY_ID: &str = "eunoe-test";
pub(crate) const SECRET: &str = "eunoe-test-secret";

/// Selects credentials from these variables alone. The instance metadata service is disabled by default, so
/// that no test can reach the real one.
pub(crate) fn variables(set: &[(&str, &str)]) -> S3Credentials {
    let all = [set, &[("AWS_EC2_METADATA_DISABLED", "true")]].concat();
    S3Credentials::from_variables("us-east-1", |name| {
        Some(all.iter().find(|(key, _)| *key == name)?.1.to_owned())
    })
}

pub(crate) fn access_key() -> S3Credentials {
    variables(&[("AWS_ACCESS_KEY_ID", KEY_ID), ("AWS_SECRET_ACCESS_KEY", SECRET)])
}

pub(crate) fn location(endpoint: &str, bucket: &str, credentials: S3Credentials) -> S3Location {
    S3Location {
        bucket: bucket.to_owned(),
        prefix: String::new(),
        region: "us-east-1".to_owned(),
        endpoint: Some(endpoint.to_owned()),
        credentials,
        upload_checksums: true,
    }
}

pub(crate) fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .port()
}

pub(crate) const REALM: Realm = Realm([1; 16]);

/// Returns the program at `path` in the build cache, which `script` installs.
pub(crate) fn program(path: &str, script: &str) -> PathBuf {
    let cache = |variable: &str, below: &str| std::env::var_os(variable).map(|at| Path::new(&at).join(below));
    let cache = cache("EUNOE_CACHE", "")
        .or_else(|| cache("XDG_CACHE_HOME", "eunoe"))
        .or_else(|| cache("HOME", ".cache/eunoe"))
        .expect("a home directory");
    let program = cache.join(path);
    assert!(
        program.exists(),
        "{} is missing: run {script} --help",
        program.display()
    );
    program
}

pub(crate) fn build_snapshot(dir: &Path) -> Snapshot {
    let states = MemStates::new(dir.join("states"));
    let engine = states.open(GroupId::CONTROL).unwrap();
    let rows = [(vec![1], Some(vec![7; LARGE])), (vec![2], Some(vec![8; 10]))];
    engine.commit(rows.into(), b"7").unwrap();
    snapshot::build(&engine, &dir.join("made"), "1", b"meta").unwrap()
}

pub(crate) fn header(created: u64) -> Header {
    Header {
        kind: BackupSetKind::Keys,
        realm: REALM,
        incarnation: Incarnation(1),
        data_groups: 4,
        epoch: 3,
        epoch_start: None,
        control_index: 9,
        created: TimeMs(created),
        node: NodeId(2),
    }
}

pub(crate) fn source(snapshot: &Snapshot) -> Source<'_> {
    Source {
        group: GroupId::CONTROL,
        index: 9,
        snapshot,
    }
}
