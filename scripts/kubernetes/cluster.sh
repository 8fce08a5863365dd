#!/usr/bin/env bash
# Runs a real Kubernetes cluster on one host, without a registry, a virtual machine or systemd. It needs root and
# cgroup v1. Everything runs in its own network, mount, PID, UTS and IPC namespaces, with no route to the outside.
# That prevents accidental changes to the host. It is not a sandbox for untrusted images.
#
#   cluster.sh up                               start the control plane, DNS and the nodes
#   cluster.sh image NAMES PROGRAM USER DIR...  load an image into every node: NAMES is comma-separated, and each
#                                               directory is a layer
#   cluster.sh exec [--node NAME] COMMAND...    run a command in the cluster's network, with KUBECONFIG and its DNS
#   cluster.sh down                             stop everything, and remove the cgroups and K8S_DIR
#
#   K8S_DIR     the directory for all state and logs; `up` creates it
#   K8S_NODES   REGION/ZONE of each node; they are named node-1, node-2 and so on
#   K8S_CNI     the directory of the CNI plugins
#
# Network policies are accepted but not enforced. There is no CSI driver, so no volume is resized or moved. Images
# cannot be pulled, so a pod must use the exact name of a loaded image and a pull policy other than Always.
set -euo pipefail

die() { echo "cluster.sh: $*" >&2; exit 1; }

[ -n "${K8S_DIR:-}" ] || die "set K8S_DIR to a directory for the cluster"
K8S_DIR=$(realpath -m "$K8S_DIR")
export K8S_DIR
export K8S_NODES=${K8S_NODES:-europe-west3/europe-west3-a europe-west4/europe-west4-a europe-west9/europe-west9-a}
export K8S_CNI=${K8S_CNI:-/usr/lib/cni}
export KUBECONFIG=$K8S_DIR/admin.conf KUBECACHEDIR=$K8S_DIR/cache
self=$(realpath "${BASH_SOURCE[0]}")
dir=$K8S_DIR
read -ra places <<< "$K8S_NODES"

# These addresses exist only in the cluster's own network namespaces.
net=10.99.0 pods=10.244 services=10.96.0
control=$net.1
pause=localhost/pause:1
volumes_per_node=20
controllers=(cpu cpuacct cpuset memory devices freezer blkio pids systemd)

await() { # SECONDS WHAT COMMAND...
    local end=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" > /dev/null 2>&1; do
        [ "$SECONDS" -lt "$end" ] || die "timed out waiting for $what: see $dir/log"
        sleep 1
    done
}

started() { awk '{print $22}' "/proc/$1/stat" 2> /dev/null; }

# The first process of the cluster's PID namespace. Its start time distinguishes it from a later one with its id.
init_pid() {
    local pid since
    [ -f "$dir/init" ] && read -r pid since < "$dir/init" && [ "$(started "$pid")" = "$since" ] && echo "$pid"
}

enter() { # COMMAND...
    local pid
    pid=$(init_pid) || die "no cluster runs in $dir"
    nsenter --target "$pid" --mount --net --pid --uts --ipc --wdns="$PWD" "$@"
}

run() { # [--node NAME] COMMAND...
    if [ "${1:-}" = --node ]; then
        enter nsenter --target "$(cat "$dir/$2/pid")" --mount --net --uts --cgroup --wdns="$PWD" "${@:3}"
    else
        enter "$@"
    fi
}

certify() { # FILE SUBJECT [NAMES]
    openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj "$2" \
        -keyout "$dir/pki/$1.key" 2> /dev/null |
        openssl x509 -req -CA "$dir/pki/ca.crt" -CAkey "$dir/pki/ca.key" -days 30 -out "$dir/pki/$1.crt" \
            -extfile <(printf '%s\n' extendedKeyUsage=serverAuth,clientAuth ${3:+"subjectAltName=$3"}) 2> /dev/null
}

