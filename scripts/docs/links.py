"""Checks that links, cited paths, cited rules and cited test names resolve.

Usage: links.py [ROOT]. It reads the files that git tracks, and does not fetch URLs.
"""

import fnmatch
import posixpath
import re
import sys
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from urllib.parse import unquote

import markup
from repository import ROOT, Files, line_number, report, tracked_files

SKIPPED = ("scripts/docs/test_checks.py", "data/sample")
RULES_PAGE = "docs/design/erasure.md"
LINK = re.compile(r'\]\(<?([^)\s>]+)>?(?: "[^"]*")?\)|^\[[^]^]+\]: +(\S+)|\b(?:src|href)="([^"]+)"', re.MULTILINE)
CITATION = re.compile(r"(?<![\w/.-])(?:\.\./)*(docs/[\w/.-]+\.md(?:#[\w-]+)?)")
# A citation may wrap, so a comment marker or a string's line continuation may separate its parts.
GAP = r"(?:[\s\\]|//[/!]?|#)+"
RULES = re.compile(rf"design/erasure\.md[`)]*,{GAP}rules?{GAP}R\d+(?:,?{GAP}(?:(?:and|or|to){GAP})?R\d+)*")
PATH = re.compile(r"(?:\./)?(?P<path>[\w.*-]+/[\w./*{},-]*?)(?::\d+|::[\w:]+)?(?P<anchor>#[\w-]+)?[.,;]?")
# Four or more words. Metric names start with eunoe_ and have their own test.
LONG_NAME = re.compile(r"(?<![\w./-])(?!eunoe_)[a-z][a-z0-9]*(?:_[a-z0-9]+){3,}(?![\w*])")

Finding = tuple[int, str]


class Checker:
    def __init__(self, files: Files) -> None:
        self.files = files
        self.paths = {*files, *(str(parent) for path in files for parent in PurePosixPath(path).parents)}
        self.anchors = {path: markup.anchors(text) for path, text in files.items() if path.endswith(".md")}
        self.rules = set(re.findall(r"^\| (R\d+) \|", files.get(RULES_PAGE, ""), re.MULTILINE))
        # A long name that is not a test is a field, a key or a metric of another program.
        code = [text for path, text in files.items() if re.search(r"\.(rs|proto)$|^deploy/.*\.ya?ml$", path)]
        self.names = {name for text in code for name in re.findall(r"\w+", text)}

    def problems(self) -> Iterator[str]:
        for path, text in self.files.items():
            if not path.startswith(SKIPPED):
                findings = [*self._citations(text), *(self._page(path, text) if path.endswith(".md") else [])]
                yield from (f"{path}:{line_number(text, offset)}: {problem}" for offset, problem in sorted(findings))

    def _target(self, offset: int, target: str) -> Iterator[Finding]:
        path, _, anchor = target.partition("#")
        path = posixpath.normpath(path)
        if path not in self.paths and not fnmatch.filter(self.paths, path):
            yield offset, f"{path} does not exist"
        elif anchor and path in self.anchors and anchor not in self.anchors[path]:
            yield offset, f"{path} has no anchor #{anchor}"

    def _citations(self, text: str) -> Iterator[Finding]:
        for citation in CITATION.finditer(text):
            yield from self._target(citation.start(), citation[1])
        for citation in RULES.finditer(text):
            for rule in re.findall(r"R\d+", citation[0]):
                if rule not in self.rules:
                    yield citation.start(), f"{RULES_PAGE} has no rule {rule}"
        for citation in re.finditer(r"(?<![\w/-])erasure\.md,? (?:§|R\d)", text):
            yield citation.start(), f"cite {RULES_PAGE} by its path, with an anchor or a rule"

    def _page(self, page: str, text: str) -> Iterator[Finding]:
        directory = posixpath.dirname(page)
        for link in LINK.finditer(markup.prose(text)):
            target = unquote(link[1] or link[2] or link[3])
            if target.startswith("#"):
                yield from self._target(link.start(), page + target)
            elif not re.match(r"[a-z]+:", target):
                yield from self._target(link.start(), posixpath.join(directory, target).lstrip("/"))
        for span in markup.code_spans(text):
            for token in span["code"].split():
                if (cited := PATH.fullmatch(token)) and self._is_repository_path(cited["path"]):
                    for path in _expand(cited["path"]):
                        yield from self._target(span.start(), path + (cited["anchor"] or ""))
            for name in LONG_NAME.findall(span["code"]):
                # The release notes also name what is gone.
                if name not in self.names and page != "CHANGELOG.md":
                    yield span.start(), f"no source file contains {name}"

    def _is_repository_path(self, path: str) -> bool:
        top = path.split("/")[0]
        return path.endswith(".rs") or (top != "." and top in self.paths)


def _expand(path: str) -> list[str]:
    """Expands braces as a shell does."""
    braces = re.search(r"\{([^{}]*)\}", path)
    if not braces:
        return [path]
    return [each for option in braces[1].split(",") for each in _expand(path.replace(braces[0], option, 1))]


if __name__ == "__main__":
    sys.exit(report(Checker(tracked_files(Path(sys.argv[1]) if sys.argv[1:] else ROOT)).problems()))
