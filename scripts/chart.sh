#!/usr/bin/env bash
# Checks that the Helm chart accepts the values shown in docs/operations/kubernetes.md, rejects an invalid
# site and renders its objects. This is the only script that needs helm (conda-forge: kubernetes-helm).
set -euo pipefail
cd "$(dirname "$0")/.."
command -v helm >/dev/null || {
    echo "helm is missing: install the conda-forge package kubernetes-helm" >&2
    exit 1
}
chart=deploy/helm/eunoe
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

{
    printf 'realm: "%032d"\nprometheus: {enabled: true}\nnodes:\n' 7
    for id in 1 2 3; do printf '  - {id: %s, site: de/fra/fra%s, spkiSha256: "%064d"}\n' "$id" "$id" "$id"; done
    printf '  - {id: 4, site: de/ber/ber1, spkiSha256: "%064d", join: true}\n' 4
    printf 'serviceAccount: {create: true, annotations: {eks.amazonaws.com/role-arn: backup}}\n'
    printf 'config: |\n  [limits]\n  client_connections = 100\n'
} >"$work/values.yaml"
helm lint --quiet --strict "$chart" -f "$work/values.yaml"
if helm lint --quiet "$chart" -f "$work/values.yaml" --set 'nodes[0].site=Frankfurt' >/dev/null 2>&1; then
    echo "the chart accepts an invalid site" >&2
    exit 1
fi
helm template chats "$chart" -f "$work/values.yaml" >"$work/objects.yaml" 2>"$work/stderr" || { cat "$work/stderr" >&2 && exit 1; }
[ "$(grep -c '^kind: StatefulSet$' "$work/objects.yaml")" = 4 ]
grep -q '^kind: PrometheusRule$' "$work/objects.yaml"
[ "$(grep -c '^      serviceAccountName: "chats"$' "$work/objects.yaml")" = 4 ]
grep -q '^    eks.amazonaws.com/role-arn: backup$' "$work/objects.yaml"
