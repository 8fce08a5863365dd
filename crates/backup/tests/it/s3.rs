//! Backup sets in a bucket on moto, an S3-compatible server that stops with the test. This tests the requests
//! made to S3, not its durability.

use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use eunoe_backup::{BackupError, Destination, DestinationLocation, Header, S3Location, Source};
use eunoe_core::control::BackupSetKind;
use eunoe_store::mem::MemStates;
use eunoe_store::{Snapshot, StateEngine as _, StateFactory as _, snapshot};
use eunoe_types::{GroupId, Incarnation, NodeId, Realm, TimeMs};

/// As in scripts/tools/moto.sh.
const VERSION: &str = "5.2.5";
/// Larger than one part of a multipart upload.
const LARGE: usize = 20 << 20;

struct Moto {
    process: Child,
    endpoint: String,
}

impl Moto {
    fn start() -> Self {
        let port = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap()
            .port();
        let process = Command::new(program())
            .args(["-H", "127.0.0.1", "-p", &port.to_string()])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let moto = Self {
            process,
            endpoint: format!("http://127.0.0.1:{port}"),
        };
        let started = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(
                started.elapsed() < Duration::from_secs(60),
                "moto is not listening"
            );
            std::thread::sleep(Duration::from_millis(50));
        }
        let created = ureq::put(format!("{}/eunoe", moto.endpoint)).send_empty();
        assert_eq!(created.unwrap().status(), 200);
        moto
    }

    fn location(&self, bucket: &str, prefix: &str) -> DestinationLocation {
        DestinationLocation::S3(S3Location {
            bucket: bucket.to_owned(),
            prefix: prefix.to_owned(),
            region: "us-east-1".to_owned(),
            endpoint: Some(self.endpoint.clone()),
            credentials: Some(("id".to_owned(), "secret".to_owned())),
        })
    }
}

impl Drop for Moto {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        let _reaped = self.process.wait();
    }
}

fn program() -> PathBuf {
    let cache = |variable: &str, below: &str| std::env::var_os(variable).map(|at| Path::new(&at).join(below));
    let cache = cache("EUNOE_CACHE", "")
        .or_else(|| cache("XDG_CACHE_HOME", "eunoe"))
        .or_else(|| cache("HOME", ".cache/eunoe"))
        .expect("a home directory");
    let program = cache.join(format!("moto-{VERSION}/bin/moto_server"));
    assert!(
        program.exists(),
        "moto is missing: scripts/tools/moto.sh --help puts it at {}",
        program.display()
    );
    program
}

fn build_snapshot(dir: &Path) -> Snapshot {
    let states = MemStates::new(dir.join("states"));
    let engine = states.open(GroupId::CONTROL).unwrap();
    let rows = [(vec![1], Some(vec![7; LARGE])), (vec![2], Some(vec![8; 10]))];
    engine.commit(rows.into(), b"7").unwrap();
    snapshot::build(&engine, &dir.join("made"), "1", b"meta").unwrap()
}

#[tokio::test]
async fn backup_set_round_trips_through_s3_and_a_missing_bucket_fails() {
    let (dir, moto) = (tempfile::tempdir().unwrap(), Moto::start());
    let snapshot = build_snapshot(dir.path());
    let header = Header {
        kind: BackupSetKind::Keys,
        realm: Realm([1; 16]),
        incarnation: Incarnation(1),
        data_groups: 4,
        epoch: 3,
        control_index: 9,
        created: TimeMs(1_000),
        node: NodeId(2),
    };
    let sources = [Source {
        group: GroupId::CONTROL,
        index: 9,
        snapshot: &snapshot,
    }];
    for prefix in ["", "production/eu"] {
        let destination = Destination::open(&moto.location("eunoe", prefix)).unwrap();
        assert!(destination.list(BackupSetKind::Keys).await.unwrap().is_empty());
        let written = destination.write(header, &sources, &|_| {}).await.unwrap();
        let found = destination.list(BackupSetKind::Keys).await.unwrap().remove(0);
        let (manifest, sha256) = found.manifest.unwrap();
        assert_eq!((found.name, sha256), (written.name, written.sha256));
        let back = tempfile::tempdir_in(dir.path()).unwrap();
        let fetched = destination.fetch(&manifest, back.path(), &|_| {}).await.unwrap();
        fetched[0].1.verify().unwrap();
        assert_eq!(fetched[0].1.manifest(), snapshot.manifest());
        destination
            .remove(BackupSetKind::Keys, &header.name())
            .await
            .unwrap();
        assert!(destination.list(BackupSetKind::Keys).await.unwrap().is_empty());
    }
    let nowhere = Destination::open(&moto.location("missing", "")).unwrap();
    let refused = nowhere.write(header, &sources, &|_| {}).await;
    assert!(matches!(refused, Err(BackupError::Destination(_))));
}
