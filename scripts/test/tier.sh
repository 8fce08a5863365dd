#!/usr/bin/env bash
# Prints the nextest filter of a tier. The fast tier is whatever the others leave, so every test is in exactly one.
set -euo pipefail
cd "$(dirname "$0")/../.."

# The table of promises is the only list of their tests. A repository test checks that each of them exists.
promises="$(sed -n '/^| Promise |/,/^$/p' docs/contributing/testing.md | grep -oE '\w+(::\w+)+' | paste -sd '|')"
e2e="binary(black_box) & not test(/^($promises)$/)"
sweeps='binary(simulation) & test(/^seeds::|^model::the_nodes_agree|^model::a_cancelled_erasure|^model::both_sides/) & not test(=seeds::a_few_seeds_pass)'
sim="($sweeps) | (package(eunoe-keyring) & test(/^models::/))"

case "${1:-}" in
    fast) echo "not (($e2e) | $sim)" ;;
    e2e) echo "$e2e" ;;
    sim) echo "$sim" ;;
    *) echo "usage: tier.sh fast | e2e | sim" >&2; exit 2 ;;
esac
