"""Certificates from an issuer, and replacing its authority in stages."""

from commands import check
from issuer import authority, issuing
from readiness import rolling_replacement
from release import NAME, pod_name
from steps import certificates, installation
from steps.refusals import check_refused


def settings(release, issuer, *trusted):
    bundle = "".join(authority(release, name)[0].read_text() for name in trusted)
    return {"certManager": {"issuerRef": {"kind": "Issuer", "name": issuer}, "trustBundle": bundle}}


def install(release):
    values = installation.first_values(release)
    with issuing(release):
        installation.install_values(release, values | settings(release, "old"))
    check(f"{NAME}-ca" not in release.namespace.names("secrets"), "the chart created an authority of its own")


def change_keys(release):
    with issuing(release):
        certificates.change_key(release)
        certificates.change_client_key(release)


def replace_authority(release):
    def values(*choice):
        return release.values() | settings(release, *choice)

    with issuing(release):
        check_refused(release, values("new", "old", "new"), "a new issuer in the first stage", "First upgrade with both")
        check_refused(release, values("old", "new"), "a bundle without the old authority", "lacks the authority")
        for stage in [("old", "old", "new"), ("new", "old", "new"), ("new",)]:
            with rolling_replacement(release):
                release.upgrade(values(*stage))
    for node_id in release.ids():
        trusted = release.namespace.kubectl("exec", pod_name(node_id), "--", "cat", "/etc/eunoe/ca.crt")
        check(trusted == authority(release, "new")[0].read_text(), f"node {node_id} trusts:\n{trusted}")
    release.helm_test()
