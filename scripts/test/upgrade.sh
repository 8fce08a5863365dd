#!/usr/bin/env bash
# Runs a rolling upgrade of a cluster under load, from FROM (a tag or commit) to this checkout. FROM is built
# once, which takes as long as a clean build.
set -euo pipefail
cd "$(dirname "$0")/../.."
from="${1:?name the tag or commit to upgrade from}"
before="$(scripts/compat/build-release.sh "$from")"
program="$before/eunoed"
# A release without this field rejects the configuration that `eunoe dev` writes.
if ! git grep --quiet certificate_days_max "$from" -- crates; then
    program="$before/without-certificate-days"
    cat >"$program" <<END
#!/bin/sh
sed -i '/^certificate_days_max/d' "\$2"
exec '$before/eunoed' "\$@"
END
    chmod +x "$program"
fi
EUNOE_BEFORE="$program" EUNOE_TESTS=all scripts/test.sh --test black_box upgrade::
