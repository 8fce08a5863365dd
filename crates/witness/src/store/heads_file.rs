//! The file of last cosigned checkpoints for all logs: their count, then each checkpoint with the log's
//! signature and the witness's. The witness's signature detects changes, and the count detects omissions.
//! This single file exists whenever the key does, so a lost head cannot be mistaken for a new log.

use std::collections::BTreeMap;

use eunoe_evidence::{NOTE_BYTES_MAX, SignedCheckpoint, VerifierKey};

use super::disk::StateDir;
use super::{ORIGINS_MAX, WitnessStoreError};

pub(super) const NAME: &str = "heads";
const HEADER: &str = "eunoe/witness-heads@v1 ";
const BYTES_MAX: usize = 64 + ORIGINS_MAX * (1 + NOTE_BYTES_MAX);

/// The last cosigned checkpoints, by origin.
pub(super) type Heads = BTreeMap<String, SignedCheckpoint>;

/// Reads the heads without verifying their signatures. Returns `None` if the file does not exist.
pub(super) fn read(dir: &StateDir) -> Result<Option<Heads>, WitnessStoreError> {
    let Some(bytes) = dir.read(NAME, BYTES_MAX)? else {
        return Ok(None);
    };
    let damaged = || WitnessStoreError::damaged(&dir.file(NAME), "it is not a list of tree heads");
    parse(&bytes).ok_or_else(damaged).map(Some)
}

/// Checks that the witness with this key cosigned every head.
pub(super) fn check(dir: &StateDir, heads: &Heads, key: &VerifierKey) -> Result<(), WitnessStoreError> {
    let known = std::slice::from_ref(key);
    if heads.values().all(|head| head.verify(known).is_ok()) {
        Ok(())
    } else {
        let problem = "a tree head is not signed by this witness";
        Err(WitnessStoreError::damaged(&dir.file(NAME), problem))
    }
}

/// Replaces the stored heads.
pub(super) fn write(dir: &StateDir, heads: &Heads) -> Result<(), WitnessStoreError> {
    dir.replace(NAME, render(heads).as_bytes())
}

fn render(heads: &Heads) -> String {
    let mut text = format!("{HEADER}{}\n", heads.len());
    for head in heads.values() {
        text += &format!("\n{head}");
    }
    text
}

/// Parses the file. Empty lines are separators, because neither a checkpoint's text nor its signature lines
/// contain one.
fn parse(bytes: &[u8]) -> Option<Heads> {
    let text = std::str::from_utf8(bytes).ok()?;
    let mut parts = text.strip_suffix('\n')?.split("\n\n").skip(1);
    let mut heads = Heads::new();
    while let Some(checkpoint) = parts.next() {
        let note = format!("{checkpoint}\n\n{}\n", parts.next()?);
        let head = SignedCheckpoint::parse(note.as_bytes()).ok()?;
        heads.insert(head.checkpoint().origin().to_owned(), head);
    }
    // Re-encoding must give the same bytes. This checks the header, the count, the order and that no origin
    // is repeated.
    (heads.len() <= ORIGINS_MAX && render(&heads) == text).then_some(heads)
}

#[cfg(test)]
mod tests {
    use eunoe_evidence::{Checkpoint, Cosigner, KeyName};

    use super::*;

    fn heads(origins: &[&str]) -> Heads {
        let cosigner = Cosigner::from_seed(KeyName::new("w").unwrap(), &[1; 32]).unwrap();
        let head = |origin: &&str| {
            let checkpoint = Checkpoint::new(origin, 7, [3; 32], Vec::new()).unwrap();
            let line = cosigner.cosign(&checkpoint, 1).unwrap();
            let signed = SignedCheckpoint::new(checkpoint, vec![line]).unwrap();
            ((*origin).to_owned(), signed)
        };
        origins.iter().map(head).collect()
    }

    #[test]
    fn heads_round_trip() {
        for origins in [&[][..], &["a"], &["a", "b", "c"]] {
            let heads = heads(origins);
            assert_eq!(parse(render(&heads).as_bytes()), Some(heads));
        }
    }

    #[test]
    fn truncated_or_duplicated_heads_are_rejected() {
        let text = render(&heads(&["a", "b"]));
        for end in 0..text.len() {
            assert_eq!(parse(&text.as_bytes()[..end]), None, "{end}");
        }
        let second = text.rfind("\n\nb").unwrap();
        for bad in [
            format!("{text}\n"),
            format!("{text}{}", &text[second + 1..]),
            text[..=second].to_owned(),
            text.replacen(" 2", " 02", 1),
            text.replacen("v1", "v2", 1),
        ] {
            assert_eq!(parse(bad.as_bytes()), None, "{bad}");
        }
    }
}
