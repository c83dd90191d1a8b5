"""Builds the wheel (PEP 517) with the standard library alone, so that pip needs no network."""

import base64
import hashlib
import io
import tarfile
import zipfile
from pathlib import Path

VERSION = "0.10.0"
METADATA = f"""\
Metadata-Version: 2.1
Name: paxtor
Version: {VERSION}
Summary: Cluster-wide locks with fencing tokens. Needs the library libpaxtor_c.
License: BSD-3-Clause
Requires-Python: >=3.10
"""
WHEEL = "Wheel-Version: 1.0\nGenerator: paxtor\nRoot-Is-Purelib: true\nTag: py3-none-any\n"


def package_files() -> list[Path]:
    return [*sorted(Path("paxtor").glob("*.py")), Path("paxtor/py.typed")]


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    info = f"paxtor-{VERSION}.dist-info"
    files = {str(path): path.read_bytes() for path in package_files()}
    files |= {f"{info}/METADATA": METADATA.encode(), f"{info}/WHEEL": WHEEL.encode()}
    record = ""
    for path, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        record += f"{path},sha256={digest},{len(content)}\n"
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    name = f"paxtor-{VERSION}-py3-none-any.whl"
    with zipfile.ZipFile(Path(wheel_directory, name), "w") as wheel:
        for path, content in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = 0o100644 << 16
            wheel.writestr(entry, content)
    return name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    top = f"paxtor-{VERSION}"
    with tarfile.open(Path(sdist_directory, f"{top}.tar.gz"), "w:gz") as archive:
        for path in [*package_files(), Path("pyproject.toml"), Path("wheel_backend.py")]:
            archive.add(path, f"{top}/{path}")
        entry = tarfile.TarInfo(f"{top}/PKG-INFO")
        entry.size = len(METADATA)
        archive.addfile(entry, io.BytesIO(METADATA.encode()))
    return f"{top}.tar.gz"
