//! The dependencies between crates match the architecture, and a forbidden one is detected.

use std::collections::BTreeSet;

use eunoe_tests::dependency_rules::{ALLOWED_DEPENDENCIES, FEATURES, violations};
use eunoe_tests::packages::{Dependency, Metadata, Package, of_this_workspace, tree};

#[test]
fn workspace_follows_the_dependency_rules() {
    let found = violations(&of_this_workspace().packages);
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn every_rule_names_a_workspace_member() {
    let members: BTreeSet<String> = of_this_workspace()
        .packages
        .into_iter()
        .map(|package| package.name)
        .collect();
    let stale: Vec<_> = ALLOWED_DEPENDENCIES
        .iter()
        .filter(|(name, _)| !members.contains(*name))
        .collect();
    assert!(stale.is_empty(), "rows for packages that do not exist: {stale:?}");
}

#[test]
fn allowed_dependencies_point_down() {
    // A member may depend only on members in earlier rows, so there can be no cycle.
    for (row, (name, dependencies)) in ALLOWED_DEPENDENCIES.iter().enumerate() {
        for dependency in *dependencies {
            let target = ALLOWED_DEPENDENCIES
                .iter()
                .position(|(name, _)| name == dependency);
            assert!(
                target.is_some_and(|target| target < row),
                "{name} depends on {dependency}, which is not in an earlier row"
            );
        }
    }
}

/// Test-only features: injected bugs, failpoints, and access to all keys.
const DANGEROUS: [&str; 3] = ["sabotage", "failpoints", "key-observer"];

/// The lines of `cargo tree` whose package has a feature that no production node may have.
fn with_test_features(arguments: &[&str]) -> Vec<String> {
    let has = |line: &String| {
        let features = line.rsplit(' ').next().unwrap_or_default();
        features.split(',').any(|feature| DANGEROUS.contains(&feature))
    };
    tree(arguments).into_iter().filter(has).collect()
}

#[test]
fn test_only_features_are_enabled_only_on_request() {
    for build in [
        &["--package", "eunoe-server", "--edges", "normal,build"],
        &["--package", "eunoe-kubernetes", "--edges", "normal,build"],
        &["--package", "eunoe-cli", "--edges", "normal,build"],
    ] {
        assert_eq!(with_test_features(build), Vec::<String>::new(), "{build:?}");
    }
    let requested = with_test_features(&["--package", "eunoe-raft", "--features", "sabotage"]);
    let named = |name: &str| requested.iter().any(|line| line.starts_with(name));
    assert!(named("eunoe-raft ") && named("eunoe-types "), "{requested:?}");
}

/// The hooks do nothing until a program installs them, which the source rules forbid in `crates/`.
#[test]
fn a_workspace_build_has_only_the_hooks_of_the_instrumented_node() {
    let lines = with_test_features(&["--workspace", "--edges", "all"]);
    let packages = BTreeSet::from_iter(lines.iter().filter_map(|line| line.split(' ').next()));
    assert_eq!(packages, BTreeSet::from(["eunoe-crypto", "eunoe-cluster"]));
    assert!(!lines.concat().contains("sabotage"), "{lines:?}");
}

#[test]
fn selecting_one_package_enables_the_features_of_the_workspace() {
    let libraries = |selection: &[&str]| -> BTreeSet<String> {
        let lines = tree(&[selection, &["--edges", "normal,build,dev"]].concat());
        let lines = lines.iter().map(|line| line.trim_end_matches("(*)").trim_end());
        // No package can depend on these, because they have no library.
        let programs = [
            "eunoe-kubernetes ",
            "eunoe-conformance ",
            "eunoe-instrumented ",
            "eunoe-scripted ",
        ];
        let is_program = |line: &str| programs.iter().any(|name| line.starts_with(name));
        lines
            .filter(|line| !line.is_empty() && !is_program(line))
            .map(str::to_owned)
            .collect()
    };
    let all = libraries(&["--workspace"]);
    let selected = libraries(&["--package", FEATURES]);
    let missing: Vec<_> = all.difference(&selected).collect();
    assert!(missing.is_empty(), "tests/features/Cargo.toml lacks {missing:?}");
}

fn violations_of(package: &str, dependency: &str, req: &str, kind: Option<&str>) -> Vec<String> {
    let dependency = Dependency {
        name: dependency.to_owned(),
        req: req.to_owned(),
        kind: kind.map(str::to_owned),
    };
    violations(&[Package {
        name: package.to_owned(),
        dependencies: vec![dependency],
    }])
}

#[test]
fn forbidden_dependencies_are_detected() {
    for (from, to, kind) in [
        // Upwards, sideways, and bypassing the crate that mediates access.
        ("eunoe-types", "eunoe-core", None),
        ("eunoe-core", "eunoe-crypto", None),
        ("eunoe-evidence", "eunoe-core", None),
        ("eunoe-keyring", "eunoe-store", None),
        ("eunoe-witness", "eunoe-server", None),
        ("eunoe-client", "eunoe-server", None),
        ("eunoe-cli", "eunoe-raft", None),
        ("eunoe-client", "eunoe-cli", Some("dev")),
        ("eunoe-tests", "eunoe-fuzz", None),
        // Libraries that other crates own.
        ("eunoe-server", "openraft", None),
        ("eunoe-raft", "rocksdb", None),
        ("eunoe-vault", "sha2", Some("build")),
        ("eunoe-cli", "tonic", None),
        ("eunoe-server", "aws-lc-rs", None),
        ("eunoe-server", "ed25519-dalek", None),
        // Libraries that a pure crate must not use.
        ("eunoe-core", "tokio", None),
        ("eunoe-keyring", "getrandom", None),
        ("eunoe-types", "tracing", None),
        // A package that the rules do not list.
        ("eunoe-extra", "thiserror", None),
    ] {
        assert_eq!(
            violations_of(from, to, "=1.0.0", kind).len(),
            1,
            "{from} -> {to} was not detected"
        );
    }
}

#[test]
fn allowed_dependencies_are_accepted() {
    for (from, to, kind) in [
        ("eunoe-core", "eunoe-merkle", None),
        ("eunoe-evidence", "eunoe-merkle", None),
        ("eunoe-evidence", "signed_note", Some("dev")),
        ("eunoe-raft", "openraft", None),
        ("eunoe-store", "rocksdb", None),
        ("eunoe-keyring", "eunoe-store", Some("dev")),
        ("eunoe-core", "proptest", Some("dev")),
        ("eunoe-benches", "chacha20poly1305", None),
        ("eunoe-server", "tokio", None),
    ] {
        assert_eq!(
            violations_of(from, to, "=1.0.0", kind),
            Vec::<String>::new(),
            "{from} -> {to}"
        );
    }
}

#[test]
fn inexact_pin_is_detected() {
    assert_eq!(violations_of("eunoe-raft", "openraft", "^0.10", None).len(), 1);
}

#[test]
fn metadata_is_read_as_cargo_writes_it() {
    let text = r#"{"packages":[{"name":"eunoe-core","version":"0.1.0","dependencies":
        [{"name":"openraft","req":"=0.10.2","kind":null,"optional":false}]}],"version":1}"#;
    let metadata: Metadata = serde_json::from_str(text).expect("valid metadata");
    assert_eq!(
        violations(&metadata.packages),
        ["eunoe-core is pure but depends on openraft"]
    );
}
