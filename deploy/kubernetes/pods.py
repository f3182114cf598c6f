"""Runs the pods of the manifests where there is no Kubernetes: each as a process in the image's
root file system, with its own address, and with the user, mounts, variables and arguments of its
spec.

Names are lines of a hosts file. A service is the address of the first of its pods that is ready.
Network policies, limits and seccomp are not applied.
"""

import base64
import re
import shutil
import socket
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request

# In a network of its own, which reaches nothing else.
NETWORK = "10.77.0"


def run(*command):
    subprocess.run([str(word) for word in command], check=True)


class Pod:
    def __init__(self, site, workload, ordinal):
        self.site, self.service = site, workload["spec"]["serviceName"]
        self.name = f"{workload['metadata']['name']}-{ordinal}"
        self.labels = workload["spec"]["template"]["metadata"]["labels"]
        self.spec = workload["spec"]["template"]["spec"]
        [self.container] = self.spec["containers"]
        self.folder = site.folder / self.name
        self.address = self.process = None

    def variables(self):
        fields = {"metadata.name": self.name, "spec.nodeName": f"machine-of-{self.name}"}
        found = dict(variable.split("=", 1) for variable in self.site.image["Env"])
        for variable in self.container.get("env", []):
            field = variable.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath")
            found[variable["name"]] = fields[field] if field else filled(variable["value"], found)
        return found

    def volume(self, name):
        """A secret as the kubelet lays it, or a volume that outlives the pod."""
        folder, group = self.folder / name, self.spec["securityContext"]["fsGroup"]
        folder.mkdir(parents=True, exist_ok=True)
        shutil.chown(folder, group=group)
        folder.chmod(0o2775)
        for volume in (it for it in self.spec["volumes"] if it["name"] == name):
            for key, content in self.site.secrets[volume["secret"]["secretName"]].items():
                (folder / key).write_bytes(base64.b64decode(content))
                (folder / key).chmod(volume["secret"]["defaultMode"])
        return folder

    def start(self):
        """Under an address that no pod had before."""
        variables, context = self.variables(), self.spec["securityContext"]
        assert self.container["securityContext"]["readOnlyRootFilesystem"]
        root = self.folder / "root"
        shutil.rmtree(root, ignore_errors=True)
        self.folder.mkdir(exist_ok=True)
        run("cp", "--archive", "--link", self.site.root, root)
        steps = [f"mount --bind {root} {root}"]
        mounts = [(self.site.hosts, "etc/hosts", True)]
        mounts += [("/proc", "proc", False), ("/dev", "dev", False)]
        for mount in self.container["volumeMounts"]:
            source = self.volume(mount["name"]) / filled(mount.get("subPathExpr", ""), variables)
            target = root / mount["mountPath"][1:]
            target.mkdir(exist_ok=True) if source.is_dir() else target.touch()
            mounts.append((source, mount["mountPath"][1:], mount.get("readOnly", False)))
        for source, target, is_fixed in mounts:
            steps.append(f"mount --rbind {'-o ro' if is_fixed else ''} {source} {root}/{target}")
        steps += [f"mount -o remount,bind,ro {root}", 'exec "$@"']
        user = f"--userspec={context['runAsUser']}:{context['runAsGroup']}"
        network = self.site.connect(self)
        command = [
            "ip", "netns", "exec", network, "sh", "-ec", "\n".join(steps), "sh",
            "setpriv", "--no-new-privs", "env", "-i", *(f"{k}={v}" for k, v in variables.items()),
            shutil.which("chroot"), user, root,
            *self.site.image["Entrypoint"], *self.container["args"],
        ]
        with open(self.folder / "log", "a") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def end(self, signal):
        """Gives the exit code; fails when the grace period is not enough."""
        process, self.process = self.process, None
        process.send_signal(signal)
        return process.wait(self.spec.get("terminationGracePeriodSeconds", 30))

    def passes(self, kind):
        """Whether a probe succeeds now."""
        probe = self.container[f"{kind}Probe"]
        wanted = probe.get("httpGet") or probe["tcpSocket"]
        ports = self.container["ports"]
        [port] = [it["containerPort"] for it in ports if it["name"] == wanted["port"]]
        seconds = probe.get("timeoutSeconds", 1)
        if self.process is None:
            return False
        try:
            if "path" not in wanted:
                socket.create_connection((self.address, port), seconds).close()
                return True
            # The kubelet checks no certificate, and shows none.
            handlers = [urllib.request.HTTPSHandler(context=ssl._create_unverified_context())]
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), *handlers)
            url = f"{wanted['scheme'].lower()}://{self.address}:{port}{wanted['path']}"
            return opener.open(url, timeout=seconds).status == 200
        except (OSError, urllib.error.URLError):
            return False


def filled(text, variables):
    return re.sub(r"\$\((\w+)\)", lambda name: variables[name[1]], text)


class Site:
    """To be used in a network and with mounts of its own."""

    def __init__(self, folder, root, image, objects):
        self.folder, self.root, self.image = folder, root, image
        self.services = [it for it in objects if it["kind"] == "Service"]
        secrets = [it for it in objects if it["kind"] == "Secret"]
        self.secrets = {it["metadata"]["name"]: it["data"] for it in secrets}
        self.pods = {}
        for workload in (it for it in objects if it["kind"] == "StatefulSet"):
            first = workload["spec"].get("ordinals", {}).get("start", 0)
            for ordinal in range(first, first + workload["spec"]["replicas"]):
                pod = Pod(self, workload, ordinal)
                self.pods[pod.name] = pod
        self.hosts, self.addresses_given = folder / "hosts", 1
        self.hosts.write_text("")
        run("mount", "-t", "tmpfs", "none", "/run")
        run("mount", "--bind", self.hosts, "/etc/hosts")
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "pods", "up", "type", "bridge")
        # Its own, or it would change with the pods.
        run("ip", "link", "set", "pods", "address", "02:00:00:00:00:01")
        run("ip", "address", "add", f"{NETWORK}.1/24", "dev", "pods")
        threading.Thread(target=self.keep_names, daemon=True).start()

    def connect(self, pod):
        self.addresses_given += 1
        name, pod.address = f"pod{self.addresses_given}", f"{NETWORK}.{self.addresses_given}"
        run("ip", "netns", "add", name)
        peer = ["peer", "eth0", "netns", name]
        run("ip", "link", "add", name, "up", "master", "pods", "type", "veth", *peer)
        run("ip", "-n", name, "address", "add", f"{pod.address}/24", "dev", "eth0")
        run("ip", "-n", name, "link", "set", "eth0", "up")
        return name

    def keep_names(self):
        while True:
            lines = []
            for service in self.services:
                name, spec = service["metadata"]["name"], service["spec"]
                selector = spec["selector"].items()
                pods = [it for it in self.pods.values() if selector <= it.labels.items()]
                is_all = spec.get("publishNotReadyAddresses")
                pods = [it for it in pods if it.process and (is_all or it.passes("readiness"))]
                if spec.get("clusterIP") == "None":
                    lines += [f"{it.address} {it.name}.{name}" for it in pods if it.service == name]
                else:
                    lines += [f"{it.address} {name}" for it in pods[:1]]
            # In place and of one length: it is mounted, and read at any moment.
            with open(self.hosts, "r+") as file:
                file.write("\n".join(lines).ljust(1_000) + "\n")
            time.sleep(0.3)
