"""The nodes that gateway_compare.py runs: `Kubo` and `IpfsKit`.

Both have `serve`, which loads the content and returns the gateway's port, and `stop`. They listen on loopback only.
"""

import http.client
import json
import os
import re
import socket
import subprocess
import time
from contextlib import closing

GATEWAY_DOMAINS = ("example.com", "localhost")
TIMEOUT_SECONDS = 60


class SetupError(Exception):
    """A node could not be started or loaded."""


def wait_for(what, probe):
    """Returns the first true result of `probe`."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (result := probe()):
        if time.monotonic() > deadline:
            raise SetupError(f"not within {TIMEOUT_SECONDS} s: {what}")
        time.sleep(0.05)
    return result


class Node:
    def __init__(self, command, directory):
        self.command = command
        self.directory = directory
        self.log = directory.with_suffix(".log")
        self.process = None
        # The caller's own node and proxy must not get the test's requests.
        self.environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith("IPFS_") and not name.lower().endswith("_proxy")
        }

    def run(self, *arguments, stdin=b"", check=True):
        """Returns the standard output of a command, or None if it failed and `check` is false."""
        command = [*self.command, *map(str, arguments)]
        try:
            result = subprocess.run(
                command, input=stdin, capture_output=True, env=self.environment, timeout=TIMEOUT_SECONDS, check=False
            )
        except subprocess.TimeoutExpired as error:
            raise SetupError(str(error)) from None
        if result.returncode == 0:
            return result.stdout
        if check:
            raise SetupError(f"{' '.join(command)}: {result.stderr.decode(errors='replace').strip()}")
        return None

    def start(self, arguments, environment, find_port):
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                [*self.command, *arguments],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self.environment | environment,
            )

        def probe():
            if self.process.poll() is not None:
                raise SetupError(f"{self.command[0]} exited:\n{self.log.read_text(errors='replace')[-2000:]}")
            return find_port()

        return int(wait_for(f"the gateway of {self.command[0]} listens", probe))

    def stop(self):
        if self.process:
            self.process.terminate()
            try:
                self.process.wait(10)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()


class Kubo(Node):
    def __init__(self, binary, directory):
        super().__init__([str(binary)], directory)
        # Kubo also reads denylists from XDG_CONFIG_HOME.
        self.environment |= {"IPFS_PATH": str(directory), "IPFS_TELEMETRY": "off", "XDG_CONFIG_HOME": str(directory)}
        # Bound but not listening, so that a DNS query fails at once and stays on this machine.
        self.resolver = socket.socket()
        self.resolver.bind(("127.0.0.1", 0))
        # The test profile listens on loopback only, and turns off bootstrap peers, mDNS and AutoConf.
        self.run("init", "--profile=test")
        config = json.loads((directory / "config").read_text())
        config["Bootstrap"] = []
        config["DNS"]["Resolvers"] = {".": f"http://127.0.0.1:{self.resolver.getsockname()[1]}/"}
        subdomains = {"UseSubdomains": True, "InlineDNSLink": True, "Paths": ["/ipfs", "/ipns"]}
        config["Gateway"]["PublicGateways"] = dict.fromkeys(GATEWAY_DOMAINS, subdomains)
        (directory / "config").write_text(json.dumps(config))

    def text(self, *arguments, stdin=b""):
        return self.run(*arguments, stdin=stdin).decode().strip()

    def export_records(self, names):
        """Returns the IPNS records of `names`, a dictionary, under the same keys."""
        # `ipfs routing get` refuses to run offline, but the gateway serves the same bytes.
        port = self.start(["daemon", "--offline"], {}, self.find_port)
        records = {}
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)) as connection:
            for label, name in names.items():
                connection.request("GET", f"/ipns/{name}?format=ipns-record")
                response = connection.getresponse()
                records[label] = response.read()
                if response.status != 200:
                    raise SetupError(f"Kubo answered {response.status} for the record of {name}")
        super().stop()
        return records

    def serve(self, content):
        self.run("dag", "import", "--pin-roots=false", *content.cars, *content.incomplete_cars)
        # An offline Kubo stores invalid records too, and rejects them when it reads them.
        for name, path in (content.records | content.invalid_records).items():
            self.run("routing", "put", "--allow-offline", f"/ipns/{name}", path)
        (self.directory / "denylists").mkdir()
        (self.directory / "denylists" / "test.deny").write_bytes(content.denylist.read_bytes())
        dnslinks = ",".join(f"{name}:{path}" for name, path in content.dnslinks.items())
        return self.start(["daemon", "--offline"], {"IPFS_NS_MAP": dnslinks}, self.find_port)

    def find_port(self):
        found = re.search(
            r"Gateway server listening on \S+/tcp/(\d+).*Daemon is ready", self.log.read_text(), re.DOTALL
        )
        return found and found[1]

    def stop(self):
        super().stop()
        self.resolver.close()


class IpfsKit(Node):
    def __init__(self, binary, directory):
        super().__init__([str(binary), "--folder", str(directory)], directory)
        self.run("--api", "127.0.0.1:0", "init", "--listen", "127.0.0.1:0")

    def serve(self, content):
        environment = {
            "IPFS_KIT_GATEWAY_LISTEN": "127.0.0.1:0",
            "IPFS_KIT_GATEWAY_DOMAINS": ",".join(GATEWAY_DOMAINS),
            "IPFS_KIT_GATEWAY_DNSLINK": ",".join(f"{name}={path}" for name, path in content.dnslinks.items()),
        }
        port = self.start(["up"], environment, self.find_port)
        wait_for("the API answers", lambda: self.run("status", check=False))
        self.run("dag", "import", *content.cars)
        self.run("dag", "import", "--pin-roots=false", *content.incomplete_cars)
        for name, path in content.records.items():
            self.run("name", "import", name, path)
        for name, path in content.invalid_records.items():
            if self.run("name", "import", name, path, check=False) is not None:
                raise SetupError(f"name import accepted the invalid record {path.name}")
        if content.denylist.stat().st_size:
            self.run("deny", "import", content.denylist)
        return port

    def find_port(self):
        address = self.directory / "gateway.addr"
        return address.exists() and address.read_text().strip().rpartition(":")[2]
