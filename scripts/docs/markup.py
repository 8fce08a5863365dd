"""Reads and writes the subset of GitHub's Markdown that the manual uses."""

import re
import textwrap
from collections import Counter
from collections.abc import Iterable, Sequence

BLOCK = re.compile(r"^[ \t]*(`{3,}|~{3,})[^`\n]*\n.*?^[ \t]*\1[ \t]*$", re.MULTILINE | re.DOTALL)
SPAN = re.compile(r"(?<!`)(`+)(?!`)(?P<code>(?:[^\n]|\n(?!\n))+?)(?<!`)\1(?!`)")


def blank(pattern: re.Pattern[str], text: str) -> str:
    """Replaces the matches by spaces, so that offsets and line numbers stay valid."""
    return pattern.sub(lambda match: re.sub(r"[^\n]", " ", match[0]), text)


def code_spans(text: str) -> list[re.Match[str]]:
    return list(SPAN.finditer(blank(BLOCK, text)))


def prose(text: str) -> str:
    return blank(SPAN, blank(BLOCK, text))


def anchors(text: str) -> set[str]:
    """Returns the anchors of a page: explicit ones, and those that GitHub derives from headings."""
    found = set(re.findall(r'<a (?:id|name)="([^"]+)"', prose(text)))
    repeats: Counter[str] = Counter()
    for heading in re.findall(r"^#{1,6} +(.+?)[ #]*$", blank(BLOCK, text), re.MULTILINE):
        title = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading)
        slug = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        found.add(f"{slug}-{repeats[slug]}" if repeats[slug] else slug)
        repeats[slug] += 1
    return found


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    def line(cells: Sequence[str]) -> str:
        return "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |"

    return "\n".join([line(header), "|" + "---|" * len(header), *map(line, rows)])


def wrap(paragraph: str) -> str:
    return textwrap.fill(paragraph, 110, break_long_words=False, break_on_hyphens=False)