identity() { # FILE SUBJECT [NAMES]: a certificate and a kubeconfig
    certify "$@"
    cat > "$dir/$1.conf" <<END
apiVersion: v1
kind: Config
clusters: [{name: local, cluster: {server: "https://$control:6443", certificate-authority: "$dir/pki/ca.crt"}}]
users: [{name: $1, user: {client-certificate: "$dir/pki/$1.crt", client-key: "$dir/pki/$1.key"}}]
contexts: [{name: local, context: {cluster: local, user: $1}}]
current-context: local
END
}

# Nested in the caller's cgroups, so that the caller's limits apply to the cluster too.
make_cgroups() {
    local controller own
    for controller in "${controllers[@]}"; do
        own=$(awk -F: -v c="$controller" '$2 == c || $2 == "name=" c {print $3}' /proc/self/cgroup)
        own=/sys/fs/cgroup/$controller${own%/}/k8s-$$
        make_cgroup "$own"
        echo "$own" >> "$dir/cgroups"
    done
}

make_cgroup() { # DIRECTORY
    mkdir "$1"
    if [ -f "$1/cpuset.cpus" ]; then
        cat "$1/../cpuset.cpus" > "$1/cpuset.cpus"
        cat "$1/../cpuset.mems" > "$1/cpuset.mems"
    fi
}

join_cgroups() { # NAME
    local root
    while read -r root; do
        make_cgroup "$root/$1"
        echo 0 > "$root/$1/cgroup.procs"
    done < "$dir/cgroups"
}

