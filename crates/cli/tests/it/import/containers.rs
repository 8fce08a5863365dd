//! Imports of directories and archives.

use std::fs;
use std::io::{self, Read as _};
use std::path::PathBuf;
use std::process::Command;

use flate2::Compression;
use flate2::read::{DeflateEncoder, GzEncoder};
use serde_json::{Value, json};

use super::{Cluster, chat};

/// Returns a ZIP archive with one file. `declared_bytes` is the size of `content`, unless the archive is forged.
fn archive(name: &str, content: impl io::Read, declared_bytes: u32) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(flate2::CrcReader::new(content), Compression::default());
    let mut data = Vec::new();
    encoder.read_to_end(&mut data).unwrap();
    let words = |words: &[u32]| Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes()));
    let crc = encoder.get_ref().crc().sum();
    let data_bytes = data.len() as u32;
    // The version, flags, method, time and date, and after the sizes the lengths of the name and of extra fields.
    let fields = [
        &[20, 0, 0, 0, 8, 0, 0, 0, 33, 0][..],
        &words(&[crc, data_bytes, declared_bytes, name.len() as u32]),
    ]
    .concat();
    let local = [b"PK\x03\x04", &fields[..], name.as_bytes(), &data].concat();
    let list = [b"PK\x01\x02\x14\0", &fields[..], &[0; 14], name.as_bytes()].concat();
    let end = words(&[0, 0x1_0001, list.len() as u32, local.len() as u32]);
    [&local[..], &list, b"PK\x05\x06", &end, &[0, 0]].concat()
}

fn directory(cluster: &Cluster, files: &[(&str, &str)]) -> PathBuf {
    let directory = cluster.dir.path().join("export");
    fs::create_dir_all(&directory).unwrap();
    for (name, content) in files {
        fs::write(directory.join(name), content).unwrap();
    }
    directory
}

#[test]
fn a_directory_is_read_and_its_other_files_are_named() {
    let cluster = Cluster::start();
    let a = chat("a", 2);
    let b = chat("b", 1);
    let export = directory(
        &cluster,
        &[
            ("1.jsonl", &a),
            ("2", &b),
            ("3.json", "[]"),
            ("notes.md", "Ask Ida"),
        ],
    );
    let summary: Value = serde_json::from_slice(&cluster.import(&export, &[]).stdout).unwrap();
    cluster.store.assert_in_order(3);
    let warning = &summary["warnings"][0];
    assert_eq!(warning["files"], json!(["notes.md"]));
    assert_eq!(
        warning["message"],
        "has no conversations in this format, and was not read: md"
    );

    directory(&cluster, &[("4.json", r#"{"error":"rate limit"}"#)]);
    let error: Value = serde_json::from_slice(&cluster.import(&export, &[]).stderr).unwrap();
    assert_eq!(
        [&error["error"]["file"], &error["error"]["field"]],
        ["4.json", "id"]
    );

    directory(&cluster, &[("5.csv", "time,author,text\n")]);
    let output = cluster.import(&export, &[]);
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("1.jsonl and 5.csv have different formats"));
}

#[test]
fn an_input_without_a_conversation_causes_a_warning() {
    let cluster = Cluster::start();
    for content in [
        "",
        "[]",
        r#"{"conversations":[],"total_count":0}"#,
        "time,author,text\n",
    ] {
        let output = cluster.import(&cluster.file(content), &[]);
        assert!(output.status.success(), "{content}");
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(
            summary["warnings"][0]["message"], "has no conversation",
            "{content}"
        );
    }
}

#[test]
fn a_compressed_archive_is_read() {
    let cluster = Cluster::start();
    let path = cluster.dir.path().join("export.zip");
    let text = chat("a", 40);
    fs::write(&path, archive("a.jsonl", text.as_bytes(), text.len() as u32)).unwrap();
    assert_eq!(cluster.counts(&path, &[]), [1, 40, 0, 0]);
}

#[test]
fn a_file_that_expands_enormously_is_refused_in_little_memory() {
    const PIECE_BYTES: u32 = 40 << 20;
    let dir = tempfile::tempdir().unwrap();
    let content = || io::repeat(b'x').take(PIECE_BYTES.into());
    let mut piece = Vec::new();
    GzEncoder::new(content(), Compression::default())
        .read_to_end(&mut piece)
        .unwrap();
    for (bytes, cause) in [
        (piece.repeat(100), "is longer than 67108864 bytes"),
        (
            archive("a.json", content(), PIECE_BYTES),
            "more than 200 times its size",
        ),
        (
            archive("a.json", content(), 1_000_000),
            "larger than the archive declares",
        ),
    ] {
        let path = dir.path().join("input");
        fs::write(&path, bytes).unwrap();
        let script = r#"ulimit -d 262144 && exec "$0" import --dry-run "$1""#;
        let mut command = Command::new("sh");
        command
            .args(["-c", script, env!("CARGO_BIN_EXE_eunoe")])
            .arg(&path);
        let output = command.env("TOKIO_WORKER_THREADS", "2").output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(1) && errors.contains(cause),
            "{errors}"
        );
    }
}

#[test]
fn the_media_next_to_a_whatsapp_chat_become_attachments() {
    let cluster = Cluster::start();
    let chat = "[14/01/21, 09:00:00] Ida: Cracked \u{200e}<attached: 1-PHOTO.jpg>\r\n\
                [14/01/21, 09:01:00] Shop: \u{200e}<attached: 2-lost.pdf>\r\n";
    let forwarded = "14/01/20, 09:00 - Lev: Hi\n";
    let export = directory(
        &cluster,
        &[
            ("_chat.txt", chat),
            ("1-PHOTO.jpg", "JFIF"),
            ("3-old.txt", forwarded),
        ],
    );
    let output = cluster.import(&export, &["--agent", "Shop", "--ref", "w", "--timezone", "UTC"]);
    let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!([&summary["conversations"], &summary["attachments"]], [1, 1]);
    assert_eq!(summary["warnings"][0]["files"], json!(["3-old.txt"]));
    assert_eq!(cluster.store.texts("w"), ["Cracked", "<attached: 2-lost.pdf>"]);
    assert_eq!(cluster.store.uploads(), [b"JFIF".to_vec()]);
    assert!(
        cluster.store.inputs()[0].parts[1]
            == eunoe_client::input::attachment(
                format!("{}-part-2", cluster.store.inputs()[0].request_id),
                "1-PHOTO.jpg",
                "image/jpeg",
            )
    );
}
