//! Seed inputs that cases accept, and regression inputs.
//!
//! `seeds/<target>.toml` has a table for each case, with inputs as hex or as text.
//! `corpus-kept/<target>/<case>/` has a file for each input that once broke the case. Spaces in a case's name
//! become dashes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::Target;

/// The inputs of one case.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Inputs {
    hex: Vec<String>,
    text: Vec<String>,
}

fn package_dir() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The seeds of a target, by case.
///
/// # Panics
///
/// If its file is missing or malformed.
pub fn of(target: &Target) -> BTreeMap<String, Vec<Vec<u8>>> {
    let path = package_dir()
        .join("seeds")
        .join(target.name)
        .with_extension("toml");
    let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let cases: BTreeMap<String, Inputs> =
        toml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let bytes = |inputs: Inputs| {
        let hex = inputs.hex.iter().map(|hex| unhex(hex));
        hex.chain(inputs.text.into_iter().map(String::into_bytes))
            .collect()
    };
    cases
        .into_iter()
        .map(|(case, inputs)| (case, bytes(inputs)))
        .collect()
}

/// The regression inputs of a target, by case.
///
/// # Panics
///
/// If a directory cannot be read.
pub fn regressions(target: &Target) -> BTreeMap<String, Vec<Vec<u8>>> {
    let mut found = BTreeMap::new();
    for case in entries(&package_dir().join("corpus-kept").join(target.name)) {
        let inputs = entries(&case)
            .iter()
            .map(|path| fs::read(path).expect("an input is read"))
            .collect();
        let name = case
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .replace('-', " ");
        found.insert(name, inputs);
    }
    found
}

fn entries(dir: &Path) -> Vec<PathBuf> {
    if !dir.exists() {
        return Vec::new();
    }
    let entries = fs::read_dir(dir).expect("a directory of inputs is readable");
    let mut entries: Vec<PathBuf> = entries
        .map(|entry| entry.expect("an entry is read").path())
        .collect();
    entries.sort();
    entries
}

/// Writes all inputs of a target to a directory in the fuzzer's format, prefixed with the case number.
///
/// # Panics
///
/// If a file cannot be written.
pub fn write(target: &Target, into: &Path) {
    fs::create_dir_all(into).expect("the directory is created");
    let seeds = of(target);
    let regressions = regressions(target);
    for (number, case) in target.cases().iter().enumerate() {
        let inputs = [&seeds, &regressions]
            .into_iter()
            .filter_map(|inputs| inputs.get(case.name))
            .flatten();
        for (index, input) in inputs.enumerate() {
            let number = u8::try_from(number).expect("a case number fits in a byte");
            fs::write(
                into.join(format!("seed-{number}-{index}")),
                [&[number], &input[..]].concat(),
            )
            .expect("a seed is written");
        }
    }
}

fn unhex(text: &str) -> Vec<u8> {
    let digits: Vec<u8> = text.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
    hex::decode(digits).unwrap_or_else(|_| panic!("{text} is not hex"))
}
