"""Lets pip install the package of an installed Paxtor. It builds nothing, so it needs no compiler and no network."""

import base64
import hashlib
import runpy
import zipfile
from pathlib import Path


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    info = next(Path().glob("paxtor-*.dist-info"))
    files = {str(path): path.read_bytes() for path in [*Path("paxtor").iterdir(), *info.iterdir()] if path.is_file()}
    # The copy of the package goes on using this prefix's library.
    library = Path("paxtor", runpy.run_path("paxtor/_where.py")["LIBRARY"]).resolve()
    files["paxtor/_where.py"] = f"LIBRARY = {str(library)!a}\n".encode()
    files[f"{info}/WHEEL"] = b"Wheel-Version: 1.0\nGenerator: paxtor\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    record = ""
    for path, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        record += f"{path},sha256={digest},{len(content)}\n"
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    name = f"{info.stem}-py3-none-any.whl"
    with zipfile.ZipFile(Path(wheel_directory, name), "w") as wheel:
        for path, content in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = 0o100644 << 16
            wheel.writestr(entry, content)
    return name
