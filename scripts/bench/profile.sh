#!/usr/bin/env bash
# Profiles the nodes' CPU time during `end_to_end calls`, or during the parts named in the arguments. Prints
# each category's share of the samples, then the hottest functions. Needs perf (Debian: linux-perf) and
# permission to use it. The samples stay in $CARGO_TARGET_DIR/perf.data for `perf report`.
set -euo pipefail
cd "$(dirname "$0")/../.."
export EUNOE_ROCKSDB=source
. scripts/env.sh
command -v perf >/dev/null || { echo "perf is missing (Debian: linux-perf)" >&2; exit 1; }

cluster="$(mktemp -d)"
bench=
finish() {
    # The nodes keep running if the benchmark is interrupted.
    [ -z "$bench" ] || kill "$bench" 2>/dev/null || true
    "${EUNOE_BENCH_BIN:-$CARGO_TARGET_DIR/release}/eunoe" dev stop --dir "$cluster" >/dev/null 2>&1 || true
    rm -rf "$cluster"
}
trap finish EXIT
EUNOE_BENCH_DIR="$cluster" scripts/bench/run.sh end_to_end "${@:-calls}" &
bench=$!
until pids="$(jq -er '.pids | join(",")' "$cluster/ready.json" 2>/dev/null)"; do
    kill -0 "$bench" 2>/dev/null || { wait "$bench"; exit 1; }
    sleep 0.2
done
samples="$CARGO_TARGET_DIR/perf.data"
# perf exits when the nodes exit.
perf record --quiet -g -F 499 -p "$pids" -o "$samples"
wait "$bench"

# A sample is an empty line and its frames, innermost first. Kernel stacks are complete, so the first frame
# that matches a category decides. The binaries have no frame pointers, so only their innermost frame is
# reliable. It is classified by the first crate that it names.
by_kind='
function first(name, kinds,    kind, found, at, length_found) {
    for (kind in kinds)
        if (match(name, kinds[kind]) && (!at || RSTART < at || (RSTART == at && RLENGTH > length_found))) {
            found = kind; at = RSTART; length_found = RLENGTH
        }
    return found
}
function count() {
    if (frames) { all++; counts[kind ? kind : "Rest of the kernel"]++ }
    frames = 0; kind = ""
}
BEGIN {
    kernel["fsync and files"] = "fsync|fdatasync|^_*(ext4|xfs|jbd2|blk|bio|submit_bio|virtblk|virtqueue|nvme|scsi)"
    kernel["Kernel networking"] = "^_*(tcp|ip|inet|sk|sock|skb|net|netif|napi|dev|loopback|lock_sock|release_sock)_"
    kernel["Scheduler"] = "sched|futex|wake|epoll|switch|^_*(ep|ttwu|pick|enqueue|dequeue|hrtimer)_"
    program["TLS"] = "rustls|aws_lc|aes|gcm"
    program["HTTP/2 and gRPC"] = "h2::|http::|http_body|hyper|tonic|prost|tower"
    program["openraft"] = "openraft"
    program["RocksDB"] = "rocksdb"
    program["Message encryption"] = "eunoe_crypto|chacha|poly1305|blake3"
    program["Tokio"] = "tokio|mio::"
    program["Other Eunoe code"] = "eunoe_"
    program["Allocation and copying"] = "malloc|calloc|realloc|free|mem(cpy|move|set|cmp)"
}
NF == 0 { count(); next }
{ frames++ }
kind { next }
{
    is_kernel = $1 ~ /^ffff/
    sub(/^[ \t]*[0-9a-f]+ /, ""); sub(/ \([^ ]*\)$/, "")
    if (is_kernel) kind = first($0, kernel)
    else if (frames > 1) kind = "Rest of the kernel"
    else { kind = first($0, program); if (!kind) kind = "Unclassified" }
}
END { count(); for (kind in counts) printf "| %s | %.1f |\n", kind, 100 * counts[kind] / all }'
printf '\n| Work | %% of samples |\n|---|---|\n'
perf script -i "$samples" --no-inline -F ip,sym,dso 2>/dev/null | awk "$by_kind" | sort -t '|' -k 3 -rn
printf '\n'
perf report -i "$samples" --stdio --no-children --no-inline -g none -F overhead,symbol 2>/dev/null |
    awk '!/^#/ && NF && ++shown <= 40'
