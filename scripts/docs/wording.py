"""Checks that prose, comments, strings and identifiers use the terms of docs/reference/glossary.md.

Usage: wording.py [ROOT]. A refused term passes in two cases:

* It is part of a name in the first column of the glossary's table of public names. A name of one word, such as
  `silent`, or a member of a Rust type passes only where it is written as a name, so that it does not admit the word
  to prose.
* Its line or the line before contains the marker below, for frozen text and test data. In Markdown, a marker on the
  line before a code block covers the block.

The glossary's last section, which lists former names, is not checked and admits no name elsewhere.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import markup
import rust
from repository import ROOT, Files, line_number, report, tracked_files
from wording_terms import STANDARD, TERMS

MARKER = "wording: fixed"
GLOSSARY = "docs/reference/glossary.md"
SKIPPED = re.compile(
    r"^(compat/src/gen/|Cargo\.lock$|LICENSE$|docs/plots/|fuzz/(corpus|seeds/)|proto/google/)"
    r"|^scripts/docs/(wording|wording_terms|test_checks)\.py$"
    r"|\.(jsonl|gz|svg)$|/proptest-regressions/|/golden/"
    # The texts by which earlier releases stored alarms.
    r"|^crates/cli/src/commands/audit/monitor/old_texts\.rs$"
)
# Where an identifier is split into words without an underscore: fooBar, HTTPServer.
HUMP = r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])"
START = rf"(?:(?<![A-Za-z])|{HUMP})"
END = rf"(?:(?![A-Za-z])|{HUMP})"
# Between the words of a phrase: a space, an underscore, a hump, or a line break with a comment marker.
GAP = rf"(?:[ _-]|{HUMP}| ?\\?\n[ \t]*(?://[/!]?|#)?[ \t]*)"


def _words(pattern: str) -> str:
    """Makes a pattern of lower-case words match them in prose and in identifiers of any style."""
    parts = re.sub(r" (\??)", lambda space: f"(?-i:{GAP}){space[1]}", pattern)
    return f"(?i:{parts})"


TERM = re.compile(f"(?=[A-Za-z]){START}{_words('|'.join(TERMS))}{END}")


def public_names(glossary: str) -> list[str]:
    section = glossary.partition("\n## Public names")[2].partition("\n## ")[0]
    cells = re.findall(r"^\|([^|]*)\|", section, re.MULTILINE)
    return [span["code"] for cell in cells for span in markup.code_spans(cell)]


class Checker:
    def __init__(self, names: list[str]) -> None:
        self.single: set[str] = set()
        allowed = list(STANDARD)
        for name in names:
            words = re.split(rf"[_-]|{HUMP}", name.strip("-"))
            if " " in name:
                allowed.append(re.escape(name))
            elif len(words) == 1 or "::" in name:
                member = name.rpartition("::")[2].strip("-")
                self.single |= {member, member.capitalize()}
            else:
                allowed.append(START + f"(?:[_-]|{HUMP})".join(f"(?i:{re.escape(word)})" for word in words) + END)
        self.allowed = re.compile("|".join(allowed))

    def problems(self, path: str, text: str) -> Iterator[str]:
        lines = text.split("\n")
        for hit in TERM.finditer(text):
            number = line_number(text, hit.start())
            if MARKER not in "".join(lines[max(number - 2, 0) : number]) and not self._is_allowed(path, text, hit):
                advice = next(advice for term, advice in TERMS.items() if re.fullmatch(_words(term), hit[0]))
                yield f'{path}:{number}: "{" ".join(hit[0].split())}": use {advice}'

    def _is_allowed(self, path: str, text: str, hit: re.Match[str]) -> bool:
        def covers(match: re.Match[str]) -> bool:
            return match.start() <= hit.start() and hit.end() <= match.end()

        if any(map(covers, self.allowed.finditer(text, max(hit.start() - 80, 0), hit.end() + 80))):
            return True
        block = next(filter(covers, markup.BLOCK.finditer(text)), None) if path.endswith(".md") else None
        if block and MARKER in text[: block.start()].rstrip().rpartition("\n")[2]:
            return True
        name = hit[0]
        if name not in self.single or re.search(r"\w", text[hit.start() - 1 : hit.start()] + text[hit.end() :][:1]):
            return False
        as_name = re.compile(rf"""(?:\.|::|--){name}\b|[`"']{name}\\?[`"']""")
        if any(map(covers, as_name.finditer(text))):
            return True
        if block and text[: hit.start()].endswith("\n  "):
            # A subcommand in the list that `--help` prints.
            return True
        if path.endswith(".proto"):
            return bool(re.match(r" = \d+;", text[hit.end() :]))
        # A Rust field, variant or variable may have the name if the file also declares or uses the public item.
        is_placeholder = text[hit.start() - 1] == "{"
        if path.endswith(".rs") and (is_placeholder or not any(map(covers, rust.TOKEN.finditer(text)))):
            declared = rf"^ *{name}(?::| \{{|\(|,)|\bpub\S* (?:\w+ )?{name}\b|\buse [^;]*\b{name}\b|[{{,] {name}(?:[:,]| \}})"
            return bool(as_name.search(text) or re.search(declared, text, re.MULTILINE))
        return False


def problems(files: Files) -> Iterator[str]:
    checker = Checker(public_names(files.get(GLOSSARY, "")))
    for path, text in files.items():
        if path == GLOSSARY:
            text = text.partition("\n## Former names")[0]
        if not SKIPPED.search(path):
            yield from checker.problems(path, text)


if __name__ == "__main__":
    sys.exit(report(problems(tracked_files(Path(sys.argv[1]) if sys.argv[1:] else ROOT))))
