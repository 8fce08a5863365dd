#!/usr/bin/env bash
# Runs a rolling upgrade of a cluster under load, from FROM (a tag or commit) to this checkout. FROM is built
# once, which takes as long as a clean build.
set -euo pipefail
cd "$(dirname "$0")/../.."
from="${1:?name the tag or commit to upgrade from}"
before="$(scripts/compat/build-release.sh "$from")"
EUNOE_BEFORE="$before/eunoed" EUNOE_TESTS=all scripts/test.sh --test black_box upgrade::
