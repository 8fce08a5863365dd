#!/usr/bin/env bash
# Prints the modules of tests/tests/scripted that test the files in the arguments, one on each line.
set -euo pipefail
cd "$(dirname "$0")/../.."

capabilities_of() {
    case "$1" in
        *.md | crates/*/tests/*) return ;;
        crates/desk/*) echo desk && return ;;
        crates/* | proto/* | tests/tests/scripted/* | tests/tests/common/* | Cargo.*) ;;
        tests/sim/src/* | tests/harness/src/*) ;;
        *) return ;;
    esac
    # Match below the crate, because its name can hide the capability: the crate `rights` also has erasures.
    case "/${1#crates/*/}" in
        /tests/tests/common/*) all ;;
        */desk* | */inbox* | */search*) echo desk ;;
        */accountability* | */notifier/* | */ledger*) echo accountability ;;
        */erasure* | */cascade/* | */clearance/*) printf '%s\n' erasure rights ;;
        */rights* | */subjects/* | */requests/* | */cases/* | */policy*) echo rights ;;
        */chat/* | */messaging/*) printf '%s\n' chat desk ;;
        # Code of no single capability, such as the policy gate or Raft, can break any of them.
        *) all ;;
    esac
}
all() { sed -n 's/^mod \(.*\);$/\1/p' tests/tests/scripted/main.rs | grep -vxE 'cluster|common'; }

for file; do capabilities_of "$file"; done | sort -u
