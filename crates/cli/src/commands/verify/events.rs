//! `eunoe verify events`: compares audit events with the entries of a transparency log.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_cli_common::cosignatures::{self, MaxAge};
use eunoe_cli_common::evidence::{read_checkpoint, read_log, unproved};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{files, output};
use eunoe_types::text_file;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

/// The largest file. The events of a longer time are verified in parts.
const FILE_BYTES_MAX: u64 = 2 << 30;
const NOT_CHECKED: [&str; 2] = [
    "whether a node left events out before it anchored them",
    "whether the copy of the log is the newest",
];

/// Arguments of `eunoe verify events`.
#[derive(clap::Args)]
pub(crate) struct EventsArgs {
    /// File that `eunoe audit events` wrote without a filter, after the log was fetched
    events: PathBuf,
    /// Directory written by `eunoe audit fetch`
    #[arg(long, value_name = "DIRECTORY")]
    log: PathBuf,
    /// Verification policy file
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    /// Check only the batches after that of this cursor, for a file that starts there
    #[arg(long, value_name = "CURSOR", value_parser = |text: &str| leaf_of(text).ok_or("must be a cursor such as 1-52-0"))]
    after: Option<u64>,
    #[command(flatten)]
    age: MaxAge,
}

fn leaf_of(cursor: &str) -> Option<u64> {
    let [_, leaf, _] = Vec::from_iter(cursor.split('-'))[..] else {
        return None;
    };
    leaf.parse().ok()
}

fn invalid(problem: &str) -> Failure {
    unproved("events", &problem)
}

/// The consecutive lines of one leaf.
struct Batch {
    leaf: u64,
    first_line: usize,
    last_line: usize,
    events: u64,
    digest: Sha256,
}

/// Returns a line's leaf, and the text that the log commits to. A line with a repeated key could be read in two ways,
/// so it must have the form in which it was printed.
fn parse(line: &[u8]) -> Option<(u64, String)> {
    let mut keys: BTreeMap<String, Value> = serde_json::from_slice(line).ok()?;
    (serde_json::to_vec(&keys).ok()? == line).then_some(())?;
    let leaf = leaf_of(keys.remove("eunoe.cursor")?.as_str()?)?;
    Some((leaf, serde_json::to_string(&keys).ok()? + "\n"))
}

fn batches(saved: &[u8]) -> Result<Vec<Batch>, Failure> {
    let mut batches = Vec::<Batch>::new();
    for (first_line, line) in (1..).zip(text_file::normalize(saved).split(|byte| *byte == b'\n')) {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let (leaf, text) = parse(line.trim_ascii()).ok_or_else(|| {
            invalid(&format!(
                "line {first_line} is not an event as `eunoe audit events` prints it"
            ))
        })?;
        match batches.last_mut() {
            Some(last) if last.leaf > leaf => {
                return Err(invalid(&format!("line {first_line} is out of order")));
            }
            Some(last) if last.leaf == leaf => {
                last.events += 1;
                last.last_line = first_line;
                last.digest.update(text);
            }
            Some(_) | None => batches.push(Batch {
                leaf,
                first_line,
                last_line: first_line,
                events: 1,
                digest: Sha256::new_with_prefix(text),
            }),
        }
    }
    Ok(batches)
}

