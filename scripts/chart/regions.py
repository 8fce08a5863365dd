"""Generates the chart's table of regions from the tables with which a node checks a site.

Usage: regions.py [--check]. With --check it changes nothing, and fails if the chart's file is stale.
"""

import json
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PLACEMENT = ROOT / "crates/core/src/placement"
TARGET = ROOT / "helm/eunoe/files/regions.json"


def rows(file: str, table: str) -> list[tuple[str, str]]:
    """Reads a constant slice of pairs. The second element of each is Rust source, without quotes."""
    source = re.sub(r"//.*", "", (PLACEMENT / file).read_text())
    body = re.search(rf"const {table}: [^=]*=\s*&\[(.*?)\];", source, re.DOTALL)
    if not body:
        sys.exit(f"{file} has no table {table}")
    found = re.findall(r'\(\s*"([^"]+)",\s*"?(.+?)"?,?\s*\)\s*(?:,\s*(?=\(\s*")|,?\s*\Z)', body[1], re.DOTALL)
    if not found or len(found) != len(re.findall(r'\(\s*"', body[1])):
        sys.exit(f"cannot read every row of {table} in {file}")
    return found


def union() -> list[str]:
    """Lists the countries and territories in which Union law applies with no end date."""
    spans = dict(re.findall(r"const (\w+): Span = (.*?);", (PLACEMENT / "country.rs").read_text(), re.DOTALL))
    return sorted(
        code.lower()
        for code, span in rows("country.rs", "SPANS")
        if re.search(r"since\(Area::Union|Area::Union,.*until: None", spans.get(span, span), re.DOTALL)
    )


def generate() -> str:
    regions: dict[str, str] = {}
    for region, country in rows("region.rs", "REGIONS") + rows("region.rs", "MORE") + rows("aws.rs", "REGIONS"):
        if regions.setdefault(region, country) != country:
            sys.exit(f"the tables disagree on the country of {region}")
    table = {
        "generatedBy": "scripts/chart/regions.py",
        "aliases": {alias.lower(): code.lower() for alias, code in rows("country.rs", "ALIASES")},
        "union": union(),
        "regions": dict(sorted(regions.items())),
    }
    return json.dumps(table, indent=2) + "\n"


def main() -> None:
    if not sys.argv[1:]:
        TARGET.write_text(generate())
    elif sys.argv[1:] != ["--check"]:
        sys.exit(__doc__)
    elif TARGET.read_text() != generate():
        sys.exit(f"{TARGET.relative_to(ROOT)} is stale: run python3 scripts/chart/regions.py")


if __name__ == "__main__":
    main()
