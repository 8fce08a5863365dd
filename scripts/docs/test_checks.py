"""Shows that each documentation check refuses a bad example and accepts a good one.

Run: python3 -B -m unittest discover -s scripts/docs
"""

import tempfile
import unittest
from pathlib import Path

import cli_page
import links
import reference
from config_page import ConfigPage
from errors_page import ErrorsPage


class LinksTest(unittest.TestCase):
    def problems(self, path: str, text: str) -> list[str]:
        files = {
            "docs/design/erasure.md": "# Erasure\n## Key `trees`\n## Key `trees`\n```\n# code\n```\n| R4 | A rule |\n",
            "crates/a/src/lib.rs": "fn an_erased_key_is_gone() {}",
        }
        return list(links.Checker({**files, path: text}).problems())

    def test_accepts_what_resolves(self) -> None:
        for path, text in [
            ("docs/a.md", "# Top\n[a](design/erasure.md#key-trees-1) [b](#top) [c](../crates) [d](https://a.example/b)"),
            ("docs/a.md", "`crates/a/src/lib.rs:3`, `crates/*/src/{lib,l*}.rs`, `de/fra/fra1`, `an_erased_key_is_gone`"),
            ("docs/a.md", "`[a](gone.md)`\n```\n[a](gone.md)\n```"),
            ("a.proto", "// See docs/design/erasure.md#key-trees and docs/design/erasure.md, rule\n// R4."),
        ]:
            with self.subTest(text):
                self.assertEqual(self.problems(path, text), [])

    def test_refuses_what_does_not_resolve(self) -> None:
        for path, text, problem in [
            ("docs/a.md", "\n[a](gone.md)", "docs/a.md:2: docs/gone.md does not exist"),
            ("docs/a.md", "[`a`](design/erasure.md#code)", "has no anchor #code"),
            ("docs/a.md", "`crates/a/src/{lib,gone}.rs`", "crates/a/src/gone.rs does not exist"),
            ("docs/a.md", "`a/src/lib.rs`", "a/src/lib.rs does not exist"),
            ("docs/a.md", "`tests::an_erased_key_is_back`", "no source file contains an_erased_key_is_back"),
            ("a.sh", "# docs/design/erasure.md#gone", "has no anchor #gone"),
            ("a.rs", "/// docs/design/erasure.md,\n/// rules R4 and R5", "has no rule R5"),
            ("a.rs", "// erasure.md §4", "by its path"),
        ]:
            with self.subTest(text):
                (found,) = self.problems(path, text)
                self.assertIn(problem, found)


class ReferenceTest(unittest.TestCase):
    CONFIG = """\
#[derive(Deserialize)]
struct Top {
    /// The id.
    id: u64,
    /// The caches.
    #[serde(default)]
    caches: Vec<Cache>,
}
#[derive(Deserialize)]
struct Cache {
    /// The size.
    bytes: Option<usize>,
}
fn read(file: Cache) -> usize {
    let default = Options::default();
    file.bytes.unwrap_or(default.size)
}
impl Default for Options {
    fn default() -> Self {
        Self { size: 2 << 10 }
    }
}
"""
    ERRORS = """\
fn busy(reason: &'static str, message: &'static str) -> Self {
    Self::new(ErrorCode::ResourceExhausted, reason, message)
}
fn call() -> Error {
    let text = format!("{count} calls wait");
    Error::busy("OVERLOADED", text)
}
"""

    def test_global_options_are_listed_once(self) -> None:
        def help_of(command: list[str]) -> str:
            shared = "Global options:\n      --tenant <T>\n          Tenant\n\n" if command[0] == "eunoe" else ""
            return ("Commands:\n  read  Read\n  help  Help\n\n" if len(command) == 1 else "") + shared + "Footer\n"

        page = cli_page.page(help_of)
        self.assertIn("### eunoe read\n", page)
        self.assertEqual((page.count("--tenant"), page.count("Footer")), (1, 4))

    def test_commands_of_every_group_are_listed(self) -> None:
        groups = "Commands for auditors:\n  audit  Audit\n\nCommands for everyone:\n  doctor  Check\n\nOptions:\n  -h\n"
        page = cli_page.page(lambda command: groups if command == ["eunoe"] else "")
        headings = [line for line in page.splitlines() if line.startswith("### ")]
        self.assertEqual(headings, ["### eunoe audit", "### eunoe doctor"])

    def test_configuration_has_types_defaults_and_comments(self) -> None:
        page = ConfigPage({"crates/cluster/src/config/file.rs": self.CONFIG})
        text = page.render()
        self.assertIn("| `id` | integer | required | The id. |\n\n## `[[caches]]`", text)
        self.assertIn("| `bytes` | integer | `2048` | The size. |", text)
        self.assertEqual(page.problems, [])

    def test_an_unexplained_key_is_refused(self) -> None:
        for old, new, problem in [("    /// The id.\n", "", "no doc comment"), ("2 << 10", "f()", "cannot evaluate")]:
            page = ConfigPage({"crates/cluster/src/config/file.rs": self.CONFIG.replace(old, new)})
            page.render()
            self.assertIn(problem, "".join(page.problems))

    def test_errors_have_codes_and_messages(self) -> None:
        page = ErrorsPage({"crates/node/src/a.rs": self.ERRORS})
        self.assertIn("| `OVERLOADED` | `RESOURCE_EXHAUSTED` | … calls wait |", page.render())
        self.assertEqual(page.problems, [])

    def test_an_unexplained_reason_is_refused(self) -> None:
        page = ErrorsPage({"crates/node/src/a.rs": self.ERRORS + 'fn other() -> Error { helper("HIDDEN") }'})
        page.render()
        self.assertEqual(page.problems, ["crates/node/src/a.rs: cannot find the gRPC code of HIDDEN"])

    def test_a_stale_page_is_refused(self) -> None:
        with tempfile.TemporaryDirectory() as name:
            directory = Path(name)
            self.assertTrue(reference.publish(directory, {"a.md": "old"}, check=True))
            reference.publish(directory, {"a.md": "old"}, check=False)
            self.assertTrue(reference.publish(directory, {"a.md": "new"}, check=True))
            self.assertFalse(reference.publish(directory, {"a.md": "old"}, check=True))
