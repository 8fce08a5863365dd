"""Generates the chart's table of regions from the tables with which a node checks a site, and from CLOUDS.

Usage: regions.py [--check]. With --check it changes nothing, and fails if the chart's file is stale.
"""

import json
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PLACEMENT = ROOT / "crates/core/src/placement"
TARGET = ROOT / "helm/eunoe/files/regions.json"

# Machines' region labels by provider and country. Nodes do not know these names, because many, such as `nbg1` or
# `ash`, could be a facility elsewhere. Outscale's `eu-west-2` is missing, because AWS has that name in London.
CLOUDS = {
    "Azure": {
        "be": "belgiumcentral",
        "de": "germanynorth",
        "dk": "denmarkeast",
        "fr": "francesouth",
        "se": "swedensouth",
    },
    "Hetzner": {"de": "fsn1 nbg1", "fi": "hel1", "sg": "sin", "us": "ash hil"},
    "IONOS": {
        "de": "de-fra de-txl",
        "es": "es-vit",
        "fr": "fr-par",
        "gb": "gb-bhx gb-lhr",
        "us": "us-ewr us-las us-mci",
    },
    "Outscale": {"fr": "cloudgouv-eu-west-1"},
    "OVHcloud": {
        "au": "SYD1",
        "ca": "BHS5",
        "de": "DE1",
        "fr": "EU-WEST-PAR GRA5 GRA7 GRA9 GRA11 RBX-A SBG5",
        "gb": "UK1",
        "it": "EU-SOUTH-MIL",
        "pl": "WAW1",
        "sg": "SGP1",
        "us": "US-EAST-VA-1 US-WEST-OR-1",
    },
    "Scaleway": {"fr": "fr-par", "it": "it-mil", "nl": "nl-ams", "pl": "pl-waw"},
    # Also the zones, for clusters whose region label has only OpenStack's default name.
    "STACKIT": {"at": "eu02 eu02-1 eu02-2 eu02-3 eu02-m", "de": "eu01 eu01-1 eu01-2 eu01-3 eu01-m"},
}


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
    known = rows("region.rs", "REGIONS") + rows("region.rs", "MORE") + rows("aws.rs", "REGIONS")
    known += [(name, code) for cloud in CLOUDS.values() for code, names in cloud.items() for name in names.split()]
    for region, country in known:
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
