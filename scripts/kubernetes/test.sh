#!/usr/bin/env bash
# Tests the Helm chart under a load of writes, on a Kubernetes cluster that it starts on this host. It needs root
# and cgroup v1. The steps are in tests/kubernetes.
#   test.sh [STEP...]         set up, run the steps (all by default) and tear down
# For debugging, with a cluster that is kept:
#   test.sh up                set up the cluster and load the image
#   test.sh run [STEP...]     run steps until one fails. A step that installs first deletes all releases
#   test.sh image             load the current programs again. Only pods that start afterwards use them
#   test.sh exec COMMAND...   run kubectl, helm, eunoe or bash in the cluster's network
#   test.sh down              tear down
#   test.sh list              list the steps
# EUNOE_BINARIES and EUNOE_RELEASE name directories with the programs of this checkout and of the last release.
# Without them, the programs are built. State and logs are in EUNOE_K8S_DIR (target/kubernetes).
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/dist/tools.sh
. scripts/tools/conda-tool.sh

work=$(realpath -m "${EUNOE_K8S_DIR:-$CARGO_TARGET_DIR/kubernetes}")
rootfs=$EUNOE_CACHE/debian-13-$(uname -m)
cluster=scripts/kubernetes/cluster.sh
export K8S_DIR=$work/cluster
# One machine per country, so that a node's site determines its machine (SITES in tests/kubernetes/release.py).
# Eight are in the EU, which is one more than a cluster can have voters.
export K8S_NODES="europe-west3/europe-west3-a europe-west4/europe-west4-a europe-west9/europe-west9-a \
europe-west8/europe-west8-a europe-southwest1/europe-southwest1-a europe-west1/europe-west1-b \
hel1/hel1-dc2 pl-waw/pl-waw-1 us-east1/us-east1-b"

die() { echo "test.sh: $*" >&2; exit 2; }

add_tool() { # PROGRAM VERSION PACKAGE
    conda_tool "$@"
    PATH=$prefix/bin:$PATH
}

install_tools() {
    [ "$(id -u)" -eq 0 ] || die "root is required"
    PATH=$PATH:/usr/sbin:/sbin
    need containerd:containerd runc:runc containernetworking-plugins:/usr/lib/cni/ptp nftables:nft iproute2:ip \
        busybox-static:/var/lib/dpkg/info/busybox-static.list debootstrap:debootstrap openssl:openssl \
        binutils:strip git:git python3:python3 python3-venv:/usr/lib/python3.11/ensurepip/__init__.py \
        redis-server:redis-server e2fsprogs:mkfs.ext4
    add_tool kubelet 1.34.3 kubernetes
    add_tool etcd 3.4.16 etcd
    add_tool coredns 1.8.4 coredns
    add_tool helm 4.2.0 kubernetes-helm
    add_tool argocd 3.4.3 argocd-cli
    # Argo CD renders with Helm 3.
    conda_tool helm 3.19.0 kubernetes-helm
    python_tool python3 1.17.1.0 cloudcoil.models.cert-manager
    # The cluster's network has no route to a registry, so the steps must find OpenBao in the cache.
    scripts/tools/openbao.sh version >/dev/null
    step_tools=(EUNOE_HELM_3="$prefix/bin" EUNOE_CERT_MANAGER_MODELS="$venv/bin/python3" EUNOE_CACHE="$EUNOE_CACHE")
}

