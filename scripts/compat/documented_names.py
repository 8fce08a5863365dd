"""Checks that the product still has every name that a release's manual shows.

Usage: documented_names.py COMMIT. A name is a word in the manual's code spans and blocks that the release's sources have
too: a method of an SDK, a setting, a chart value, a variable, a JSON key or an error's reason. A deliberate break passes
once the newest release notes show the name.
"""

import re
import subprocess
import sys
from pathlib import Path

MANUAL = ["README.md", "docs/*.md", "sdk/*.md", "helm/*.md", ":!docs/adr", ":!docs/contributing", ":!docs/design"]
# Each is checked by itself, so that a name in one SDK does not hide its loss in another.
SOURCES = {
    "the programs": ["crates/*/src/*.rs", "proto"],
    "the Rust SDK": ["crates/client/src", "proto"],
    "the Python SDK": ["sdk/python/src", "proto"],
    "the TypeScript SDK": ["sdk/typescript/src", "proto"],
    "the chart": ["helm"],
}
# A plain word, such as `name`, is in every source, so only names of several parts are checked.
NAME = re.compile(r"\b[A-Za-z][a-z0-9]*(?:_[a-z0-9]+|[A-Z][a-z0-9]+)+\b|\b[A-Z]+(?:_[A-Z0-9]+)+\b")
CODE = re.compile(r"```.*?```|`[^`]+`", re.DOTALL)


def text_of(paths: list[str], *commit: str) -> str:
    """The files of a commit, or of the working tree."""
    command = ["git", "grep", "-h", "-I", "", *commit, "--", *paths]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def shown_in(markdown: str) -> set[str]:
    return set(NAME.findall(" ".join(CODE.findall(markdown))))


def main() -> None:
    release = sys.argv[1]
    newest_notes = Path("CHANGELOG.md").read_text().split("\n## ")[1]
    promised = shown_in(text_of(MANUAL, release)) - shown_in(newest_notes)
    problems = []
    for product, paths in SOURCES.items():
        lost = promised.intersection(NAME.findall(text_of(paths, release))).difference(NAME.findall(text_of(paths)))
        problems += [f"{name} is in the release's manual, and gone from {product}" for name in sorted(lost)]
    if problems:
        sys.exit("\n".join(problems))
    print(f"the names in the manual of {release[:8]} exist")


if __name__ == "__main__":
    main()
