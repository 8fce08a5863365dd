# Sourced by cluster.sh. Starts the control plane and the nodes inside the cluster's namespaces.

start() { # LOG COMMAND...
    "${@:2}" > "$dir/log/$1.log" 2>&1 &
}

# Makes all kernel settings read-only, except those of this network namespace.
protect_kernel() {
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
}

isolate_control_plane() {
    local pid
    [ $$ = 1 ] || die "only \`up\` may call _control"
    read -r pid _ < /proc/self/stat # /proc is still the host's, so this is the process id on the host
    echo "$pid $(started "$pid")" > "$dir/init"
    join_cgroups control
    mount -t proc proc /proc
    protect_kernel
    mount -t tmpfs tmpfs /run
    hostname control
    printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' "$control" > "$dir/resolv.conf"
    printf '127.0.0.1 localhost\n%s control\n' "$control" > "$dir/hosts"
    mount --bind "$dir/resolv.conf" /etc/resolv.conf
    mount --bind "$dir/hosts" /etc/hosts

    # Nodes get no replicas on a disk that is 80 % full, so the volumes have a file system of their own.
    truncate --size 64G "$dir/volumes.img"
    mkfs.ext4 -q -m 0 "$dir/volumes.img"
    mkdir "$dir/volumes"
    mount -o loop,noinit_itable "$dir/volumes.img" "$dir/volumes"

    ip link set lo up
    ip link add switch type bridge
    ip address add "$control/24" dev switch
    ip link set switch up
    touch "$dir/entered"
}

start_control_plane() {
    start etcd etcd --data-dir "$dir/etcd" \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
    start apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 \
        --bind-address "$control" --advertise-address "$control" --client-ca-file "$dir/pki/ca.crt" \
        --tls-cert-file "$dir/pki/apiserver.crt" --tls-private-key-file "$dir/pki/apiserver.key" \
        --kubelet-client-certificate "$dir/pki/apiserver.crt" --kubelet-client-key "$dir/pki/apiserver.key" \
        --kubelet-certificate-authority "$dir/pki/ca.crt" --kubelet-preferred-address-types InternalIP \
        --service-account-issuer https://kubernetes.default.svc.cluster.local \
        --service-account-key-file "$dir/pki/accounts.pub" \
        --service-account-signing-key-file "$dir/pki/accounts.key" \
        --service-cluster-ip-range "$services.0/24" --authorization-mode Node,RBAC \
        --enable-admission-plugins NodeRestriction --allow-privileged=false
    await 120 "the API server" kubectl get --raw /readyz
    start controllers kube-controller-manager --kubeconfig "$dir/controllers.conf" --leader-elect=false \
        --secure-port 0 --use-service-account-credentials --service-account-private-key-file "$dir/pki/accounts.key" \
        --root-ca-file "$dir/pki/ca.crt" --flex-volume-plugin-dir "$dir/flex"
    start scheduler kube-scheduler --kubeconfig "$dir/scheduler.conf" --leader-elect=false --secure-port 0

    # The TTL and the cache are kubeadm's 30 seconds, so that stale answers show up in tests. There is no upstream
    # server: names outside the cluster do not exist.
    cat > "$dir/Corefile" <<END
cluster.local in-addr.arpa {
    bind $control
    errors
    kubernetes cluster.local in-addr.arpa {
        kubeconfig $dir/admin.conf local
        pods insecure
        ttl 30
    }
    cache 30
}
. {
    bind $control
    template ANY ANY {
        rcode NXDOMAIN
    }
}
END
    start coredns coredns -conf "$dir/Corefile"
}

control_plane() {
    local i
    isolate_control_plane
    start_control_plane
    for i in $(seq "${#places[@]}"); do
        mkdir -p "$dir/node-$i"
        (
            join_cgroups "node-$i"
            exec unshare --net --mount --uts --cgroup "$self" _node "$i"
        ) > "$dir/log/node-$i.log" 2>&1 &
        await 10 "the namespaces of node-$i" test -s "$dir/node-$i/pid"
        ip link add "node-$i" type veth peer name eth0 netns "$(cat "$dir/node-$i/pid")"
        ip link set "node-$i" master switch up
        ip route add "$pods.$i.0/24" via "$net.$((10 + i))"
    done
    ip route add "$services.0/24" via "$net.11"
    while :; do sleep 3600; done # As the first process, bash reaps orphans while it waits.
}

