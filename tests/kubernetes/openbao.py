"""An OpenBao server outside Kubernetes. It stores nothing on disk, so a deleted key counts as destroyed at once."""

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path

from commands import attempt, background, check, eventually, output, run
from issuer import CURVE
from release import REPOSITORY

PROGRAM = REPOSITORY / "scripts/tools/openbao.sh"
# What the name of a restore's claim on a vault has in place of an epoch.
CLAIM = "-7164208212674438177-"
POLICY = REPOSITORY / "docs/operations/transit-policy.hcl"


class OpenBao:
    def __init__(self, directory: Path, host: str, port: int = 8200) -> None:
        self.directory = directory
        self.host = host
        self.listener = f"{host}:{port}"
        self.address = f"https://{self.listener}"
        self.authority = directory / "ca.pem"
        self.root_token = ""

    @contextlib.contextmanager
    def running(self, log: Path) -> Iterator[None]:
        """Runs the server, unsealed and with a transit engine."""
        self.directory.mkdir()
        with background([PROGRAM, "server", f"-config={self.write_config()}"], log):
            eventually(self.check_listening, 60)
            secrets = json.loads(self.bao("operator", "init", "-key-shares=1", "-key-threshold=1", "-format=json"))
            self.bao("operator", "unseal", "--", secrets["unseal_keys_b64"][0])
            self.root_token = secrets["root_token"]
            eventually(lambda: self.bao("secrets", "enable", "transit"), 60)
            yield

    def write_config(self) -> Path:
        certificate, key = self.issue_certificate()
        listener = {"address": self.listener, "tls_cert_file": str(certificate), "tls_key_file": str(key)}
        config = {"storage": {"inmem": {}}, "listener": [{"tcp": listener}], "api_addr": self.address}
        path = self.directory / "config.json"
        path.write_text(json.dumps(config))
        return path

    def issue_certificate(self) -> tuple[Path, Path]:
        authority_key = self.directory / "ca.key"
        certificate = self.directory / "server.pem"
        key = self.directory / "server.key"
        extensions = self.directory / "extensions"
        extensions.write_text(f"subjectAltName=IP:{self.host}\nextendedKeyUsage=serverAuth\n")
        new_key = ["openssl", "req", "-newkey", "ec", *CURVE, "-noenc"]
        run(*new_key, "-x509", "-subj", "/CN=authority", "-keyout", authority_key, "-out", self.authority)
        request = run(*new_key, "-subj", "/CN=openbao", "-keyout", key)
        signer = ["-CA", self.authority, "-CAkey", authority_key]
        run("openssl", "x509", "-req", *signer, "-extfile", extensions, "-out", certificate, stdin=request)
        return certificate, key

    def client(self) -> list[str]:
        variables = [f"BAO_ADDR={self.address}", f"BAO_CACERT={self.authority}", f"BAO_TOKEN={self.root_token}"]
        return ["env", *variables, str(PROGRAM)]

    def bao(self, *arguments: str, stdin: str = "") -> str:
        return run(*self.client(), *arguments, stdin=stdin)

    def check_listening(self) -> None:
        result = attempt(*self.client(), "status")
        is_sealed = result.returncode == 2
        check(is_sealed, f"OpenBao does not listen:\n{output(result)}")

    def issue_shared_token(self) -> str:
        """A token with the manual's policy, widened from one node's keys to those of all nodes."""
        self.bao("policy", "write", "nodes", "-", stdin=POLICY.read_text().replace("eunoe-1-*", "eunoe-*"))
        return self.bao("token", "create", "-policy=nodes", "-no-default-policy", "-field=token").strip()

    def owners(self) -> set[int]:
        """The ids of the nodes that have keys of shares, which are named eunoe-NODE-…."""
        names = json.loads(self.bao("list", "-format=json", "transit/keys"))
        return {int(name.split("-")[1]) for name in names if CLAIM not in name}
