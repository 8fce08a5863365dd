//! Layout rules: no import cycle crosses capability directories, and the node's top-level modules form no cycle.

mod imports;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use eunoe_tests::workspace_root;
use petgraph::algo::tarjan_scc;
use petgraph::graphmap::DiGraphMap;

const NODE_CRATES: [&str; 5] = ["cluster", "chat", "desk", "rights", "node"];

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
    entries.map(|entry| entry.expect("a directory entry is readable").path())
}

/// The file's top-level directory under `src`, or `control/X` or `commands/X`. `x.rs` belongs to `x/` if that
/// exists. The other files directly in `src`, `control` or `commands` form one group per directory.
fn capability(src: &Path, file: &Path) -> PathBuf {
    let mut directory = file.with_extension("");
    if !directory.is_dir() {
        directory.pop();
    }
    let directory = directory.strip_prefix(src).expect("the file is under src");
    let nested = directory.starts_with("control") || directory.starts_with("commands");
    directory.iter().take(if nested { 2 } else { 1 }).collect()
}

/// Lists the imports of each cycle that crosses capabilities, one per line.
fn crossing_cycles(src: &Path) -> String {
    let roots = ["lib.rs", "main.rs"].map(|name| src.join(name));
    let roots = roots.iter().filter(|root| root.exists());
    let imports: imports::Imports = roots.flat_map(|root| imports::of_crate(root)).collect();
    let graph = DiGraphMap::<_, ()>::from_edges(imports.keys().map(|(from, to)| (from, to)));
    let short = |file: &Path| file.trim_prefix(src).display().to_string();
    let mut report = String::new();
    for cycle in tarjan_scc(&graph) {
        if BTreeSet::from_iter(cycle.iter().map(|file| capability(src, file))).len() > 1 {
            report += &format!("import cycle across capabilities in {}:\n", src.display());
            for ((from, to), names) in &imports {
                if cycle.contains(&from) && cycle.contains(&to) {
                    report += &format!("  {} -> {} {names:?}\n", short(from), short(to));
                }
            }
        }
    }
    report
}

#[test]
fn no_import_cycle_crosses_capabilities() {
    let crates = workspace_root().join("crates");
    assert!(!imports::of_crate(&crates.join("core/src/lib.rs")).is_empty());
    let tools = entries(&workspace_root().join("tests"));
    let report = String::from_iter(
        entries(&crates)
            .chain(tools)
            .map(|path| crossing_cycles(&path.join("src"))),
    );
    assert!(report.is_empty(), "{report}");
}

#[test]
fn the_top_level_modules_of_the_node_form_no_cycle() {
    let mut edges = Vec::new();
    for name in NODE_CRATES {
        let src = workspace_root().join("crates").join(name).join("src");
        let module = |file: &Path| src.join(file.strip_prefix(&src).unwrap().iter().next().unwrap());
        // `Permitted` is inside the gate so that its constructor can be private. The records below the gate require it.
        let imports = imports::of_crate(&src.join("lib.rs")).into_keys();
        let imports = imports.filter(|(_, to)| !to.ends_with("gate/permitted.rs"));
        edges.extend(imports.map(|(from, to)| (module(&from), module(&to))));
    }
    assert!(edges.iter().any(|(from, to)| from != to), "no import was found");
    let mut cycles = tarjan_scc(&DiGraphMap::<_, ()>::from_edges(
        edges.iter().map(|(from, to)| (from, to)),
    ));
    cycles.retain(|modules| modules.len() > 1);
    assert!(cycles.is_empty(), "{cycles:#?}");
}

/// Checks a crate with `code` in `control/a/x.rs`. Both `a/y.rs` and `b/z.rs` import that file.
fn is_refused(code: &str) -> bool {
    let src = tempfile::tempdir().expect("a temporary directory is created");
    for (path, text) in [
        ("lib.rs", "mod control; pub use control::b::*;"),
        ("control/mod.rs", "pub mod a; pub mod b;"),
        ("control/a/mod.rs", "mod x; mod y; pub use x::X;"),
        ("control/a/x.rs", &format!("pub struct X; {code}")),
        ("control/a/y.rs", "pub struct Y(super::X);"),
        (
            "control/b/mod.rs",
            "pub mod z; pub use z::Z as Alias; pub struct B;",
        ),
        ("control/b/z.rs", "use crate::control::a::X; pub struct Z(X);"),
    ] {
        let file = src.path().join(path);
        fs::create_dir_all(file.with_file_name("")).expect("the directory is created");
        fs::write(file, text).expect("the file is written");
    }
    !crossing_cycles(src.path()).is_empty()
}

#[test]
fn a_cycle_through_a_re_export_or_an_inline_path_is_refused() {
    assert!(is_refused("use crate::control::b::Alias;"));
    assert!(is_refused("use crate::*; fn f(_: Alias) {}"));
    assert!(is_refused("fn f(_: Vec<crate::control::b::z::Z>) {}"));
    assert!(is_refused(
        "use crate::z::{self}; fn f() { dbg!((z::Z::new(), 1)); }"
    ));
}

#[test]
fn a_cycle_within_one_directory_passes() {
    assert!(!is_refused("use super::y::Y;"));
}

#[test]
fn re_exports_and_test_code_are_not_imports() {
    assert!(!is_refused("use crate::control::b::B; pub use crate::Alias;"));
    assert!(!is_refused("#[cfg(test)] mod tests { use crate::Alias; }"));
}
