//! Backup sets in buckets with versioning and with Object Lock, on a MinIO server that stops with the test.

use std::fs;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use eunoe_backup::{Destination, DestinationLocation, KeyFiles, KeyId, S3Credentials};
use eunoe_core::control::BackupSetKind;
use tempfile::TempDir;

use crate::bucket::{
    KEY_ID, REALM, SECRET, access_key, build_snapshot, free_port, header, location, program, source,
};
use crate::unchanged::assert_only_changes_are_uploaded;

/// As in scripts/tools/minio.sh.
const VERSION: &str = "2025.01.20.14.49.07";
const VERSIONING: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const RETENTION: &str = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>\
     <DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>\
     </ObjectLockConfiguration>";

struct Minio {
    process: Child,
    endpoint: String,
    dir: TempDir,
}

impl Minio {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let address = format!("127.0.0.1:{}", free_port());
        let path = format!("minio-{VERSION}/bin/minio");
        let process = Command::new(program(&path, "scripts/tools/minio.sh"))
            .args(["server", "--quiet", "--address", address.as_str(), "--certs-dir"])
            .args([dir.path().join("certs"), dir.path().join("buckets")])
            .envs([("MINIO_ROOT_USER", KEY_ID), ("MINIO_ROOT_PASSWORD", SECRET)])
            .envs([("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off")])
            .env("HOME", dir.path())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let minio = Self {
            process,
            endpoint: format!("http://{address}"),
            dir,
        };
        let started = Instant::now();
        while minio.request("GET", "", &[]).is_err() {
            assert!(started.elapsed() < Duration::from_mins(1), "MinIO is not ready");
            std::thread::sleep(Duration::from_millis(100));
        }
        minio
    }

    /// Sends a signed request with curl, and returns the response's body or curl's error.
    fn request(&self, method: &str, path: &str, arguments: &[&str]) -> Result<String, String> {
        let output = Command::new("curl")
            .args([
                "--silent",
                "--show-error",
                "--fail",
                "--noproxy",
                "*",
                "--request",
                method,
            ])
            .args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--user"])
            .arg(format!("{KEY_ID}:{SECRET}"))
            .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
            .args(arguments)
            .arg(format!("{}/{path}", self.endpoint))
            .output()
            .unwrap();
        if output.status.success() {
            Ok(String::from_utf8(output.stdout).unwrap())
        } else {
            Err(String::from_utf8(output.stderr).unwrap())
        }
    }

    fn configure(&self, path: &str, xml: &str) {
        let arguments = ["--header", "content-type: application/xml", "--data", xml];
        self.request("PUT", path, &arguments).unwrap();
    }

    fn destination(&self, bucket: &str, credentials: S3Credentials) -> Destination {
        Destination::open(
            &DestinationLocation::S3(location(&self.endpoint, bucket, credentials)),
            REALM,
        )
        .unwrap()
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        let _reaped = self.process.wait();
    }
}

/// Writes two backup sets and removes the older one. Checks that only the newer one is listed, intact.
async fn assert_removal_is_final(minio: &Minio, bucket: &str) {
    let snapshot = build_snapshot(minio.dir.path());
    let destination = minio.destination(bucket, access_key());
    let old = header(1_000);
    let new = header(2_000);
    for set in [old, new] {
        destination
            .write(set, &[source(&snapshot)], &|_| {})
            .await
            .unwrap();
    }
    destination
        .remove(BackupSetKind::Keys, &old.name())
        .await
        .unwrap();
    let versions = minio.request("GET", &format!("{bucket}?versions="), &[]).unwrap();
    assert!(versions.contains("<DeleteMarker>") && versions.contains(&old.name()));

    let listed = destination.list(BackupSetKind::Keys).await.unwrap();
    let names: Vec<String> = listed.iter().map(|set| set.name.clone()).collect();
    assert_eq!(names, [new.name()]);
    let (manifest, _) = listed[0].manifest.as_ref().unwrap();
    let back = tempfile::tempdir().unwrap();
    let fetched = destination.fetch(manifest, back.path(), &|_| {}).await.unwrap();
    fetched[0].1.verify().unwrap();
    assert_eq!(fetched[0].1.manifest(), snapshot.manifest());
}

#[tokio::test]
async fn a_removed_set_is_not_listed_in_a_versioned_bucket() {
    let minio = Minio::start();
    minio.request("PUT", "versioned", &[]).unwrap();
    minio.configure("versioned?versioning=", VERSIONING);
    assert_removal_is_final(&minio, "versioned").await;
}

#[tokio::test]
async fn sets_are_written_and_removed_under_object_lock() {
    let minio = Minio::start();
    let lock = ["--header", "x-amz-bucket-object-lock-enabled: true"];
    minio.request("PUT", "locked", &lock).unwrap();
    minio.configure("locked?object-lock=", RETENTION);
    assert_removal_is_final(&minio, "locked").await;
    let path = format!("locked/keys/{}/MANIFEST?retention=", header(2_000).name());
    assert!(minio.request("GET", &path, &[]).unwrap().contains("COMPLIANCE"));
}

#[tokio::test]
async fn unchanged_files_are_copied_within_a_locked_bucket() {
    let minio = Minio::start();
    let lock = ["--header", "x-amz-bucket-object-lock-enabled: true"];
    minio.request("PUT", "locked", &lock).unwrap();
    minio.configure("locked?object-lock=", RETENTION);
    assert_only_changes_are_uploaded(&minio.destination("locked", access_key())).await;
}

#[tokio::test]
async fn a_new_secret_is_used_without_reopening_the_destination() {
    let minio = Minio::start();
    minio.request("PUT", "eunoe", &[]).unwrap();
    let secret = minio.dir.path().join("secret");
    let files = KeyFiles {
        id: KeyId::Text(KEY_ID.to_owned()),
        secret: secret.clone(),
        session_token: None,
    };
    fs::write(&secret, "revoked").unwrap();
    let destination = minio.destination("eunoe", S3Credentials::from_files(files));
    let refused = destination
        .list(BackupSetKind::Keys)
        .await
        .unwrap_err()
        .to_string();
    assert!(refused.contains("SignatureDoesNotMatch"), "{refused}");
    fs::write(&secret, SECRET).unwrap();
    assert!(destination.list(BackupSetKind::Keys).await.unwrap().is_empty());
}
