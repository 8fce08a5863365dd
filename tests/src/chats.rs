//! Conversation files in the format of `eunoe import`, with an independent parser for tests.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read};
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use serde::Deserialize;

/// A conversation in the file.
#[derive(Debug, Deserialize)]
pub struct Chat {
    /// The external reference.
    pub id: String,
    /// The messages, in order.
    pub turns: Vec<Turn>,
}

/// A message in the file.
#[derive(Debug, Deserialize)]
pub struct Turn {
    /// `visitor` or `agent`.
    pub from: String,
    /// The message text.
    pub text: String,
}

/// The file named by the environment variable `EUNOE_TEST_CHATS`, or the repository's sample.
pub fn file() -> PathBuf {
    match std::env::var_os("EUNOE_TEST_CHATS") {
        Some(path) => PathBuf::from(path),
        None => crate::workspace_root().join("data/sample-chats.jsonl"),
    }
}

/// Reads the file; a name that ends in `.gz` is decompressed.
///
/// # Panics
///
/// If it cannot be read or a line is not a conversation.
pub fn read(path: &Path) -> Vec<Chat> {
    let file = File::open(path).expect("open the chat file");
    let zipped = path.extension().is_some_and(|extension| extension == "gz");
    let text: Box<dyn Read> = if zipped {
        Box::new(GzDecoder::new(file))
    } else {
        Box::new(file)
    };
    let lines = BufReader::new(text).lines();
    let lines = lines.map(|line| line.expect("read a line"));
    lines
        .filter(|line| !line.trim().is_empty())
        .map(|line| serde_json::from_str(&line).expect("parse a line as a conversation"))
        .collect()
}
