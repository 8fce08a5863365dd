"""Build hook: an sdist gets the protocol files, and a wheel gets the code that is generated from them."""

import subprocess
import sys
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class GeneratedCode(BuildHookInterface):  # type: ignore[type-arg]  # Its parameters vary between releases.
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        root = Path(self.root)
        proto = root / "proto" if (root / "proto").is_dir() else root.parents[1] / "proto"
        if self.target_name == "sdist":
            build_data["force_include"][str(proto)] = "proto"
        else:
            subprocess.run([sys.executable, root / "codegen.py", proto], check=True)
