"""Stands in for cert-manager's CA issuers, whose programs are not packaged for the tests.

It checks each Certificate against cert-manager's schema, keeps a Secret's key, and puts one authority into `ca.crt`.
"""

import base64
import contextlib
import json
import os
import threading

from commands import Failure, check, run
from namespace import name_of

# The models drop a field that the schema does not have.
VALIDATE = """
import json, sys
from cloudcoil.models.cert_manager.v1 import CertificateSpec
given = json.load(sys.stdin)
known = CertificateSpec.model_validate(given).model_dump(mode="json", by_alias=True, exclude_unset=True)
assert known == given, known
"""
USAGES = {"server auth": "serverAuth", "client auth": "clientAuth"}
CURVE = ["-pkeyopt", "ec_paramgen_curve:P-256"]


def authority(release, name):
    """The certificate and key of the issuer with this name."""
    cert, key = release.directory / f"{name}.pem", release.directory / f"{name}.key"
    if not cert.exists():
        files = ["-keyout", key, "-out", cert]
        run("openssl", "req", "-x509", "-newkey", "ec", *CURVE, "-noenc", "-subj", f"/CN={name}", *files)
    return cert, key


def issue(release, certificate):
    spec, namespace = certificate["spec"], release.namespace
    run(os.environ["EUNOE_CERT_MANAGER_MODELS"], "-c", VALIDATE, stdin=json.dumps(spec))
    check(spec["privateKey"]["rotationPolicy"] == "Never", "cert-manager would replace the key")
    name, key, extensions = spec["secretName"], release.directory / "tls.key", release.directory / "extensions"
    if name in namespace.names("secrets"):
        key.write_bytes(release.secret(name)["tls.key"])
    else:
        namespace.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}})
        run("openssl", "ecparam", "-genkey", "-noout", "-name", "prime256v1", "-out", key)
    names = [f"URI:{uri}" for uri in spec["uris"]] + [f"DNS:{host}" for host in spec["dnsNames"]]
    usages = [USAGES[usage] for usage in spec["usages"] if usage in USAGES]
    extensions.write_text(f"subjectAltName={','.join(names)}\nextendedKeyUsage={','.join(usages)}\n")
    ca, ca_key = authority(release, spec["issuerRef"]["name"])
    request = run("openssl", "req", "-new", "-key", key, "-subj", f"/CN={spec['commonName']}")
    cert = run("openssl", "x509", "-req", "-CA", ca, "-CAkey", ca_key, "-extfile", extensions, stdin=request)
    files = {"ca.crt": ca.read_text(), "tls.crt": cert, "tls.key": key.read_text()}
    data = {file: base64.b64encode(text.encode()).decode() for file, text in files.items()}
    namespace.patch("secret", [name], {"data": data})
    ready = {"type": "Ready", "status": "True", "observedGeneration": certificate["metadata"]["generation"]}
    status = {"status": {"conditions": [ready]}}
    namespace.patch("certificate", [name_of(certificate), "--subresource=status"], status)


@contextlib.contextmanager
def issuing(release):
    release.namespace.define_kind("cert-manager.io", "v1", "Certificate", subresources={"status": {}})
    stopping, problems = threading.Event(), []

    def issue_until_stopped():
        while not stopping.wait(1) and not problems:
            try:
                for certificate in release.namespace.items("certificates"):
                    (ready,) = certificate.get("status", {}).get("conditions", [{}])
                    if ready.get("observedGeneration") != certificate["metadata"]["generation"]:
                        issue(release, certificate)
            except Failure as failure:
                problems.append(failure)

    thread = threading.Thread(target=issue_until_stopped)
    thread.start()
    try:
        yield
    finally:
        stopping.set()
        thread.join()
        check(not problems, f"the issuer failed: {problems}")
