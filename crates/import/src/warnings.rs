//! Collects what the user should know about accepted lines: ignored keys, damaged text and references that
//! are easy to confuse. A warning names lines and a field, never a value.

use std::collections::{BTreeMap, HashMap};

use eunoe_cli_common::reference;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::chat::{Chat, Problem, role};
use crate::keys::Unknown;
use crate::place::Place;

/// Maximum number of places that one warning names.
const PLACES_MAX: usize = 10;
/// From this number of warnings on, new kinds are not named.
const WARNINGS_MAX: usize = 200;
/// Maximum number of references that are remembered to compare their spellings.
const SPELLINGS_MAX: usize = 1_000_000;

/// The warnings of an import.
#[derive(Default)]
pub(super) struct Warnings {
    unknown_keys: Unknown,
    /// By field and problem.
    found: BTreeMap<(&'static str, Problem), Occurrences>,
    /// Maps the digest of each folded reference to the digest of its first spelling.
    spellings: HashMap<[u8; 16], [u8; 16]>,
}

#[derive(Default)]
struct Occurrences {
    count: u64,
    first: Vec<Place>,
}

impl Warnings {
    /// Records the warnings for one conversation.
    pub(super) fn inspect(&mut self, chat: &Chat) {
        self.unknown_keys.merge(&chat.unknown_keys);
        for (place, field, problem) in chat.warnings.iter().cloned() {
            self.add(place, field, problem);
        }
        for who in chat.people() {
            let field = role(who);
            let subject = &who.subject;
            for problem in reference::problems(subject) {
                self.add(chat.place, field, problem);
            }
            if self.is_respelt(subject) {
                let problem =
                    "differs from an earlier reference only in case or invisibly, and is a separate person";
                self.add(chat.place, field, problem);
            }
        }
    }

    /// Returns the keys whose values were not stored.
    pub(super) fn unknown_keys(&self) -> &Unknown {
        &self.unknown_keys
    }

    /// Returns one line per warning.
    pub(super) fn text(&self) -> Vec<String> {
        let found = self.found.iter().map(|((field, problem), found)| {
            let problem = message(problem);
            if found.first.is_empty() {
                return format!("{field}: {problem}");
            }
            let places: Vec<_> = found.first.iter().map(Place::to_string).collect();
            format!(
                "{field}: {problem} (count: {}; first in {})",
                found.count,
                places.join(", ")
            )
        });
        found.collect()
    }

    /// Returns the warnings, without the unknown keys, as a list.
    pub(super) fn to_json(&self) -> Value {
        let found = self.found.iter().map(|((field, problem), found)| {
            let lines: Vec<_> = found.first.iter().map(|place| place.line).collect();
            let files: Vec<_> = found.first.iter().filter_map(|place| place.file).collect();
            let mut warning =
                json!({"field": field, "message": message(problem), "count": found.count, "lines": lines});
            if !files.is_empty() {
                warning["files"] = json!(files);
            }
            warning
        });
        found.collect()
    }

    /// Records a warning about an option, which concerns no particular line.
    pub(super) fn add_for_option(&mut self, option: &'static str, problem: &'static str) {
        self.found.entry((option, problem.into())).or_default().count += 1;
    }

    /// Records a warning about one line.
    pub(super) fn add(&mut self, place: Place, field: &'static str, problem: impl Into<Problem>) {
        let mut key = (field, problem.into());
        if self.found.len() >= WARNINGS_MAX && !self.found.contains_key(&key) {
            key.1.kind.clear();
        }
        let found = self.found.entry(key).or_default();
        found.count += 1;
        if found.first.len() < PLACES_MAX && found.first.last() != Some(&place) {
            found.first.push(place);
        }
    }

    fn is_respelt(&mut self, subject: &str) -> bool {
        let folded = fingerprint(&reference::folded(subject));
        let exact = fingerprint(subject);
        if self.spellings.len() < SPELLINGS_MAX {
            return *self.spellings.entry(folded).or_insert(exact) != exact;
        }
        self.spellings.get(&folded).is_some_and(|first| *first != exact)
    }
}

fn message(problem: &Problem) -> String {
    match problem.kind.as_str() {
        "" => problem.text.to_owned(),
        kind => format!("{}: {kind}", problem.text),
    }
}

/// Returns a short digest by which a reference is recognised later in the file.
pub(super) fn fingerprint(text: &str) -> [u8; 16] {
    let mut short = [0; 16];
    short.copy_from_slice(&Sha256::digest(text.as_bytes())[..16]);
    short
}
