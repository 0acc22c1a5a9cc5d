"""Garage and SeaweedFS on loopback, each with one bucket, and a minimal S3 client to look into it."""

import hashlib
import hmac
import json
import os
import secrets
import time
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import quote, urlencode
from xml.etree import ElementTree

from harness.nodes import Node, SetupError, free_ports, http_request

BUCKET = "bucket"
REGION = "test-region"


@dataclass(frozen=True)
class Key:
    """Random credentials, in the format that Garage requires."""

    id: str = field(default_factory=lambda: f"GK{secrets.token_hex(12)}")
    secret: str = field(default_factory=lambda: secrets.token_hex(32))


class Bucket:
    """The bucket on a loopback port. Requests are signed with AWS Signature Version 4."""

    def __init__(self, port: int, key: Key) -> None:
        self.port, self.key = port, key

    def signed_headers(self, method: str, path: str, query: str, body: bytes) -> dict[str, str]:
        now, digest = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body).hexdigest()
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": digest, "x-amz-date": now}
        names, scope = ";".join(headers), f"{now[:8]}/{REGION}/s3/aws4_request"
        lines = [method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", names, digest]
        text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(chr(10).join(lines).encode()).hexdigest()}"
        signature = f"AWS4{self.key.secret}".encode()
        for part in (*scope.split("/"), text):
            signature = hmac.digest(signature, part.encode(), "sha256")
        fields = f"Credential={self.key.id}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
        return headers | {"authorization": f"AWS4-HMAC-SHA256 {fields}"}

    def send(self, method: str, name: str = "", query: dict[str, str] | None = None, body: bytes = b"") -> bytes:
        path = quote(f"/{BUCKET}/{name}" if name else f"/{BUCKET}")
        encoded = urlencode(sorted((query or {}).items()), quote_via=quote)
        target = f"{path}?{encoded}" if encoded else path
        status, content = http_request(
            self.port, method, target, body, self.signed_headers(method, path, encoded, body)
        )
        if status >= 300:
            raise SetupError(f"{method} {target}: {status} {content[:500]!r}")
        return content

    def get(self, name: str) -> bytes:
        return self.send("GET", name)

    def put(self, name: str, content: bytes) -> None:
        self.send("PUT", name, body=content)

    def delete(self, name: str) -> None:
        self.send("DELETE", name)

    def sizes(self, prefix: str = "") -> dict[str, int]:
        """The size of each object below a prefix, by the rest of its name."""
        found, query = {}, {"list-type": "2", "prefix": prefix}
        while True:
            page = ElementTree.fromstring(self.send("GET", query=query))
            for item in page.iterfind("{*}Contents"):
                found[item.findtext("{*}Key").removeprefix(prefix)] = int(item.findtext("{*}Size"))
            if page.findtext("{*}IsTruncated") != "true":
                return found
            query["continuation-token"] = page.findtext("{*}NextContinuationToken")


class Server(Node):
    """An S3 server. `key` may read and write the bucket, and `reader` may only read it."""

    def __init__(self, command: list[str], directory: Path, port: int) -> None:
        super().__init__(command, directory)
        directory.mkdir()
        self.environment["HOME"] = str(directory)
        self.port, self.url = port, f"http://127.0.0.1:{port}"
        self.key, self.reader = Key(), Key()
        self.bucket = Bucket(port, self.key)

    def up(self) -> None:
        """Starts the server, and creates the bucket."""
        raise NotImplementedError

    def rclone(self, binary: Path, directory: Path, endpoint: str) -> Node:
        """rclone with its defaults, and this server as `server:`."""
        rclone = Node([str(binary), "--config", os.devnull, "--cache-dir", str(directory)], directory)
        settings = {
            "TYPE": "s3",
            "PROVIDER": "Other",
            "ENDPOINT": endpoint,
            "REGION": REGION,
            "ACCESS_KEY_ID": self.key.id,
            "SECRET_ACCESS_KEY": self.key.secret,
            "NO_CHECK_BUCKET": "true",
        }
        rclone.environment |= {f"RCLONE_CONFIG_SERVER_{name}": value for name, value in settings.items()}
        return rclone


