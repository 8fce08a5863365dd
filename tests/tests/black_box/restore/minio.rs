//! A MinIO server with one bucket, which stops with the test.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_backup::SetManifest;
use eunoe_tests::wait::until_true;
use sha2::{Digest as _, Sha256};
use tokio::process::{Child, Command};

const KEY_ID: &str = "eunoe-test";
const SECRET: &str = "eunoe-test-secret";
const LOCK_FOR_A_DAY: &str = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>\
    <DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";

pub(super) struct Server {
    _process: Child,
    address: String,
}

impl Server {
    /// Sends a request for a path in the bucket. Returns the response if it succeeded.
    async fn request(&self, path: &str, options: &[&str]) -> Option<Vec<u8>> {
        let output = Command::new("curl")
            .args(["--silent", "--fail", "--noproxy", "*"])
            .args([
                "--aws-sigv4",
                "aws:amz:us-east-1:s3",
                "--user",
                &format!("{KEY_ID}:{SECRET}"),
            ])
            .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"])
            .args(options)
            .arg(format!("http://{}/sets{path}", self.address))
            .output();
        let output = output.await.unwrap();
        output.status.success().then_some(output.stdout)
    }

    /// Gives the bucket a default retention.
    pub(super) async fn lock_new_objects(&self) {
        let checksum = format!(
            "x-amz-checksum-sha256: {}",
            STANDARD.encode(Sha256::digest(LOCK_FOR_A_DAY))
        );
        let options = [
            "--request",
            "PUT",
            "--header",
            &checksum,
            "--data-binary",
            LOCK_FOR_A_DAY,
        ];
        self.request("?object-lock=", &options).await.unwrap();
    }

    /// Returns the objects of the newest scheduled sets, their manifests included, that have no lock.
    pub(super) async fn unlocked_of_newest_sets(&self) -> Vec<String> {
        let listing = String::from_utf8(self.request("", &[]).await.unwrap()).unwrap();
        let keys = listing
            .split("<Key>")
            .skip(1)
            .filter_map(|rest| rest.split_once('<'));
        let keys = Vec::from_iter(keys.map(|(key, _)| key));
        let mut unlocked = Vec::new();
        for kind in ["data", "keys"] {
            let newest = keys
                .iter()
                .rfind(|key| key.contains(&format!("/{kind}/sets/")))
                .unwrap();
            let manifest = self.request(&format!("/{newest}"), &[]).await.unwrap();
            let set = SetManifest::decode(&manifest).unwrap();
            let (series, _) = newest.split_once("/sets/").unwrap();
            let parts = set.parts.iter().zip(&set.shared.as_ref().unwrap().parts);
            let files = parts.flat_map(|(part, shared)| part.snapshot.files.iter().zip(&shared.origins));
            let files =
                files.map(|(file, upload)| format!("{series}/files/{upload}-{}", hex::encode(file.hash)));
            for key in files.chain([(*newest).to_owned()]) {
                let head = self.request(&format!("/{key}"), &["--head"]).await.unwrap();
                if !String::from_utf8_lossy(&head).contains("COMPLIANCE") {
                    unlocked.push(key);
                }
            }
        }
        unlocked
    }
}

/// Starts a server with its files in `dir`. Returns it, and the `[backup.s3]` table for its bucket.
pub(super) async fn start(dir: &Path) -> (Server, String) {
    let address = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .to_string();
    let process = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/tools/minio.sh"))
        .args(["server", "--quiet", "--address", address.as_str(), "--certs-dir"])
        .args([dir.join("certs"), dir.join("buckets")])
        .envs([("MINIO_ROOT_USER", KEY_ID), ("MINIO_ROOT_PASSWORD", SECRET)])
        .envs([("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off")])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let server = Server {
        _process: process,
        address: address.clone(),
    };
    let create = [
        "--request",
        "PUT",
        "--header",
        "x-amz-bucket-object-lock-enabled: true",
    ];
    until_true("MinIO has created the bucket", async || {
        server.request("", &create).await.is_some()
    })
    .await;
    let key = dir.join("s3.key");
    fs::write(&key, SECRET).unwrap();
    let table = format!(
        "[backup.s3]\nbucket = \"sets\"\nregion = \"us-east-1\"\nendpoint = \"http://{address}\"\n\
         access_key_id = \"{KEY_ID}\"\nsecret_key_file = \"{}\"\n",
        key.display()
    );
    (server, table)
}