/// What a log records of audit events.
#[derive(Default)]
struct Anchors {
    size: u64,
    /// The leaf and the digest of each batch.
    digests: VecDeque<(u64, String)>,
    /// The leaf of the last batch that has expired.
    expired: Option<u64>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Counts {
    events: u64,
    batches: u64,
    expired_batches: u64,
    /// Those after the log's copy, or not after `--after`.
    unchecked_events: u64,
    /// The first and the last line of each run of those.
    unchecked_lines: Vec<(usize, usize)>,
}

fn compare(mut found: Vec<Batch>, anchors: Anchors, after: Option<u64>) -> Result<Counts, Failure> {
    let is_checked = |leaf: u64| Some(leaf) > after && leaf < anchors.size;
    let mut counts = Counts::default();
    for run in found.split(|batch| is_checked(batch.leaf)) {
        counts.unchecked_events += run.iter().map(|batch| batch.events).sum::<u64>();
        let ends = run.first().zip(run.last());
        counts
            .unchecked_lines
            .extend(ends.map(|(first, last)| (first.first_line, last.last_line)));
    }
    found.retain(|batch| is_checked(batch.leaf));
    let mut found = found.into_iter().peekable();
    let changed = |batch: &Batch| {
        invalid(&format!(
            "the batch that starts in line {} is changed or incomplete",
            batch.first_line
        ))
    };
    for (leaf, digest) in anchors.digests.iter().filter(|(leaf, _)| is_checked(*leaf)) {
        match found.next_if(|batch| batch.leaf <= *leaf) {
            Some(batch)
                if batch.leaf == *leaf && STANDARD.encode(batch.digest.clone().finalize()) == *digest =>
            {
                counts.events += batch.events;
                counts.batches += 1;
            }
            Some(batch) => return Err(changed(&batch)),
            // Only the oldest can have expired before the file was written.
            None if Some(*leaf) <= anchors.expired && counts.batches == 0 => counts.expired_batches += 1,
            None => {
                return Err(invalid(&format!(
                    "the batch of the log's entry {leaf} is missing"
                )));
            }
        }
    }
    found.next().map_or(Ok(counts), |batch| Err(changed(&batch)))
}

/// Names the lines that no batch of the log covers. Anyone could have written them.
fn unchecked_text(runs: &[(usize, usize)]) -> String {
    let line = |(first, last): &(usize, usize)| {
        let lines = match first == last {
            true => format!("line {first}"),
            false => format!("lines {first} to {last}"),
        };
        format!("NOT VERIFIED: {lines}, after the copy of the log or before --after\n")
    };
    runs.iter().map(line).collect()
}

pub(super) fn run(global: &Global, args: &EventsArgs) -> Result<(), Failure> {
    let signed = read_checkpoint(&args.log)?;
    let mut anchors = Anchors {
        size: signed.checkpoint().size(),
        ..Anchors::default()
    };
    let (_, agreement) = read_log(&args.log, &args.policy, &signed, |leaf, kind, entry| {
        let field = |name| serde_json::from_slice::<Value>(entry).unwrap_or_default()[name].take();
        match kind {
            "eunoe/audit@v1" => anchors
                .digests
                .push_back((leaf, field("digest").as_str().unwrap_or_default().to_owned())),
            "eunoe/audit-expired@v1" => anchors.expired = field("last").as_u64(),
            _ => {}
        }
        Ok(())
    })?;
    args.age.check(&agreement)?;
    let found = batches(&files::read_at_most(&args.events, FILE_BYTES_MAX)?)?;
    let counts = compare(found, anchors, args.after)?;
    let json = json!({
        "valid": true,
        "origin": signed.checkpoint().origin(),
        "events": counts.events,
        "batches": counts.batches,
        "expired_batches": counts.expired_batches,
        "unchecked_events": counts.unchecked_events,
        "unchecked_lines": counts.unchecked_lines,
        "cosigners": cosignatures::names(&agreement),
        "not_checked": NOT_CHECKED,
    });
    output::result(global.output, &json, || {
        format!(
            "valid: {}, and none is missing (batches: {}, expired before: {})\n{}{}\nnot checked: {}",
            output::counted(counts.events, "event"),
            counts.batches,
            counts.expired_batches,
            unchecked_text(&counts.unchecked_lines),
            cosignatures::format_cosigners(&agreement),
            NOT_CHECKED.join("; ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The leaves of five events. The log has 20 entries.
    const LEAVES: [u64; 5] = [3, 7, 7, 12, 25];

    fn line(at: usize) -> String {
        format!(r#"{{"eunoe.cursor":"1-{}-0","event.id":"{at}"}}"#, LEAVES[at])
    }

    fn check(lines: &str, expired: Option<u64>, after: Option<u64>) -> Result<Counts, String> {
        let digest = |ids: &[u8]| {
            let text = String::from_iter(ids.iter().map(|id| format!("{{\"event.id\":\"{id}\"}}\n")));
            STANDARD.encode(Sha256::digest(text))
        };
        let digests = [(3, digest(&[0])), (7, digest(&[1, 2])), (12, digest(&[3]))].into();
        let compared = batches(lines.as_bytes()).and_then(|it| {
            compare(
                it,
                Anchors {
                    size: 20,
                    digests,
                    expired,
                },
                after,
            )
        });
        compared.map_err(|failure| failure.to_string())
    }

    fn file(order: &[usize]) -> String {
        order.iter().map(|at| line(*at) + "\n").collect()
    }

    #[test]
    fn every_change_of_the_events_fails() {
        let whole = file(&[0, 1, 2, 3]);
        for (lines, problem) in [
            (String::new(), "entry 3 is missing"),
            (file(&[1, 2, 3]), "entry 3 is missing"),
            (file(&[0, 3]), "entry 7 is missing"),
            (file(&[0, 1, 2, 4]), "entry 12 is missing"),
            (file(&[0, 1, 3]), "line 2 is changed"),
            (file(&[0, 2, 1, 3]), "line 2 is changed"),
            (file(&[0, 1, 2, 3, 3]), "line 4 is changed"),
            (file(&[0, 3, 1, 2]), "line 3 is out of order"),
            (whole.replace(r#""3""#, r#""9""#), "line 4 is changed"),
            (whole.clone() + &line(3).replace("12", "13"), "line 5 is changed"),
            (
                whole.replace(r#""event.id":"3""#, r#""event.id":"9","event.id":"3""#),
                "line 4 is not an event",
            ),
            (whole[..whole.len() - 3].to_owned(), "line 4 is not an event"),
        ] {
            let found = check(&lines, None, None).unwrap_err();
            assert!(found.contains(problem), "{lines}: {found}");
        }
        assert!(
            check(&file(&[0, 3]), Some(7), None)
                .unwrap_err()
                .contains("entry 7 is missing")
        );
    }

    #[test]
    fn only_what_was_compared_counts_as_verified() {
        let counts = |events, batches, expired_batches, unchecked_lines: &[(usize, usize)]| {
            Ok(Counts {
                events,
                batches,
                expired_batches,
                unchecked_events: unchecked_lines
                    .iter()
                    .flat_map(|(first, last)| *first..=*last)
                    .count() as u64,
                unchecked_lines: unchecked_lines.to_vec(),
            })
        };
        let saved = format!("\u{feff}{}\r\n", file(&[0, 1, 2, 3, 4]).replace('\n', "\r\n"));
        assert_eq!(check(&saved, Some(3), None), counts(4, 3, 0, &[(5, 5)]));
        assert_eq!(check(&file(&[1, 2, 3]), Some(3), None), counts(3, 2, 1, &[]));
        assert_eq!(check(&file(&[2, 3]), None, Some(7)), counts(1, 1, 0, &[(1, 1)]));
        assert_eq!(
            check(&file(&[0, 1, 2, 3, 4]), None, Some(7)),
            counts(1, 1, 0, &[(1, 3), (5, 5)])
        );
    }
}
