#!/usr/bin/env python3
"""Tries image and manifests as far as a machine without Kubernetes allows: `check.py IMAGE.tar`.

The manifests are compared with Kubernetes' schemas, and the image is unpacked by umoci. Then the
pods run (see pods.py) through what happens to pods. Needs root, umoci, iproute2 and the Python
package kubernetes-validate.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import kubernetes_validate
import yaml

sys.dont_write_bytecode = True
from pods import Site, run  # noqa: E402

HERE = Path(__file__).resolve().parent
# The oldest release with all that the manifests use.
KUBERNETES = "1.31"
IDENTITIES = """
[[certificate]]
name = "joining"
rights = { roles = ["operator"] }

[[certificate]]
name = "gateway"
rights = { roles = ["system"] }
"""


def until(what, is_so, seconds=120):
    end = time.monotonic() + seconds
    while not is_so():
        assert time.monotonic() < end, f"not within {seconds} s: {what}"
        time.sleep(0.2)
    print(what, flush=True)


def secrets(folder, *ids):
    printed = subprocess.run([HERE / "secrets.sh", folder, *ids], check=True, capture_output=True)
    return list(yaml.safe_load_all(printed.stdout))


def unpack(archive, folder):
    """The image's root file system, and what it says of how it is run."""
    (folder / "layout").mkdir()
    run("tar", "-xf", archive, "-C", folder / "layout")
    [loaded] = json.loads((folder / "layout/manifest.json").read_text())
    [name] = loaded["RepoTags"]
    run("umoci", "unpack", "--image", f"{folder}/layout:{name.split(':')[1]}", folder / "bundle")
    config = json.loads((folder / "layout" / loaded["Config"]).read_text())["config"]
    return folder / "bundle/rootfs", name, config


def check(archive, folder):
    root, name, image = unpack(archive, folder)
    assert not [it for it in root.rglob("*") if it.name in ("sh", "bash")], "no shell"
    medulla, keys = root / "usr/bin/medulla", folder / "keys"
    clients = ["--client", "joining", "--client", "gateway"]
    run(medulla, "cert", "dev", "--nodes", "4", "--host", "medulla", *clients, "--out", keys)
    (keys / "identities.toml").write_text(IDENTITIES)
    (keys / "session.key").write_bytes(os.urandom(32))

    listed = yaml.safe_load((HERE / "kustomization.yaml").read_text())
    assert [f"{it['newName']}:{it['newTag']}" for it in listed["images"]] == [name]
    texts = [(HERE / file).read_text() for file in listed["resources"]]
    objects = [it for text in texts for it in yaml.safe_load_all(text)] + secrets(keys)
    for one in objects:
        kubernetes_validate.validate(one, KUBERNETES, strict=True)
    print(f"{len(objects)} objects fit the schemas of Kubernetes {KUBERNETES}")

    def ask(who, *words):
        shown = ["--authority", keys / "authority.pem", "--identity", keys / f"client-{who}.pem"]
        return subprocess.run([medulla, *shown, *words, "--json"], capture_output=True, text=True)

    def operate(*words):
        done = ask("joining", *words, "--to", "https://medulla:8443")
        return json.loads(done.stdout.splitlines()[-1]) if done.returncode == 0 else {}

    def is_whole(ids):
        nodes = [it for it in operate("node", "list").get("nodes", []) if it["state"] == "up"]
        shards = operate("shard", "list")
        return (
            [it["id"] for it in sorted(nodes, key=lambda it: it["node"])] == ids
            and all(pod.passes("readiness") for pod in site.pods.values())
            and {it["state"] for it in shards.get("shards", [])} == {"open"}
            and sorted(shards["control"]["raft"]["voters"]) == sorted(ids)
        )

    def admit():
        (folder / "admission.hl7").write_text(
            "MSH|^~\\&|ADT|NORTH|||20260101080000+0000||ADT^A01|1|P|2.5.1\r"
            "PID|1||4711^^^NORTH^MR||Lovelace^Ada||19751210|F\rPV1|1|I|ICU1^1^2^NORTH\r"
        )
        done = ask("gateway", "ingest", folder / "admission.hl7", "--to", "mllps://medulla:2575")
        assert done.returncode == 0, done

    def kept():
        shards = operate("shard", "list")["shards"]
        return sum(it["audit_records"] for it in shards)

    site = Site(folder, root, image, objects)
    store, first = site.pods["medulla-store-0"], site.pods["medulla-1"]
    nodes = [pod for pod in site.pods.values() if pod is not store]
    store.start()
    until("the store is ready", lambda: store.passes("readiness"))
    for pod in reversed(nodes):
        pod.start()
    until("three nodes that start together are one cluster", lambda: is_whole([1, 2, 3]))
    admit()
    status = Path(f"/proc/{first.process.pid}/status").read_text()
    assert "Uid:\t65532" in status and "CapEff:\t0000000000000000" in status, status
    before = kept()

    store.end(signal.SIGKILL)
    until(
        "without the store no node is ready",
        lambda: not any(it.passes("readiness") for it in nodes),
    )
    assert all(pod.passes("liveness") for pod in nodes), "and none is to be restarted"
    for pod in nodes:
        pod.end(signal.SIGKILL)
    store.start()
    until("the store is back", lambda: store.passes("readiness"))
    for pod in nodes:
        pod.start()
    until("all come back under other addresses", lambda: is_whole([1, 2, 3]))
    assert kept() >= before > 0
    admit()

    assert first.end(signal.SIGTERM) == 0
    shutil.rmtree(first.folder / "data")
    until("the others go on without the first", lambda: operate("node", "list"))
    first.start()
    assert first.process.wait(60) == 1 and "a cluster answers" in (first.folder / "log").read_text()
    first.process = None
    print("a first node that lost its volume forms no second cluster")
    until("it is taken out", lambda: operate("node", "leave", "medulla-1"))
    site.secrets.update({it["metadata"]["name"]: it["data"] for it in secrets(keys, "4", "2", "3")})
    first.start()
    until("and joins as a new node", lambda: is_whole([4, 2, 3]))
    print("kubernetes: image, manifests and probes are valid")


def main():
    archive, *rest = sys.argv[1:] or sys.exit(__doc__)
    if not rest:
        # Nothing that it mounts, connects or starts outlives it.
        own = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        with tempfile.TemporaryDirectory() as folder:
            again = ["unshare", *own, sys.executable, __file__, archive, folder]
            code = subprocess.run(again).returncode
            for log in Path(folder).glob("*/log") if code else []:
                print(f"== {log.parent.name}", *log.read_text().splitlines()[-12:], sep="\n")
        sys.exit(code)
    check(Path(archive), Path(rest[0]))


if __name__ == "__main__":
    main()
