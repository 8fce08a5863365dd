//! Backup sets in a bucket on moto, an S3-compatible server that stops with the test. This tests the requests
//! made to S3, not its durability.

use std::assert_matches;
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use eunoe_backup::{BackupError, Destination, DestinationLocation, S3Location};
use eunoe_core::control::BackupSetKind;

use crate::bucket::{REALM, access_key, build_snapshot, free_port, header, location, program, source};

/// As in scripts/tools/moto.sh.
const VERSION: &str = "5.2.7";

struct Moto {
    process: Child,
    endpoint: String,
}

impl Moto {
    fn start() -> Self {
        let port = free_port();
        let path = format!("moto-{VERSION}/bin/moto_server");
        let process = Command::new(program(&path, "scripts/tools/moto.sh"))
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
                started.elapsed() < Duration::from_mins(1),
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
            prefix: prefix.to_owned(),
            ..location(&self.endpoint, bucket, access_key())
        })
    }
}

impl Drop for Moto {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        let _reaped = self.process.wait();
    }
}

#[tokio::test]
async fn backup_set_round_trips_through_s3_and_a_missing_bucket_fails() {
    let dir = tempfile::tempdir().unwrap();
    let moto = Moto::start();
    let snapshot = build_snapshot(dir.path());
    let header = header(1_000);
    let sources = [source(&snapshot)];
    for prefix in ["", "production/eu"] {
        let destination = Destination::open(&moto.location("eunoe", prefix), REALM).unwrap();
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
    let nowhere = Destination::open(&moto.location("missing", ""), REALM).unwrap();
    let refused = nowhere.write(header, &sources, &|_| {}).await;
    assert_matches!(refused, Err(BackupError::Destination(_)));
}
