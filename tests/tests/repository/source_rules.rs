//! To-do markers have an issue number, the pure crates read no clock, and telemetry passes its allow-list.

use eunoe_tests::sources::{Source, of_this_workspace, violations};

#[test]
fn repository_follows_the_source_rules() {
    let sources = of_this_workspace();
    assert!(
        sources
            .iter()
            .any(|source| source.path == "crates/core/src/lib.rs"),
        "no source files were found"
    );
    let found: Vec<String> = sources.iter().flat_map(violations).collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// A node may not store a group, so a service that used a replica would miss that group's data.
#[test]
fn no_service_uses_a_replica_of_a_data_group() {
    let services = [
        "crates/chat/",
        "crates/desk/",
        "crates/rights/",
        "crates/cluster/src/rekey/",
    ];
    let is_service = |path: &str| services.iter().any(|directory| path.starts_with(directory));
    let uses_replica = |text: &str| {
        [
            ".replica(",
            ".replicas()",
            ".local()",
            ".if_local(",
            "groups.get(",
        ]
        .iter()
        .any(|call| text.contains(call))
    };
    let sources = of_this_workspace().into_iter();
    let found = sources.filter(|source| is_service(&source.path) && uses_replica(&source.text));
    // The first reads nothing, and keeps the replicas current that have subscriptions. The second indexes this node's
    // replicas, and a search asks another node for the others.
    assert_eq!(
        Vec::from_iter(found.map(|source| source.path)),
        [
            "crates/chat/src/messaging/tail/presence.rs",
            "crates/desk/src/search_index/mod.rs"
        ]
    );
}

fn violation_count(path: &str, text: &str) -> usize {
    violations(&Source {
        path: path.to_owned(),
        text: text.to_owned(),
    })
    .len()
}

#[test]
fn marker_without_an_issue_number_is_detected() {
    let mark = ["TO", "DO"].concat();
    assert_eq!(violation_count("notes.md", &format!("{mark}: later")), 1);
    assert_eq!(violation_count("notes.md", &format!("{mark}(#): later")), 1);
    assert_eq!(violation_count("notes.md", &format!("{mark}(#12): later")), 0);
    assert_eq!(
        violation_count("notes.md", &format!("MASTO{mark}N and {mark}S")),
        0
    );
}

#[test]
fn clock_in_a_state_machine_crate_is_detected() {
    let clock = ["System", "Time::now()"].concat();
    assert_eq!(violation_count("crates/core/src/a.rs", &clock), 1);
    assert_eq!(violation_count("crates/server/src/a.rs", &clock), 0);
}

#[test]
fn attribute_outside_the_allow_list_is_detected() {
    let grpc = "crates/server/src/grpc/a.rs";
    let telemetry = "crates/server/src/telemetry/a.rs";
    let add = ["span.set", "_attribute(", "one);"].concat();
    let make = ["Key", "Value::new(name, text)"].concat();
    let name = ["use open", "telemetry::Context;"].concat();
    for (path, line, expected) in [
        (grpc, &name, 1),
        (telemetry, &name, 0),
        (grpc, &add, 1),
        (telemetry, &add, 1),
        (telemetry, &make, 1),
        ("crates/cluster/src/telemetry/attribute.rs", &make, 0),
        (grpc, &format!("// {name}"), 0),
    ] {
        assert_eq!(violation_count(path, line), expected, "{path}: {line}");
    }
}

#[test]
fn test_ignored_without_a_reason_is_detected() {
    assert_eq!(violation_count("crates/a/tests/b.rs", "    #[ignore]"), 1);
    assert_eq!(
        violation_count("crates/a/tests/b.rs", "    #[ignore = \"needs two machines\"]"),
        0
    );
}

#[test]
fn test_switch_outside_its_type_is_detected() {
    let read = r#"std::env::var("EUNOE_TEST_FAST")"#;
    assert_eq!(violation_count("crates/server/src/a.rs", read), 1);
    assert_eq!(violation_count("crates/cluster/src/env.rs", read), 0);
}

#[test]
fn test_hook_in_the_product_is_detected() {
    for call in ["eunoe_crypto::observe_keys(print);", "failpoint::arm_from(dir);"] {
        assert_eq!(violation_count("crates/server/src/main.rs", call), 1);
        assert_eq!(violation_count("tests/instrumented/src/main.rs", call), 0);
    }
}
