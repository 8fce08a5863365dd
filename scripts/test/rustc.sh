#!/bin/sh
# Compiles test programs without optimisation, which takes longer than it saves. The libraries that they link
# keep the profile's level. Cargo has no such setting: a profile applies to all targets of a package.
# The exhaustive models, and the import's tests of oversized records, compute for longer than they compile.
case "${CARGO_PKG_NAME:-}" in eunoe-keyring | eunoe-import) exec "$@" ;; esac
for argument; do
    [ "$argument" != --test ] || exec "$@" -C opt-level=0
done
exec "$@"
