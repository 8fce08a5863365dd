//! A MinIO server with one bucket, which stops with the test.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;

use eunoe_tests::wait::until_true;
use tokio::process::{Child, Command};

const KEY_ID: &str = "eunoe-test";
const SECRET: &str = "eunoe-test-secret";

/// Starts a server with its files in `dir`. Returns it, and the `[backup.s3]` table for its bucket.
pub(super) async fn start(dir: &Path) -> (Child, String) {
    let address = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .to_string();
    let server = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/tools/minio.sh"))
        .args(["server", "--quiet", "--address", address.as_str(), "--certs-dir"])
        .args([dir.join("certs"), dir.join("buckets")])
        .envs([("MINIO_ROOT_USER", KEY_ID), ("MINIO_ROOT_PASSWORD", SECRET)])
        .envs([("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off")])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    until_true("MinIO has created the bucket", async || {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", "--request", "PUT"])
            .args([
                "--aws-sigv4",
                "aws:amz:us-east-1:s3",
                "--user",
                &format!("{KEY_ID}:{SECRET}"),
            ])
            .args([
                "--header",
                "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                &format!("http://{address}/sets"),
            ]);
        curl.status().await.unwrap().success()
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
