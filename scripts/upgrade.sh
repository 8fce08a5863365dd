#!/usr/bin/env bash
# Upgrades a cluster under load, one node after the other, from the release at FROM (a tag or a commit) to this one. FROM is built
# once, which takes as long as a first build.
set -euo pipefail
cd "$(dirname "$0")/.."
from="${1:?which tag or commit to upgrade from}"
before="$(scripts/compat/build-release.sh "$from")"
program="$before/eunoed"
# A release that does not know this field yet refuses what `eunoe dev` writes.
if ! git grep --quiet certificate_days_max "$from" -- crates; then
    program="$before/without-certificate-days"
    cat >"$program" <<END
#!/bin/sh
sed -i '/^certificate_days_max/d' "\$2"
exec '$before/eunoed' "\$@"
END
    chmod +x "$program"
fi
EUNOE_BEFORE="$program" scripts/test.sh -p eunoe-tests -E 'test(upgrade::)'
