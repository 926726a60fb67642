"""Packages the client for pip (PEP 517). pip would need an index to fetch any other build backend."""

from __future__ import annotations

import base64
import hashlib
import io
import re
import tarfile
import zipfile
from pathlib import Path

FOLDER = Path(__file__).parent
MODULES = sorted(FOLDER.glob("corosync_*.py"))
# Python 3.10 has no TOML parser.
PROJECT = dict(re.findall(r'^([\w-]+) = "(.*)"$', (FOLDER / "pyproject.toml").read_text(), re.MULTILINE))
STEM = f"{PROJECT['name'].replace('-', '_')}-{PROJECT['version']}"
METADATA = f"""Metadata-Version: 2.4
Name: {PROJECT['name']}
Version: {PROJECT['version']}
Summary: {PROJECT['description']}
Requires-Python: {PROJECT['requires-python']}
License-Expression: {PROJECT['license']}
""".encode()
WHEEL = b"Wheel-Version: 1.0\nGenerator: corosync-ts\nRoot-Is-Purelib: true\nTag: py3-none-any\n"


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    name, info, record = f"{STEM}-py3-none-any.whl", f"{STEM}.dist-info", ""
    modules = {path.name: path.read_bytes() for path in MODULES}
    with zipfile.ZipFile(Path(wheel_directory, name), "w") as wheel:
        for path, content in {**modules, f"{info}/METADATA": METADATA, f"{info}/WHEEL": WHEEL}.items():
            wheel.writestr(zipfile.ZipInfo(path), content)
            digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
            record += f"{path},sha256={digest},{len(content)}\n"
        wheel.writestr(zipfile.ZipInfo(f"{info}/RECORD"), f"{record}{info}/RECORD,,\n")
    return name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    name = f"{STEM}.tar.gz"
    with tarfile.open(Path(sdist_directory, name), "w:gz") as archive:
        for path in (*MODULES, Path(__file__), FOLDER / "pyproject.toml"):
            archive.add(path, f"{STEM}/{path.name}")
        info = tarfile.TarInfo(f"{STEM}/PKG-INFO")
        info.size = len(METADATA)
        archive.addfile(info, io.BytesIO(METADATA))
    return name
