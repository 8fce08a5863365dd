//! Recognises the system lines that seem to have an author. Their wording depends on the phone's language.

use std::collections::{HashMap, HashSet};

use super::entries::Entry;
use super::transcript::Transcript;
use crate::formats::roles::is_among;
use crate::settings::Settings;

/// On iOS, this starts every text that WhatsApp wrote, and also the header of media.
pub(super) const MARK: char = '\u{200e}';
/// How the placeholders of media end.
const OMITTED: [&str; 7] = ["omit", "weggela", "omis", "absent", "omess", "oculta", "pomini"];
/// Words in lower case that names have.
const PARTICLES: [&str; 19] = [
    "al", "bin", "da", "das", "de", "del", "der", "di", "do", "dos", "e", "el", "la", "las", "los", "ten",
    "van", "von", "y",
];
/// A sentence is not repeated more often than this, unlike a long name.
const REPEATS_MAX: usize = 2;
/// Beyond this many names, which no conversation may have, they are not compared with each other.
const NAMES_MAX: usize = 1_000;

/// What the entries with one name show.
#[derive(Default)]
struct Evidence {
    entries: usize,
    has_content: bool,
    has_marked_header: bool,
}

/// Returns whether a person typed a text or sent media with it.
pub(super) fn is_content(text: &str) -> bool {
    let is_placeholder = |word: &str| OMITTED.iter().any(|start| word.starts_with(start));
    !text.starts_with(MARK)
        || text.contains(['<', '\n'])
        || text.contains("://")
        || text.rsplit(' ').next().is_some_and(is_placeholder)
}

/// Returns the names that are no person: a group's name on iOS, and the start of a sentence on Android. A name
/// that an option has is a person.
pub(super) fn names<'a>(
    entries: &'a [Entry<'_>],
    transcript: &Transcript,
    settings: &Settings,
) -> HashSet<&'a str> {
    let mut all = HashMap::<&str, Evidence>::new();
    for (index, entry) in entries.iter().enumerate() {
        if let Some(name) = &entry.author {
            let evidence = all.entry(name).or_default();
            evidence.entries += 1;
            evidence.has_content |= is_content(&transcript.text(entry.text_start, entry.end));
            evidence.has_marked_header |= index > 0 && entry.line.text.starts_with(MARK);
        }
    }
    let options = &settings.options;
    let is_named = |name: &str| is_among(name, &options.agents) || is_among(name, &options.visitors);
    let writers = Vec::from_iter(
        all.iter()
            .filter(|(_, it)| it.has_content)
            .map(|(name, _)| *name)
            .take(NAMES_MAX),
    );
    let is_system = |name: &str, evidence: &Evidence| match evidence.has_content {
        true => evidence.entries <= REPEATS_MAX && is_sentence(name, &writers),
        false => !evidence.has_marked_header || writers.len() > 1,
    };
    let found = all
        .iter()
        .filter(|(name, evidence)| is_system(name, evidence) && !is_named(name));
    found.map(|(name, _)| *name).collect()
}

/// A contact may have a name such as `Ida from the market`, and a chat needs two people.
fn is_sentence(name: &str, writers: &[&str]) -> bool {
    let words = name
        .split(' ')
        .filter(|word| word.starts_with(char::is_lowercase) && !PARTICLES.contains(word));
    let mentions = |other: &&str| {
        *other != name && (name.starts_with(&format!("{other} ")) || name.ends_with(&format!(" {other}")))
    };
    match words.count() {
        0 | 1 => false,
        2 => name.starts_with("You ") || writers.iter().any(mentions),
        3 | 4 => name.starts_with("You ") || writers.iter().any(mentions) || writers.len() > 2,
        _ => true,
    }
}
