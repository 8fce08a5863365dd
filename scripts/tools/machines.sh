# Sourced by the rehearsals, with their arguments. Restarts the script in private namespaces, and emulates the machines
# 10.0.0.1 to 10.0.0.4. Each has its own file system, users and service, and all mount /mnt/backup. Sets $repository and
# $work, and puts `ssh` and `scp` on the PATH. Needs root, and a root file system that overlayfs accepts as a lower layer.
repository="$(realpath "$(dirname "$0")/..")"
if [ "${2:-}" != inside ]; then
    work="$(mktemp -d "${TMPDIR:-/var/tmp}/eunoe-install.XXXXXX")"
    trap 'rm -rf "$work"' EXIT
    # Private namespaces ensure that all mounts, addresses and processes end with the script.
    unshare --mount --net --pid --fork --mount-proc "$0" "$(realpath "$1")" inside "$work"
    exit
fi
programs="$1" work="$3"
export MACHINES="$work/machines" PATH="$work/bin:$PATH"
mkdir -p "$work/bin" "$work/desk" "$work/backup"

cat >"$work/bin/ssh" <<'END'
#!/usr/bin/env bash
machine="$MACHINES/${1#root@}/root"
shift
exec chroot "$machine" /bin/bash -c "$*"
END
cat >"$work/bin/scp" <<'END'
#!/usr/bin/env bash
to="${*: -1}"
address="${to%%:*}"
exec cp -- "${@:1:$#-1}" "$MACHINES/${address#root@}/root${to#*:}"
END
# Emulates the systemctl commands that the page uses, based on the unit file.
cat >"$work/systemctl" <<'END'
#!/usr/bin/env bash
set -euo pipefail
pid_file=/run/eunoed.pid
start() {
    install -d -o eunoe -m 700 /var/lib/eunoe
    local command
    command="$(sed -n 's/^ExecStart=//p' /etc/systemd/system/eunoed.service)"
    # CAP_IPC_LOCK replaces the LimitMEMLOCK setting of the unit file.
    # shellcheck disable=SC2086
    setsid setpriv --reuid eunoe --regid eunoe --clear-groups --no-new-privs --inh-caps +ipc_lock --ambient-caps +ipc_lock \
        $command </dev/null >>/var/log/eunoed.log 2>&1 &
    echo $! >"$pid_file"
}
stop() {
    kill "$(cat "$pid_file")"
    while kill -0 "$(cat "$pid_file")" 2>/dev/null; do sleep 0.1; done
}
case "$*" in
daemon-reload) ;;
"enable --now eunoed") start ;;
"disable --now eunoed") stop ;;
"restart eunoed") stop && start ;;
*) echo "systemctl $*: not emulated" >&2 && exit 1 ;;
esac
END
chmod +x "$work/bin/"* "$work/systemctl"

strip --strip-debug -o "$work/eunoed" "$programs/eunoed"
cp "$programs/eunoe" "$work/bin/"

ip link set lo up
for address in 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4; do
    ip address add "$address/32" dev lo
    machine="$MACHINES/$address"
    mkdir -p "$machine"/{changes,work,root,data}
    mount -t overlay overlay -o "lowerdir=/,upperdir=$machine/changes,workdir=$machine/work" "$machine/root"
    mkdir -p "$machine/root/var/lib/eunoe"
    # The vault refuses an overlay file system.
    mount --bind "$machine/data" "$machine/root/var/lib/eunoe"
    mkdir -p "$machine/root/mnt/backup"
    mount --bind "$work/backup" "$machine/root/mnt/backup"
    mount --rbind /proc "$machine/root/proc"
    mount --rbind /dev "$machine/root/dev"
    cp "$work/systemctl" "$machine/root/usr/local/bin/"
    # What the package installs.
    unit="$repository/deploy/systemd/eunoed.service"
    cp "$unit" "$machine/root/etc/systemd/system/"
    cp "$work/eunoed" "$machine/root$(sed -n 's/^ExecStart=\([^ ]*\).*/\1/p' "$unit")"
    chroot "$machine/root" /bin/bash -c 'id eunoe >/dev/null 2>&1 || useradd --system eunoe; install -d -o eunoe -m 700 /etc/eunoe'
done

cd "$work/desk"
