#!/usr/bin/env bash
# Builds and runs the tests that the arguments select, after setting up what those tests need. The arguments are
# those of `cargo nextest list`, and --no-capture.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
export RUSTC_WRAPPER="${RUSTC_WRAPPER-$PWD/scripts/test/rustc.sh}"
host="$(rustc --print host-tuple | tr 'a-z-' 'A-Z_')"
export "CARGO_TARGET_${host}_RUNNER=$PWD/scripts/test/session.sh"

# Cargo enables only the features that the selected packages need, and would compile their dependencies again.
packages=(--workspace)
selection=()
for argument; do
    case "$argument" in
        -p* | --package | --package=*) packages=(--package eunoe-features) ;;
        --no-capture | --nocapture) continue ;;
    esac
    selection+=("$argument")
done

selected="$(scripts/tools/nextest.sh list --locked --color never --message-format oneline \
    "${packages[@]}" "${selection[@]}")"
selects() { grep -qE "^eunoe-($1)" <<<"$selected"; }
if selects 'vault::it (standby|transit)::|tests::black_box (operations::(outages|vaults)|restore::vault_copies)::'; then
    scripts/tools/openbao.sh version >/dev/null
fi
if selects 'backup::it s3::'; then scripts/tools/moto.sh --help >/dev/null; fi
if selects 'backup::it minio::|tests::black_box restore::scheduled::minio'; then scripts/tools/minio.sh --version >/dev/null; fi
# That test starts jq thousands of times. `make test-all` runs it with the system's, like the other tests of the guide.
if [ "${EUNOE_TESTS:-}" != all ] && selects 'evidence::it foreign::shell::p3_by_hand_a_forged'; then
    EUNOE_FAST_JQ="$(scripts/tools/jq.sh)"
    export EUNOE_FAST_JQ
fi
if selects 'tests::black_box'; then scripts/build.sh --bin eunoed-instrumented; fi

# Most nodes of a test live for seconds, and would spend much of that clearing huge pages.
# `make test-all` and the soak test keep the default.
[ "${EUNOE_TESTS:-}" = all ] || export MIMALLOC_ALLOW_THP=0
# Most tests wait more than they compute. The groups in .config/nextest.toml limit the others.
export NEXTEST_TEST_THREADS="${NEXTEST_TEST_THREADS:-$((3 * $(nproc) + 2))}"
scripts/tools/nextest.sh run --locked --no-fail-fast "${packages[@]}" "$@"
