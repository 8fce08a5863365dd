"""Lists the files that the documentation checks read, and reports their findings."""

import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# The text of each file, by its path from the repository's root. The text of a binary file is empty.
Files = Mapping[str, str]


def tracked_files(root: Path) -> Files:
    """Reads the working copy of every file that git tracks, or would track after `git add`."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    listing = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, text=True, check=True)
    return {name: _text(root / name) for name in sorted(listing.stdout.split("\0")) if (root / name).is_file()}


def _text(path: Path) -> str:
    data = path.read_bytes()
    return "" if b"\0" in data else data.decode(errors="replace")


def line_number(text: str, offset: int) -> int:
    return text.count("\n", 0, offset) + 1


def report(problems: Iterable[str]) -> int:
    """Prints the problems and returns the exit status."""
    lines = list(dict.fromkeys(problems))
    for line in lines:
        print(line, file=sys.stderr)
    return 1 if lines else 0
