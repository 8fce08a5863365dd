#!/bin/sh
# The rustc wrapper for fuzzing (RUSTC_WORKSPACE_WRAPPER). Adds libFuzzer's coverage instrumentation to the
# workspace's crates through LLVM options, because stable Rust has no flag for it. Third-party crates and
# build scripts are not instrumented.
case " $* " in
    *" --crate-name build_script_build "* | *" --crate-type proc-macro "*) exec "$@" ;;
esac
exec "$@" -Cpasses=sancov-module -Cdebug-assertions -Coverflow-checks \
    -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
    -Cllvm-args=-sanitizer-coverage-pc-table \
    -Cllvm-args=-sanitizer-coverage-trace-compares
