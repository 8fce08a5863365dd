//! Every promise has a test of real processes that `make test` runs.

use std::fs;

use eunoe_tests::workspace_root;

const PAGE: &str = "docs/contributing/testing.md";
const HEADER: &str = "| Promise | Tests of real processes in every run |";
const PROMISES: usize = 17;

/// Whether a black-box test with this path exists and is not ignored.
fn always_runs(test: &str) -> bool {
    let (module, name) = test.rsplit_once("::").unwrap_or_default();
    let module = workspace_root()
        .join("tests/tests/black_box")
        .join(module.replace("::", "/"));
    let source = fs::read_to_string(module.with_extension("rs"))
        .or_else(|_| fs::read_to_string(module.join("mod.rs")));
    let file = syn::parse_file(&source.unwrap_or_default()).expect("the test's file is valid Rust");
    file.items.iter().any(|item| {
        let syn::Item::Fn(function) = item else {
            return false;
        };
        let has = |name: &str| {
            function
                .attrs
                .iter()
                .any(|it| it.path().segments.iter().any(|part| part.ident == name))
        };
        function.sig.ident == name && has("test") && !has("ignore")
    })
}

#[test]
fn every_promise_has_a_test_that_always_runs() {
    let page = fs::read_to_string(workspace_root().join(PAGE)).expect("the page is readable");
    let rows = page.lines().skip_while(|line| *line != HEADER).skip(2);
    let rows: Vec<_> = rows.take_while(|line| line.starts_with('|')).collect();
    assert_eq!(rows.len(), PROMISES, "{PAGE} has a row for each promise");
    for row in rows {
        let tests: Vec<_> = row.split('`').skip(1).step_by(2).collect();
        assert!(!tests.is_empty(), "{row}");
        for test in tests {
            assert!(always_runs(test), "{test} is missing or ignored");
        }
    }
}

#[test]
fn a_missing_or_ignored_test_is_detected() {
    assert!(!always_runs("retention::no_such_test"));
    assert!(!always_runs(
        "faults::soak::nothing_is_lost_doubled_moved_or_read_again_whatever_goes_wrong"
    ));
}