class Garage(Server):
    def __init__(self, binary: Path, directory: Path, address: str = "127.0.0.1") -> None:
        port, rpc_port = free_ports(2)
        config = directory / "garage.toml"
        super().__init__([str(binary), "--config", str(config)], directory, port)
        self.environment["RUST_LOG"] = "warn"
        # Without an [admin] section, it exports neither metrics nor traces.
        config.write_text(f"""
            metadata_dir = "{directory}/meta"
            data_dir = "{directory}/data"
            replication_factor = 1
            rpc_bind_addr = "127.0.0.1:{rpc_port}"
            rpc_public_addr = "127.0.0.1:{rpc_port}"
            rpc_secret = "{secrets.token_hex(32)}"

            [s3_api]
            s3_region = "{REGION}"
            api_bind_addr = "{address}:{port}"
        """)

    def up(self) -> None:
        self.start(["server"], {}, lambda: self.run("status", check=False))
        node = self.run("node", "id", "--quiet").decode().partition("@")[0]
        self.run("layout", "assign", "--zone", "test", "--capacity", "100G", node)
        self.run("layout", "apply", "--version", "1")
        self.run("bucket", "create", BUCKET)
        for key, rights in (self.key, ["--read", "--write"]), (self.reader, ["--read"]):
            self.run("key", "import", "--yes", key.id, key.secret)
            self.run("bucket", "allow", *rights, "--key", key.id, BUCKET)


class SeaweedFs(Server):
    PARTS = ("s3", "master", "volume", "filer")

    def __init__(self, binary: Path, directory: Path) -> None:
        names = [f"{part}.port{kind}" for part in self.PARTS for kind in ("", ".grpc")]
        self.ports = dict(zip(names, free_ports(len(names)), strict=True))
        super().__init__([str(binary), f"-logdir={directory}"], directory, self.ports["s3.port"])

    def up(self) -> None:
        admin = Bucket(self.port, Key())
        rights = {admin.key: ["Admin"], self.key: ["Read", "List", "Write"], self.reader: ["Read", "List"]}
        identities = [
            {"name": key.id, "credentials": [{"accessKey": key.id, "secretKey": key.secret}], "actions": actions}
            for key, actions in rights.items()
        ]
        config = self.directory / "s3.json"
        config.write_text(json.dumps({"identities": identities}))
        options = self.ports | {
            "ip": "127.0.0.1",
            "ip.bind": "127.0.0.1",
            "dir": self.directory,
            "master.peers": "none",
            "master.telemetry": "false",
            "master.volumeSizeLimitMB": 256,
            "volume.max": 32,
            "volume.preStopSeconds": 0,
            "filer.localSocket": self.directory / "filer.sock",
            "s3": "true",
            "s3.config": config,
            "s3.localSocket": self.directory / "s3.sock",
            "s3.port.iceberg": 0,
        }

        def is_writable() -> bool:
            with suppress(OSError, SetupError):
                admin.send("PUT")
            # The API answers before the volume server has registered.
            with suppress(OSError, SetupError):
                self.bucket.put("probe", bytes(1 << 16))
                self.bucket.delete("probe")
                return True
            return False

        self.start(["server", *(f"-{name}={value}" for name, value in options.items())], {}, is_writable)

    def stop(self) -> None:
        # An orderly shutdown takes more than ten seconds.
        self.kill()
        # No option moves these sockets.
        for part in self.PARTS:
            Path(f"/tmp/seaweedfs-{part}-grpc-{self.ports[f'{part}.port.grpc']}.sock").unlink(missing_ok=True)


SERVERS = {"garage": Garage, "seaweedfs": SeaweedFs}
