//! Source file rules that neither the compiler nor clippy enforces.

use std::fs;
use std::path::{Path, PathBuf};

/// Directories that contain the project's own files.
const DIRS: &[&str] = &[
    "crates", "tests", "benches", "fuzz", "proto", "scripts", "docs", ".ci",
];

/// Directories whose code must not read a clock. Time is passed in as a value.
const CLOCKLESS: &[&str] = &[
    "crates/types",
    "crates/merkle",
    "crates/evidence",
    "crates/core",
    "crates/crypto",
    "crates/search",
    "crates/keyring",
];

/// A source file: its path and its text.
pub struct Source {
    /// The path relative to the workspace root, with `/` as the separator.
    pub path: String,
    /// Its text.
    pub text: String,
}

/// All source files of this workspace.
///
/// # Panics
///
/// If a directory cannot be read.
pub fn of_this_workspace() -> Vec<Source> {
    let root = crate::workspace_root();
    let mut found = Vec::new();
    DIRS.iter()
        .map(|dir| root.join(dir))
        .filter(|dir| dir.exists())
        .for_each(|dir| {
            collect(&root, &dir, &mut found);
        });
    found
}

fn collect(root: &Path, dir: &Path, found: &mut Vec<Source>) {
    let mut entries: Vec<PathBuf> = fs::read_dir(dir)
        .expect("read a workspace directory")
        .map(|entry| entry.expect("read a directory entry").path())
        .collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            collect(root, &path, found);
            continue;
        }
        let extension = path
            .extension()
            .and_then(|extension| extension.to_str())
            .unwrap_or("");
        if !matches!(extension, "rs" | "proto" | "sh" | "toml" | "md" | "") {
            continue;
        }
        let relative = path
            .strip_prefix(root)
            .expect("the path is under the root")
            .to_string_lossy()
            .replace('\\', "/");
        // The rules apply only to text files.
        if let Ok(text) = fs::read_to_string(&path) {
            found.push(Source { path: relative, text });
        }
    }
}

/// Returns one message for each rule violation in a file.
pub fn violations(source: &Source) -> Vec<String> {
    let mut violations = Vec::new();
    let rust = source.path.ends_with(".rs");
    for (number, line) in (1..).zip(source.text.lines()) {
        let mut report = |what: &str| violations.push(format!("{}:{number}: {what}", source.path));
        if MARKS.iter().any(|mark| unnumbered(line, mark)) {
            report("a to-do marker has no issue number");
        }
        let clockless = CLOCKLESS
            .iter()
            .any(|dir| source.path.starts_with(&format!("{dir}/src/")));
        if clockless && CLOCKS.iter().any(|clock| line.contains(clock)) {
            report("a clock is read where time must be passed in as a value");
        }
        if source.path.starts_with("crates/") && is_telemetry(&source.path, line) {
            report("telemetry is produced outside its allow-list");
        }
        if rust && line.contains("\"EUNOE_TEST_") && !may_read_test_switch(&source.path) {
            report("a test switch bypasses TestSwitches, so a production node would obey it");
        }
        if rust && source.path.starts_with("crates/") && installs_test_hook(line) {
            report("only the instrumented node may install a test hook");
        }
        if rust && line.trim_start().starts_with("#[ignore") && !line.contains("= \"") {
            report("a test is ignored without a reason");
        }
    }
    violations
}

/// To-do markers. They are concatenated so that this file does not break its own rule.
const MARKS: &[&str] = &[concat!("TO", "DO"), concat!("FIX", "ME"), concat!("XX", "X")];

/// The module that produces all of a node's telemetry, and the only file in it that may create attributes.
const TELEMETRY: [&str; 2] = ["crates/cluster/src/telemetry/", "crates/server/src/telemetry/"];
const ATTRIBUTES: &str = "crates/cluster/src/telemetry/attribute.rs";
/// Code patterns that create span and metric attributes. Only the allow-list may use them.
const ATTRIBUTE_CONSTRUCTORS: &[&str] = &[
    "KeyValue::",
    "StringValue::",
    ".set_attributes(",
    ".add_event(",
    "baggage::",
    "baggage(",
];

/// Whether `line` of a crate's Rust file uses OpenTelemetry outside the telemetry module, or creates an
/// attribute outside the allow-list.
fn is_telemetry(path: &str, line: &str) -> bool {
    let code = line.split("//").next().unwrap_or("");
    if !path.ends_with(".rs") {
        return false;
    }
    let foreign =
        !TELEMETRY.iter().any(|directory| path.starts_with(directory)) && code.contains("opentelemetry");
    // The only permitted call that adds an attribute to a span passes one that the allow-list created.
    let unlisted = code.contains(".set_attribute(") && !code.contains("attribute.into_key_value()");
    // The SDK and the CLI may not depend on OpenTelemetry, and their `set_attributes` is an RPC.
    let is_client = path.starts_with("crates/client/") || path.starts_with("crates/cli/");
    let creates_attribute = path != ATTRIBUTES
        && !is_client
        && ATTRIBUTE_CONSTRUCTORS
            .iter()
            .any(|pattern| code.contains(pattern));
    foreign || unlisted || creates_attribute
}

fn may_read_test_switch(path: &str) -> bool {
    let is_library = path.starts_with("crates/") && path.contains("/src/");
    !is_library || path == "crates/cluster/src/env.rs"
}

fn installs_test_hook(line: &str) -> bool {
    let is_declaration = line.starts_with("pub fn ") || line.starts_with("pub use ");
    !is_declaration
        && ["observe_keys", "arm_from"]
            .iter()
            .any(|hook| line.contains(hook))
}

/// Code patterns that read a clock.
const CLOCKS: &[&str] = &[concat!("Instant", "::now"), concat!("System", "Time")];

/// Whether `line` contains `mark` as a whole word that is not followed by an issue number such as `(#123)`.
fn unnumbered(line: &str, mark: &str) -> bool {
    line.match_indices(mark).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        let after = &line[at + mark.len()..];
        let is_whole_word = before.is_none_or(|c| !c.is_alphanumeric() && c != '_')
            && after
                .chars()
                .next()
                .is_none_or(|c| !c.is_alphanumeric() && c != '_');
        let numbered = after
            .strip_prefix("(#")
            .and_then(|rest| rest.split_once(')'))
            .is_some_and(|(number, _)| {
                !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
            });
        is_whole_word && !numbered
    })
}