# This function and the next use the variables of `node`.
isolate_node() {
    local other controller setting
    [ "$(hostname)" = control ] && [ "$PPID" = 1 ] || die "only \`up\` may call _node"
    echo $$ > "$home/pid"
    hostname "$name"
    await 10 "its link" ip link show eth0
    ip link set lo up
    ip address add "$address/24" dev eth0
    ip link set eth0 up
    ip route add "$services.0/24" dev eth0
    for other in $(seq "${#places[@]}"); do
        [ "$other" = "$i" ] || ip route add "$pods.$other.0/24" via "$net.$((10 + other))"
    done
    echo 1 > /proc/sys/net/ipv4/ip_forward

    # The kubelet and containerd assume that they own these paths. The cgroup roots are the node's own cgroups.
    mkdir -p "$home"/{lib,log,cni,sysctl}
    mount --bind "$home/lib" /var/lib
    mount --bind "$home/log" /var/log
    mount -t tmpfs tmpfs /run
    mount --bind /dev/null /dev/kmsg
    umount --recursive /sys
    mount -t sysfs -o ro sysfs /sys
    mount -t tmpfs tmpfs /sys/fs/cgroup
    for controller in "${controllers[@]}"; do
        mkdir "/sys/fs/cgroup/$controller"
        mount -t cgroup -o "${controller/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$controller"
    done
    # The kubelet requires these values. It reads them from ordinary files, so the host's settings do not change.
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        echo "${setting#*=}" > "$home/sysctl/$(basename "${setting%=*}")"
        mount --bind -o ro "$home/sysctl/$(basename "${setting%=*}")" "/proc/sys/${setting%=*}"
    done
    # Shared only with the node's containers: `unshare` has stopped propagation to other mount namespaces.
    mount --make-rshared /
}

# Without CAP_SYS_RESOURCE, no process may lower oom_score_adj or raise a limit. The settings avoid both.
configure_node() {
    cat > "$home/cni/10-pods.conflist" <<END
{"cniVersion": "1.0.0", "name": "pods",
 "plugins": [{"type": "ptp",
              "ipam": {"type": "host-local", "subnet": "$pods.$i.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
    cat > "$home/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs",
    "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$pause"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "$K8S_CNI"
conf_dir = "$home/cni"
END
    cat > "$home/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {x509: {clientCAFile: "$dir/pki/ca.crt"}}
tlsCertFile: "$dir/pki/$name.crt"
tlsPrivateKeyFile: "$dir/pki/$name.key"
clusterDNS: [$control]
clusterDomain: cluster.local
resolvConf: ""
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
makeIPTablesUtilChains: false
volumePluginDir: "$home/flex"
# A garbage-collected image could not be pulled again.
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi, nodefs.available: 200Mi, imagefs.available: 200Mi}
END
    cat > "$home/proxy.yaml" <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: "$dir/proxy.conf"}
mode: nftables
clusterCIDR: $pods.0.0/16
oomScoreAdj: 0
# The size of the connection tracking table is a setting of the host, so leave it unchanged.
conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
END
}

node() { # NUMBER
    local i=$1 name=node-$1 home=$dir/node-$1 address=$net.$((10 + $1)) place=${places[$1 - 1]}
    isolate_node
    configure_node
    start "$name-containerd" containerd --config "$home/containerd.toml"
    await 60 containerd test -S /run/containerd/containerd.sock
    start "$name-kubelet" kubelet --config "$home/kubelet.yaml" --kubeconfig "$dir/$name.conf" \
        --node-ip "$address" \
        --node-labels "topology.kubernetes.io/region=${place%/*},topology.kubernetes.io/zone=${place#*/}"
    start "$name-proxy" kube-proxy --config "$home/proxy.yaml"
    wait
}
