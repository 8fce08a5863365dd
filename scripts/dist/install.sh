#!/usr/bin/env bash
# Installs, uses, reinstalls and purges the package in a disposable Debian tree. Needs root.
#   scripts/dist/install.sh TREE PACKAGE
set -euo pipefail
cp "$2" "$1/tmp/eunoe.deb"
cp "$(dirname "$0")/use.sh" "$1/tmp/"
# The namespaces end the mount and every process when the test ends.
unshare --pid --fork --mount-proc="$1/proc" chroot "$1" bash -euc '
    export DEBIAN_FRONTEND=noninteractive LC_ALL=C TMPDIR=/tmp
    apt-get install -y -qq /tmp/eunoe.deb >/dev/null
    [ "$(stat -c "%U %a" /etc/eunoe)" = "eunoe 700" ]
    runuser -u eunoe -- /tmp/use.sh /usr
    install -d -o eunoe /var/lib/eunoe
    echo kept | runuser -u eunoe -- tee /etc/eunoe/node.key /etc/eunoe/eunoed.toml /var/lib/eunoe/data >/dev/null
    state() { find /etc/eunoe /var/lib/eunoe -printf "%p %u %m %s\n"; }
    state >/tmp/before
    for step in "--install /tmp/eunoe.deb" "--remove eunoe" "--purge eunoe"; do
        dpkg $step >/dev/null
        state | diff /tmp/before -
    done
    [ ! -e /usr/bin/eunoed ]
    echo "reinstalling, removing and purging kept the data, the keys and their owner"
'
