"""Renewing certificates and changing a node's key."""

import base64
import hashlib
import ssl

from commands import Failure, check, eventually, run
from release import NAME


def certificate_in(release, secret):
    """The first certificate of a Secret's chain, in DER."""
    chain = release.secret(secret)["tls.crt"].decode()
    first = chain[chain.index(ssl.PEM_HEADER) : chain.index(ssl.PEM_FOOTER)] + ssl.PEM_FOOTER
    return ssl.PEM_cert_to_DER_cert(first)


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