check_host() {
    local program controller
    [ "$(id -u)" = 0 ] || die "root is required"
    for program in etcd kube-{apiserver,controller-manager,scheduler,proxy} kubelet kubectl coredns \
        containerd ctr runc nft ip busybox openssl unshare nsenter mkfs.ext4; do
        command -v "$program" > /dev/null || die "$program is not on PATH"
    done
    [ -x "$K8S_CNI/ptp" ] || die "no CNI plugins in $K8S_CNI"
    for controller in "${controllers[@]}"; do
        grep -qE "^[0-9]+:(name=)?$controller:" /proc/self/cgroup ||
            die "cgroup v1 is required, with a separate hierarchy for $controller"
    done
    case $dir/ in
        /run/* | /var/lib/* | /var/log/*) die "nodes mount over /run, /var/lib and /var/log: choose another K8S_DIR" ;;
    esac
    [ ! -e "$dir" ] || die "$dir exists: run \`down\` first, or choose another K8S_DIR"
}

make_credentials() {
    local i
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 30 -subj /CN=kubernetes \
        -keyout "$dir/pki/ca.key" -out "$dir/pki/ca.crt" 2> /dev/null
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$dir/pki/accounts.key"
    # The API server rejects a PKCS#8 EC private key as --service-account-key-file, so it gets the public key.
    openssl pkey -in "$dir/pki/accounts.key" -pubout -out "$dir/pki/accounts.pub"
    certify apiserver /O=system:masters/CN=kube-apiserver \
        "IP:$control,IP:$services.1,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local"
    identity admin /O=system:masters/CN=admin
    identity controllers /CN=system:kube-controller-manager
    identity scheduler /CN=system:kube-scheduler
    identity proxy /CN=system:kube-proxy
    for i in $(seq "${#places[@]}"); do
        identity "node-$i" "/O=system:nodes/CN=system:node:node-$i" "IP:$net.$((10 + i)),DNS:node-$i"
    done
}

up() {
    local program i
    check_host
    mkdir -p "$dir"/{pki,log}
    chmod 700 "$dir/pki"
    touch "$dir/cgroups"
    make_cgroups
    make_credentials

    # An empty environment keeps the caller's proxy settings and tokens out of the cluster.
    setsid env -i PATH="$PATH" HOME="$dir" K8S_DIR="$dir" K8S_NODES="$K8S_NODES" K8S_CNI="$K8S_CNI" \
        unshare --net --mount --uts --ipc --pid --fork --kill-child "$self" _control \
        < /dev/null > "$dir/log/init.log" 2>&1 &
    await 10 "the namespaces" test -f "$dir/entered"
    await 120 "the API server" run kubectl get --raw /readyz

    for i in $(seq "${#places[@]}"); do
        await 60 "containerd of node-$i" run --node "node-$i" test -S /run/containerd/containerd.sock
    done
    mkdir -p "$dir/pause/bin"
    cp "$(command -v busybox)" "$dir/pause/bin/busybox"
    for program in $(busybox --list | grep -vx busybox); do ln -s busybox "$dir/pause/bin/$program"; done
    printf '#!/bin/sh\nexec sleep 2147483647\n' > "$dir/pause/pause"
    chmod +x "$dir/pause/pause"
    image "$pause" /pause 65535:65535 "$dir/pause"

    for i in $(seq "${#places[@]}"); do await 120 "node-$i" run kubectl get node "node-$i"; done
    run kubectl wait --for=condition=Ready node --all --timeout=120s > /dev/null
    await 60 "the controllers" run kubectl get serviceaccount default
    volumes | run kubectl apply -f - > /dev/null
    await 60 DNS run getent hosts kubernetes.default.svc.cluster.local
    echo "Kubernetes with ${#places[@]} nodes started in $SECONDS s"
}

# Directories as local volumes. Their capacity is not enforced, and no new claim gets a released volume.
volumes() {
    local i n
    cat <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
reclaimPolicy: Retain
volumeBindingMode: WaitForFirstConsumer
END
    for i in $(seq "${#places[@]}"); do
        seq -f "$dir/volumes/$i-%g" "$volumes_per_node" | xargs -d '\n' "$self" exec mkdir
        for n in $(seq "$volumes_per_node"); do
            cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: node-$i-$n}
spec:
  storageClassName: local
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce]
  local: {path: "$dir/volumes/$i-$n"}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-$i]}]}]
END
        done
    done
}

image() { # NAMES PROGRAM USER DIRECTORY...
    local work layer digest digests="" files="" names architecture node
    [ $# -ge 4 ] || die "usage: image NAMES PROGRAM USER DIRECTORY..."
    work=$(mktemp -d "$dir/image.XXXXXX")
    mkdir "$work/content"
    for layer in "${@:4}"; do
        tar -C "$layer" --numeric-owner --sort=name -cf "$work/layer.tar" .
        digest=$(sha256sum "$work/layer.tar" | cut -d' ' -f1)
        mv "$work/layer.tar" "$work/content/$digest.tar"
        digests+="${digests:+, }\"sha256:$digest\""
        files+="${files:+, }\"$digest.tar\""
    done
    names=${1//,/'", "'}
    architecture=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
    cat > "$work/content/config.json" <<END
{"architecture": "$architecture", "os": "linux", "rootfs": {"type": "layers", "diff_ids": [$digests]},
 "config": {"Entrypoint": ["$2"], "User": "$3", "Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]}}
END
    cat > "$work/content/manifest.json" <<END
[{"Config": "config.json", "RepoTags": ["$names"], "Layers": [$files]}]
END
    (cd "$work/content" && tar -cf ../image.tar -- *)
    for node in "$dir"/node-*/; do
        run --node "$(basename "$node")" ctr --namespace k8s.io images import "$work/image.tar" > /dev/null
    done
    rm -r "$work"
}

down() {
    local pid root
    [ -e "$dir" ] || return 0
    [ -f "$dir/cgroups" ] || die "$dir was not created by \`up\`"
    # Killing the first process of a PID namespace kills all others, which frees the mounts, links and packet filters.
    if pid=$(init_pid); then
        kill -KILL "$pid"
        await 60 "process $pid to exit" test ! -e "/proc/$pid/ns/pid" -a ! -e "/proc/$pid/task/$pid/ns/pid"
    fi
    while read -r root; do
        [ ! -d "$root" ] || await 60 "$root to be empty" find "$root" -depth -type d -delete
    done < "$dir/cgroups"
    rm -rf --one-file-system "$dir"
}

. "$(dirname "$self")/components.sh"

case ${1:-} in
    up) up ;;
    down) down ;;
    exec) run "${@:2}" ;;
    image) image "${@:2}" ;;
    _control) control_plane ;;
    _node) node "$2" ;;
    *) die "expected up, image, exec or down: see the top of this file" ;;
esac
