"""Renewing certificates, and revoking and changing keys."""

import base64
import hashlib
import ssl

from commands import Failure, attempt, check, eventually, output, run
from release import NAME


def first_of(chain):
    """The first certificate of a chain, in DER."""
    first = chain[chain.index(ssl.PEM_HEADER) : chain.index(ssl.PEM_FOOTER)] + ssl.PEM_FOOTER
    return ssl.PEM_cert_to_DER_cert(first)


def certificate_in(release, secret):
    return first_of(release.secret(secret)["tls.crt"].decode())


def key_hash(certificate):
    pem = run("openssl", "x509", "-pubkey", "-noout", stdin=ssl.DER_cert_to_PEM_cert(certificate))
    return hashlib.sha256(base64.b64decode("".join(pem.splitlines()[1:-1]))).hexdigest()


def check_presented(release, node_id, certificate):
    address = (f"{NAME}-{node_id}.{release.namespace.name}.svc", 7400)
    try:
        presented = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(address, timeout=20))
    except OSError as error:
        raise Failure(f"no TLS handshake with node {node_id}: {error}") from None
    check(presented == certificate, f"node {node_id} does not present the certificate in its Secret")


def renew(release):
    nodes = {node_id: f"{NAME}-{node_id}" for node_id in release.ids()}
    secrets = [*nodes.values(), f"{NAME}-operator", f"{NAME}-client-shop"]
    before = {secret: certificate_in(release, secret) for secret in secrets}
    with release.without_restart():
        release.run_cronjob(f"{NAME}-renewal")
        after = {secret: certificate_in(release, secret) for secret in secrets}
        for secret in secrets:
            check(after[secret] != before[secret], f"the certificate in {secret} was not renewed")
            check(key_hash(after[secret]) == key_hash(before[secret]), f"the key in {secret} changed")
        release.fetch_contexts()

        def check_loaded():
            for node_id, secret in nodes.items():
                check_presented(release, node_id, after[secret])

        # The kubelet takes up to 90 seconds to update a mounted Secret.
        eventually(check_loaded, 240)
    release.await_healthy()


def change_key(release):
    def pins():
        return {node_id: node["spki_sha256"] for node_id, node in release.members().items()}

    values = release.values()
    node = values["nodes"][0]
    node["keyGeneration"] = node.get("keyGeneration", 0) + 1
    before = pins()
    with release.without_restart():
        release.upgrade(values)
    certificate = certificate_in(release, f"{NAME}-{node['id']}")
    check(key_hash(certificate) != before[node["id"]], "the node's Secret still has the old key")
    expected, after = before | {node["id"]: key_hash(certificate)}, pins()
    check(after == expected, f"the members' keys are {after}, instead of {expected}")
    check_presented(release, node["id"], certificate)


def check_upgrade_names(release, remedy):
    result = release.try_deploy("upgrade", release.values())
    check(result.returncode != 0 and remedy in output(result), f"the upgrade did not name {remedy}:\n{output(result)}")


def revoke_node(release):
    values = release.values()
    node = values["nodes"][-1]
    old = release.members()[node["id"]]["spki_sha256"]
    release.operator("revoke", "--key-sha256", old, "--node", str(values["nodes"][0]["id"]))
    check_upgrade_names(release, "Raise its keyGeneration")

    node["keyGeneration"] = node.get("keyGeneration", 0) + 1
    before = release.processes()
    release.upgrade(values)
    restarted = [node_id for node_id, process in release.processes().items() if process != before[node_id]]
    check(restarted == [node["id"]], f"nodes {restarted} were restarted")
    certificate = certificate_in(release, f"{NAME}-{node['id']}")
    member = release.members()[node["id"]]
    check(member["spki_sha256"] == key_hash(certificate) != old, f"the node has no new key: {member}")
    check_presented(release, node["id"], certificate)


def change_client_key(release):
    """Revokes the old key afterwards, which must not disturb the load."""
    values, secret = release.values(), f"{NAME}-client-shop"
    old, context = key_hash(certificate_in(release, secret)), release.state["client"]
    values["clients"][0]["keyGeneration"] = values["clients"][0].get("keyGeneration", 0) + 1
    with release.without_restart():
        release.upgrade(values)
    check(key_hash(certificate_in(release, secret)) != old, "the client's Secret still has the old key")
    left = [name for name in release.namespace.names("secrets") if "key-" in name]
    check(not left, f"the Secrets {left} are left over")
    release.operator("revoke", "--key-sha256", old)
    refused = attempt("eunoe", "--context", context, "--tenant=acme", "--output=json", "read", "--ref=load-0")
    check("KEY_REVOKED" in output(refused), f"the old key is not refused:\n{output(refused)}")


def revoke_operator(release):
    values = release.values()
    values["clients"] = [*values["clients"][:2], {"name": "second", "role": "operator", "tenant": "*"}]
    release.upgrade(values)
    old = key_hash(certificate_in(release, f"{NAME}-operator"))
    release.operator("revoke", "--key-sha256", old, context=release.copy_context(f"{NAME}-client-second"))
    check_upgrade_names(release, "automation.operatorKeyGeneration")
    generation = values.get("automation", {}).get("operatorKeyGeneration", 0) + 1
    release.upgrade(values | {"automation": {"operatorKeyGeneration": generation}})