# The equivalent of the Dockerfile's stage `runtime`.
make_rootfs() {
    [ ! -d "$rootfs" ] || return 0
    echo "creating a Debian root file system"
    # Use a temporary name, so that a failed download does not look like a complete one.
    rm -rf --one-file-system "$rootfs.tmp"
    debootstrap --variant=minbase --include=ca-certificates,libstdc++6 trixie "$rootfs.tmp" >/dev/null
    rm -rf "$rootfs.tmp"/var/{cache/apt/archives/*.deb,lib/apt/lists/*} "$rootfs.tmp"/usr/share/{doc,locale,man,info}
    mv "$rootfs.tmp" "$rootfs"
}

load_image() { # NAMES DIRECTORY LAYER PROGRAM...
    local program
    make_rootfs
    install -d -m 755 "$3"/{,usr,usr/local,usr/local/bin}
    for program in "${@:4}"; do
        strip --strip-debug -o "$3/usr/local/bin/$program" "$2/$program"
        chmod 755 "$3/usr/local/bin/$program"
    done
    "$cluster" image "$1" /usr/local/bin/eunoed 65532:65532 "$rootfs" "$3"
    echo "loaded $1"
}

# The image has the chart's default tag, and two more between which an upgrade can change.
load_current_image() {
    if [ -z "${EUNOE_BINARIES:-}" ]; then
        scripts/build.sh
        cargo build --locked --workspace --bin eunoe-kubernetes --examples
    fi
    load_image "localhost/eunoe:a,localhost/eunoe:b,localhost/eunoe:$(sed -n 's/^appVersion: //p' helm/eunoe/Chart.yaml)" \
        "${EUNOE_BINARIES:-$CARGO_TARGET_DIR/debug}" "$work/current" eunoed eunoe eunoe-kubernetes
}

# Loads the last release's image under its chart's default tag, and unpacks the chart. Building its programs is slow,
# so this does nothing unless a step needs them.
load_last_release() { # STEP...
    local directory=$work/last-release programs=${EUNOE_RELEASE:-} commit version
    [[ $# -eq 0 || " $*" == *" released-"* ]] || return 0
    [ ! -f "$directory/version" ] || return 0
    commit=$(cat compat/RELEASE)
    if [ -z "$programs" ]; then
        programs=$(scripts/compat/build-release.sh "$commit")
        scripts/compat/build-release.sh "$commit" eunoe-kubernetes >/dev/null
    fi
    mkdir -p "$directory"
    git archive "$commit" deploy helm | tar -x -C "$directory"
    version=$(sed -n 's/^appVersion: //p' "$directory/helm/eunoe/Chart.yaml")
    load_image "localhost/eunoe:$version" "$programs" "$directory/layer" eunoed eunoe eunoe-kubernetes
    echo "$version" >"$directory/version"
}

set_up() {
    rm -rf "$work"/{current,last-release,releases,logs,home,result}
    mkdir -p "$work"/{logs,home}
    "$cluster" up
    load_current_image
}

# The environment is reset, because the caller's proxy is unreachable from the cluster's network.
inside() { # COMMAND...
    "$cluster" exec env -i PATH="$work/current/usr/local/bin:$PATH" HOME="$work/home" TERM="${TERM:-dumb}" \
        LANG=C.UTF-8 KUBECONFIG="$K8S_DIR/admin.conf" "${step_tools[@]}" "$@"
}

run_steps() { inside python3 -B -u tests/kubernetes --work "$work" "$@"; }

keep_logs() {
    local node
    [ -d "$K8S_DIR/log" ] || return 0
    cp -r "$K8S_DIR/log" "$work/logs/kubernetes"
    for node in "$K8S_DIR"/node-*/; do
        [ ! -d "$node/log/pods" ] || cp -r "$node/log/pods" "$work/logs/"
    done
    echo "the logs are in $work/logs"
}

tear_down() { "$cluster" down && rm -rf "$work"/{current,last-release,releases,home}; }

# The result is printed here, so that it is the last line even if set-up or teardown fails.
finish() {
    local status=$? passed=0 failed=0
    set +e
    trap '' INT TERM HUP
    [ "$status" -eq 0 ] || keep_logs
    [ ! -f "$work/result" ] || read -r passed _ failed _ <"$work/result"
    tear_down || status=1
    [ "$status" -eq 0 ] || [ "$failed" -gt 0 ] || failed=1
    echo "$passed passed, $failed failed"
    exit "$status"
}

require_no_cluster() { [ ! -e "$K8S_DIR" ] || die "$K8S_DIR exists: use \`run\`, or \`down\` first"; }

case ${1:-} in
    list) python3 -B tests/kubernetes --list ;;
    up) require_no_cluster; install_tools; set_up ;;
    image) install_tools; load_current_image ;;
    exec) install_tools; inside "${@:2}" ;;
    down) tear_down ;;
    run)
        install_tools
        load_last_release "${@:2}"
        trap '[ ! -f "$work/result" ] || cat "$work/result"' EXIT
        rm -f "$work/result"
        run_steps --stop-at-failure "${@:2}"
        ;;
    *)
        require_no_cluster
        rm -f "$work/result"
        trap finish EXIT
        trap 'exit 130' INT TERM HUP
        install_tools
        # Rejects an unknown step before the slow set-up.
        python3 -B tests/kubernetes --list "$@" >/dev/null
        set_up
        load_last_release "$@"
        run_steps "$@"
        ;;
esac
