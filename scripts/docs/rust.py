"""Scans Rust source that rustfmt has formatted. It recognises comments, literals and brackets, not the grammar."""

import re
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from repository import Files

TOKEN = re.compile(
    r"""(?P<comment>//[^\n]*|/\*.*?\*/)
      | (?P<string>\bb?r(?P<hashes>\#*)".*?"(?P=hashes)|"(?:[^"\\]|\\.)*")
      | '(?:[^'\\]|\\.[^']*)'
      | [()\[\]{},;]""",
    re.DOTALL | re.VERBOSE,
)
TEST_FILE = re.compile(r"/tests/|(/tests|_tests?|/fuzzing)\.rs$")
TEST_MODULE = re.compile(r"^#\[cfg\(test\)\]\n(?:#\[.*\n)*mod \w+ \{\n(?s:.*?)^\}", re.MULTILINE)


class Group(NamedTuple):
    """A pair of brackets: their offsets, and the comma-separated items between them."""

    start: int
    end: int
    items: list[str]


class Function(NamedTuple):
    name: str
    parameters: list[str]
    body: Group


def sources(files: Files, *prefixes: str) -> dict[str, str]:
    """Returns the Rust files below the prefixes, without tests and fuzz targets."""
    return {
        path: TEST_MODULE.sub("", text)
        for path, text in sorted(files.items())
        if path.startswith(prefixes) and path.endswith(".rs") and not TEST_FILE.search(path)
    }


def without_comments(text: str) -> str:
    return TOKEN.sub(lambda token: "\n" * token[0].count("\n") if token["comment"] else token[0], text)


def groups(code: str) -> dict[int, Group]:
    """Returns every pair of brackets by the offset of the opening one, inner pairs first."""
    found = {}
    stack: list[list[int]] = []
    for token in TOKEN.finditer(code):
        if token[0] in "([{":
            stack.append([token.start()])
        elif token[0] == "," and stack:
            stack[-1].append(token.start())
        elif token[0] in ")]}" and stack:
            cuts = [*stack.pop(), token.start()]
            items = [code[left + 1 : right].strip() for left, right in pairwise(cuts)]
            found[cuts[0]] = Group(cuts[0], cuts[-1], [item for item in items if item])
    return found


def functions(code: str) -> Iterator[Function]:
    pairs = groups(code)
    for match in re.finditer(r"\bfn (\w+)[^(\n]*\(", code):
        parameters = pairs.get(match.end() - 1)
        if parameters and (body := pairs.get(code.find("{", parameters.end))):
            yield Function(match[1], [item.split(":")[0] for item in parameters.items], body)


def expression(code: str, start: int) -> str:
    """Returns the code from an offset to the next comma, semicolon or closing bracket at the same depth."""
    depth = 0
    for token in TOKEN.finditer(code, start):
        if depth == 0 and token[0] in ",;)]}":
            return code[start : token.start()].strip()
        depth += (token[0] in "([{") - (token[0] in ")]}")
    return code[start:].strip()


def binding(code: str, name: str, before: int) -> str | None:
    """Returns the value of a constant, or of the last variable with this name before an offset."""
    name = re.escape(name)
    found = [*re.finditer(rf"\bconst {name}: [^=]+=", code), *re.finditer(rf"\blet {name} =", code[:before])]
    return expression(code, found[-1].end()) if found else None


def first_string(code: str) -> str | None:
    """Returns the value of the first string literal."""
    for token in TOKEN.finditer(code):
        if token["string"]:
            return re.sub(r"\\(.)", r"\1", re.sub(r"\\\n\s*", "", token[0][1:-1]))
    return None
