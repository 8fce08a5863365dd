#!/usr/bin/env bash
# Restores a cluster twice onto its own emulated machines, with the commands of docs/operations/restore.md.
# Usage: rehearse-restore.sh DIRECTORY, which holds eunoed and eunoe. Needs root. Leaves no process or file behind.
set -euo pipefail
# shellcheck source=scripts/tools/machines.sh
. "$(dirname "$0")/tools/machines.sh"
trap 'tail -n 5 "$MACHINES"/*/root/var/log/eunoed.log >&2' ERR
export EUNOE_CONTEXT=my-cluster/clients/operator/context.toml
platform=(--context my-cluster/clients/platform-acme/context.toml --tenant acme)
dpo=my-cluster/clients/dpo-acme/context.toml
machines=(10.0.0.1 10.0.0.2 10.0.0.3)

# The page's commands, by the number of their step.
mapfile -t -O 1 step < <(
    awk '/^## / { part = $0 } /```/ { on = !on; next } on && part == "## Restore the cluster"' \
        "$repository/docs/operations/restore.md" | sed 's/^ *//; s/10\.0\.1\./10.0.0./g'
)

on_all() {
    for machine in "${machines[@]}"; do ssh "root@$machine" "$1"; done
}

retry() {
    for _ in $(seq 60); do
        "$@" && return
        sleep 1
    done
    return 1
}

# Restores onto the nodes that follow the id $1.
restore() {
    local id=$1 machine releases=()
    eunoe cluster backup
    on_all "${step[1]}"
    ssh root@10.0.0.2 "${step[2]}"
    ssh root@10.0.0.1 cat /etc/eunoe/eunoed.toml >old.toml
    bash -c "${step[3]}"
    for machine in "${machines[@]}"; do
        id=$((id + 1))
        ssh "root@$machine" mkdir -p /etc/eunoe/new
        scp "my-cluster/node-$id/"* "root@$machine:/etc/eunoe/new/"
    done
    on_all "${step[4]}"
    # The old node's own files must never pass for a restore.
    if ssh root@10.0.0.1 runuser -u eunoe -- eunoed restore; then exit 1; fi
    for machine in "${machines[@]}"; do
        timeout 120 ssh "root@$machine" "${step[5]}" &
        releases+=($!)
    done
    for machine in "${machines[@]}"; do retry bash -c ": </dev/tcp/$machine/7401"; done
    ssh root@10.0.0.1 "${step[6]}"
    for release in "${releases[@]}"; do wait "$release"; done
    on_all "${step[7]}"
    bash -c "${step[8]}"
    EUNOE_CONTEXT=$dpo retry bash -c "${step[9]}"
}

eunoe setup cluster my-cluster --no-backup 10.0.0.1=de/fra/fra1 10.0.0.2=nl/ams/ams1 10.0.0.3=fr/par/par1
eunoe setup client my-cluster --role platform --tenant acme
eunoe setup client my-cluster --role dpo --tenant acme
for id in 1 2 3; do
    printf '\n[backup]\nsite = "at/vie/vie9"\ninterval_s = 5\ndirectory = "/mnt/backup/eunoe"\n' \
        >>"my-cluster/node-$id/eunoed.toml"
    scp "my-cluster/node-$id/"* "root@10.0.0.$id:/etc/eunoe/"
done
on_all 'chown -R eunoe /etc/eunoe /mnt/backup && systemctl enable --now eunoed'
cat >policy.toml <<'END'
controller = {name = "Acme", contact = "privacy@acme.example"}
purpose = [{name = "support", description = "Help", basis = "contract", categories = ["messages"]}]
END
retry eunoe policy apply policy.toml --context "$dpo" --role dpo --tenant acme
retry eunoe conversation create "${platform[@]}" --ref ticket-1 --visitor visitor/1
for last_id in 3 6; do
    retry eunoe append "${platform[@]}" --ref ticket-1 --from visitor --text "before $last_id" --request-id "$last_id"
    restore "$last_id"
done
[ "$(eunoe read "${platform[@]}" --ref ticket-1 | grep -c before)" = 2 ]
