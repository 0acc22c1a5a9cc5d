"""What deploy.sh has instead of a container engine: the image's files, a bridge with DNS, and containers."""

import itertools
import json
import os
import shlex
import shutil
import signal
import socket
import socketserver
import struct
import subprocess
import threading
from contextlib import suppress
from pathlib import Path

from harness.nodes import Node, wait_for
from namespaces_hosts import Namespace

REPOSITORY = Path(__file__).resolve().parents[2]
SYSTEM_FILES = [
    "/usr/lib/$HOSTTYPE-linux-gnu/{ld-linux-*,libc,libm,libgcc_s}.so.*",
    "/usr/share/{common-licenses,doc/{libc6,libgcc-s1,ca-certificates}}",
    "/etc/ssl/certs/ca-certificates.crt",
]
NAME_SERVER = "10.0.0.1"
TYPE_A, NXDOMAIN = 1, 3


def execute(*command):
    subprocess.run(command, check=True)


class Image:
    """Built from the Containerfile, with this machine's files in place of the Debian image."""

    def __init__(self, network):
        options, work = network.options, network.path().parent
        prebuilt, system = network.path().parent, network.path().parent
        execute("bash", "-c", f'cp -RL --parents {" ".join(SYSTEM_FILES)} "$0" && mkdir "$0/srv"', system)
        execute("strip", "-o", prebuilt / "ipfs-kit", options.program)
        shutil.copy(options.notices, prebuilt / "THIRD-PARTY-NOTICES")
        storage = [f"--root={work}/root", f"--runroot={work}/run", "--storage-driver=vfs"]
        buildah = Node([f"{options.buildah}/usr/bin/buildah", *storage], work)
        buildah.timeout_seconds = 600
        buildah.environment["LD_LIBRARY_PATH"] = ":".join(map(str, options.buildah.glob("**/lib/*-linux-gnu")))
        (work / "policy.json").write_text('{"default": [{"type": "insecureAcceptAnything"}]}')
        local = ["--pull-never", f"--signature-policy={work}/policy.json"]
        inputs = [f"--build-context=binary={prebuilt}", f"--build-context=system={system}"]
        buildah.run("build", *local, *inputs, "--format=docker", "--tag=localhost/ipfs-kit", REPOSITORY)
        self.config = json.loads(buildah.run("inspect", "localhost/ipfs-kit"))["Docker"]["config"]
        self.root = Path(buildah.text("mount", buildah.text("from", *local, "localhost/ipfs-kit")))


class Bridge:
    """It never reuses an address. Its name server answers with `resolve(name)`."""

    def __init__(self, network):
        self.numbers, self.resolve = itertools.count(2), lambda _name: []
        assert not subprocess.check_output(["ip", "link", "show", "up"]), "not in a new network namespace"
        for line in ("link set lo up", "link add pods up type bridge", f"address add {NAME_SERVER}/16 dev pods"):
            execute("ip", *line.split())
        # Otherwise the bridge takes the address of one of its ports, and changes it as they come and go.
        execute("ip", "link", "set", "pods", "address", "02:00:00:00:00:01")
        network.callback(execute, "sh", "-c", "ip link delete pods && ip link set lo down")
        server = network.enter_context(socketserver.UDPServer((NAME_SERVER, 53), self.answer))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        network.callback(server.shutdown)

    def answer(self, request, client, _server):
        (query, connection), labels, end = request, [], 12
        while length := query[end]:
            labels.append(query[end + 1 : end + 1 + length].decode().lower())
            end += 1 + length
        addresses = self.resolve(".".join(labels))
        # 0xC00C points to the name in the question. The TTL is that of CoreDNS in Kubernetes.
        record = struct.pack("!3HIH", 0xC00C, TYPE_A, 1, 30, 4)
        answers = [record + socket.inet_aton(address) for address in addresses if query[end + 2] == TYPE_A]
        header = query[:2] + struct.pack("!5H", 0x8580 | (0 if addresses else NXDOMAIN), 1, len(answers), 0, 0)
        connection.sendto(header + query[12 : end + 5] + b"".join(answers), client)

    def plug(self, namespace):
        number = next(self.numbers)
        address = f"10.0.{number // 256}.{number % 256}"
        execute("ip", *f"link add pod{number} up master pods type veth peer eth0 netns {namespace.pid}".split())
        namespace.network.callback(execute, "ip", "link", "delete", f"pod{number}")
        namespace.ip(f"address add {address}/16 dev eth0")
        namespace.ip("link set eth0 up")
        return address


class Container(Node):
    """The entry point as PID 1, without privileges, on a read-only root. `run` executes a command inside."""

    def __init__(self, network, name, arguments, variables, mounts, user=None, resolver=""):
        """`mounts` has triples of a source, a target and whether it is read-only."""
        super().__init__([], network.path())
        image, self.namespace, root = network.shared(Image), Namespace(network), self.directory
        self.name, self.address = name, network.shared(Bridge).plug(self.namespace)
        execute("cp", "--archive", "--link", image.root, root)
        root.chmod(0o755)
        (root / "etc/resolv.conf").write_text(f"nameserver {NAME_SERVER}\n{resolver}\n")
        (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{self.address} {name}\n")
        for directory in ("dev", "proc", "sys", *(target[1:] for _, target, _ in mounts)):
            (root / directory).mkdir(parents=True, exist_ok=True)
        devices = [(device, device, False) for device in ("/dev/null", "/dev/urandom")]
        script = [["hostname", name], *(["touch", f"{root}{device}"] for device, _, _ in devices)]
        for source, target, read_only in [(root, "", True), *devices, *mounts]:
            script.append(["mount", "--bind", "-r" if read_only else "-w", str(source), f"{root}{target}"])
        script += [["mount", "-t", "proc", "proc", f"{root}/proc"], ["mount", "-rt", "sysfs", "sysfs", f"{root}/sys"]]
        enter = ["setpriv", "--no-new-privs", "env", "-i", "HOME=/", *image.config["Env"]]
        enter += [f"{key}={value}" for key, value in variables.items()]
        enter += [shutil.which("chroot"), f"--userspec={user or image.config['User']}", "--groups=", str(root)]
        script.append(["exec", *enter, *image.config["Entrypoint"], *(arguments or image.config["Cmd"])])
        unshare = [*self.namespace.prefix, "unshare", "--mount", "--uts", "--pid", "--fork"]
        self.spawn([*unshare, "sh", "-ec", "\n".join(map(shlex.join, script))], {})
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        self.pid = int(wait_for(f"{name} is forked", children.read_text, pause=0.001))
        self.command = ["nsenter", f"--target={self.pid}", "--mount", "--net", "--uts", "--pid", *enter]
        network.keep(self)

    def signal(self, number):
        if self.is_running():
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def wait(self, seconds):
        """Returns the exit status. The address then stops answering."""
        status = self.process.wait(seconds)
        self.namespace.ip("link set eth0 down")
        return status

    def stop(self):
        self.signal(signal.SIGKILL)
        self.process.wait()

    def json(self, *arguments):
        return json.loads(self.run("ipfs-kit", "--output=json", *arguments))
