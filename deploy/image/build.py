#!/usr/bin/env python3
"""Makes a container image of built programs, without a container engine.

The image holds the programs, the libraries that they load, the system's certificate authorities and
a user without rights: no shell, no package manager. The result is an OCI archive that also has what
`docker load` reads. The same programs on the same system give the same bytes.
"""

import argparse
import gzip
import hashlib
import io
import json
import os
import platform
import re
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path, PurePosixPath

USER = 65532
DATA = "var/lib/medulla"
PORTS = [8443, 2575]
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
AUTHORITIES = Path("/etc/ssl/certs/ca-certificates.crt")
LICENCE = Path(__file__).resolve().parents[2] / "LICENSE"
TEXTS = {
    "etc/passwd": f"medulla:x:{USER}:{USER}::/{DATA}:/sbin/nologin\n",
    "etc/group": f"medulla:x:{USER}:\n",
    "etc/nsswitch.conf": "hosts: files dns\n",
}
# What an engine mounts over; a read-only root cannot be given them later.
MOUNTED_FOLDERS = ["dev", "etc/medulla", "proc", "sys", "tmp"]
MOUNTED_FILES = ["etc/hosts", "etc/resolv.conf"]


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def libraries(program):
    """What a program loads when it starts, the loader included."""
    listed = output("ldd", program)
    if "not found" in listed:
        sys.exit(f"error: {program} needs a library that is not installed:\n{listed}")
    return [Path(path) for path in re.findall(r"(/\S+) \(0x", listed)]


def copyright_of(library):
    """The terms of a library, where the system is Debian's kind."""
    for path in [library, library.resolve()]:
        try:
            package = output("dpkg-query", "--search", path).split(":")[0]
        except (OSError, subprocess.CalledProcessError):
            continue
        return [file for file in [Path("/usr/share/doc", package, "copyright")] if file.is_file()]
    return []


def contents(programs, more_libraries):
    """Path in the image -> (bytes, mode)."""
    files = {path: (text.encode(), 0o644) for path, text in TEXTS.items()}
    files.update({path: (b"", 0o644) for path in MOUNTED_FILES})
    files["usr/share/doc/medulla/LICENSE"] = (LICENCE.read_bytes(), 0o644)
    for program in programs:
        with tempfile.TemporaryDirectory() as folder:
            # Symbols stay, for the places in a panic's message.
            output("strip", "--strip-debug", "-o", f"{folder}/program", program)
            files[f"usr/bin/{program.name}"] = (Path(folder, "program").read_bytes(), 0o755)
    for library in more_libraries:
        files[f"usr/lib/{library.name}"] = (library.read_bytes(), 0o755)
    for library in {one for file in programs + more_libraries for one in libraries(file)}:
        files[str(library)[1:]] = (library.read_bytes(), 0o755)
        files.update({str(it)[1:]: (it.read_bytes(), 0o644) for it in copyright_of(library)})
    files[str(AUTHORITIES)[1:]] = (AUTHORITIES.read_bytes(), 0o644)
    return files


def archive(files, folders=()):
    """A tar of files, in order and without times."""
    folders = set(folders)
    folders |= {str(above) for path in [*files, *folders] for above in PurePosixPath(path).parents}
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.USTAR_FORMAT) as tar:
        for path in sorted((folders - {"."}) | set(files)):
            entry, (content, mode) = tarfile.TarInfo(path), files.get(path, (b"", 0o755))
            entry.mode, entry.size = mode, len(content)
            if path not in files:
                entry.type = tarfile.DIRTYPE
            if path == DATA:
                entry.uid, entry.gid, entry.mode = USER, USER, 0o700
            tar.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def image(layer, name, version):
    """The files of an OCI layout with one image of one layer."""
    files = {}

    def blob(kind, content):
        content = content if isinstance(content, bytes) else json.dumps(content).encode()
        digest = hashlib.sha256(content).hexdigest()
        files[f"blobs/sha256/{digest}"] = (content, 0o644)
        kind = f"application/vnd.oci.image.{kind}"
        return {"mediaType": kind, "digest": f"sha256:{digest}", "size": len(content)}

    def path(described):
        return "blobs/" + described["digest"].replace(":", "/")

    system = {"architecture": ARCHITECTURES[platform.machine()], "os": "linux"}
    packed = blob("layer.v1.tar+gzip", gzip.compress(layer, compresslevel=4, mtime=0))
    config = blob("config.v1+json", {
        **system,
        "config": {
            "User": f"{USER}:{USER}",
            "Entrypoint": ["/usr/bin/medulla"],
            "Cmd": ["serve"],
            # No setting is a variable here: it would stand above a mounted file.
            "Env": ["PATH=/usr/bin"],
            "WorkingDir": f"/{DATA}",
            "Volumes": {f"/{DATA}": {}},
            "ExposedPorts": {f"{port}/tcp": {} for port in PORTS},
            "StopSignal": "SIGTERM",
            "Labels": {
                "org.opencontainers.image.title": "Medulla",
                "org.opencontainers.image.version": version,
                "org.opencontainers.image.licenses": "Apache-2.0",
            },
        },
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    })
    manifest = blob("manifest.v1+json", {
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config,
        "layers": [packed],
    })
    names = {"org.opencontainers.image.ref.name": version, "io.containerd.image.name": name}
    for file, content in {
        "oci-layout": {"imageLayoutVersion": "1.0.0"},
        "index.json": {
            "schemaVersion": 2,
            "manifests": [{**manifest, "platform": system, "annotations": names}],
        },
        "manifest.json": [{"Config": path(config), "RepoTags": [name], "Layers": [path(packed)]}],
    }.items():
        files[file] = (json.dumps(content).encode(), 0o644)
    return files, manifest["digest"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", help="`medulla` and any other programs")
    parser.add_argument("--out", type=Path, required=True, help="the output archive")
    parser.add_argument("--library", type=Path, action="append", default=[],
                        help="a library loaded at run time, such as libfdb_c.so")
    wanted = parser.parse_args()
    for file in [*wanted.programs, *wanted.library, AUTHORITIES]:
        if not file.is_file():
            parser.error(f"there is no file {file}")
    medulla = [program.resolve() for program in wanted.programs if program.name == "medulla"]
    if not medulla:
        parser.error("none of the programs is called medulla")
    version = output(medulla[0], "--version").split()[1]
    layer = archive(contents(wanted.programs, wanted.library), [DATA, *MOUNTED_FOLDERS])
    files, digest = image(layer, f"medulla:{version}", version)
    unfinished = wanted.out.with_name(wanted.out.name + ".new")
    unfinished.write_bytes(archive(files))
    os.replace(unfinished, wanted.out)
    print(f"{wanted.out}: medulla:{version}, {wanted.out.stat().st_size >> 20} MiB, {digest}")


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(f"error: {error} {error.stderr.strip()}")
    except OSError as error:
        sys.exit(f"error: {error}")
