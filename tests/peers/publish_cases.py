"""The cases of publish.sh."""

import base64
import hashlib
import json
import os
import shlex
import signal
import ssl
import subprocess
import sys
import time
from contextlib import closing
from unittest import mock

from clients_browser import FLAGS, HEADING_COLOR, Browser
from harness.nodes import IpfsKit, Node, free_port, variables, wait_for
from harness.runner import parser_of, run
from https_redirect import make_certificate
from namespaces_hosts import Host, lan
from servers import http_server, tls_proxy

LIFETIME_SECONDS = 10
LIFETIME = f"--lifetime={LIFETIME_SECONDS}s"
FILES = {"style.css": "h1 { color: rgb(0, 110, 120) }", ".well-known/security.txt": "Contact: nobody"}
HIDDEN = [".env", ".git/config", ".well-known/.env"]
NGINX = """
daemon off; master_process off; pid nginx.pid; events {}
http {
  access_log off;
  client_body_temp_path t; fastcgi_temp_path t; proxy_temp_path t; scgi_temp_path t; uwsgi_temp_path t;
  server { listen 127.0.0.1:%(port)d ssl default_server; ssl_reject_handshake on; return 421; }
  server {
    listen 127.0.0.1:%(port)d ssl; server_name localhost;
    ssl_certificate server.pem; ssl_certificate_key server.key;
    client_max_body_size 0;
    location / { proxy_pass http://127.0.0.1:%(api)d; proxy_http_version 1.1; proxy_set_header Host $http_host; }
  }
}
"""


class Certificate:
    """A server's certificate from a new private CA."""

    def __init__(self, network, *names):
        directory = network.path().parent
        make_certificate(directory, "ca")
        extensions = ["-addext", f"subjectAltName={','.join(names)}", "-addext", "basicConstraints=critical,CA:FALSE"]
        make_certificate(directory, "server", "-CA", "ca.pem", "-CAkey", "ca.key", *extensions)
        self.ca, self.file, self.key = (directory / name for name in ("ca.pem", "server.pem", "server.key"))


class Laptop(Node):
    """The CLI with an empty home directory."""

    json = IpfsKit.json

    def __init__(self, network, prefix=()):
        super().__init__([*prefix, str(network.options.program)], network.path())
        self.directory.mkdir()
        self.network = network
        self.environment |= {"HOME": str(self.directory), "XDG_CONFIG_HOME": str(self.directory / ".config")}

    def use(self, token, ca, *endpoints):
        (file := self.network.path()).write_text(token)
        self.run("context", "add", "prod", *endpoints, "--token-file", file, *(["--ca-file", ca] if ca else []))
        file.unlink()
        self.run("context", "use", "prod")
        return self


def new_token(node):
    return node.call("api.token.create", name="laptop", scopes=["admin"])["token"]


def site(network, title):
    directory, index = network.path(), f'<!DOCTYPE html><link rel="stylesheet" href="style.css"><h1>{title}</h1>'
    for name, text in (FILES | dict.fromkeys(HIDDEN, "secret") | {"index.html": index}).items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    return directory


class Cluster:
    """Three masters and a laptop, each on its own host. The first master is the leader and the first endpoint."""

    def __init__(self, network):
        self.network, self.masters, switch = network, [], lan(network)
        *self.hosts, self.client = (Host(switch) for _ in range(4))
        self.certificate = Certificate(network, *(f"IP:{it.address}" for it in self.hosts))
        tls = {"tls_certificate": self.certificate.file, "tls_key": self.certificate.key}
        settings = variables("api", tls | {"listen": "0.0.0.0:5443", "expose": "true"})
        settings |= variables("gateway", tls | {"listen": "0.0.0.0:8443"})
        for number, host in enumerate(self.hosts):
            init = self.masters[0].join_options("master") if number else ["--role", "master", "--replicas", "2"]
            init += ["--name", f"m{number}", "--listen", f"{host.address}:4100", "--advertise", f"{host.address}:4100"]
            self.masters.append(host.adopt(IpfsKit(network.options.program, network.path(), *init)))
            wait_for("a master joins", self.masters[-1].up(**settings).has_joined)
        first, endpoints = self.masters[0], (f"https://{it.address}:5443" for it in self.hosts)
        wait_for("three voters", lambda: [it["raft"] for it in first.json("node", "ls")] == ["voter"] * 3, pause=0.5)
        self.laptop = Laptop(network, self.client.prefix).use(new_token(first), self.certificate.ca, *endpoints)

    def browser(self):
        """Chromium on the laptop's host. It trusts the gateways' key."""
        key = subprocess.check_output(["openssl", "pkey", "-in", self.certificate.key, "-pubout", "-outform", "der"])
        trust = f"--ignore-certificate-errors-spki-list={base64.b64encode(hashlib.sha256(key).digest()).decode()}"
        rules = "".join(f"MAP {it.address} {it.address}, " for it in self.hosts)
        command = shlex.join([*self.client.prefix, "setpriv", "--inh-caps=-all", str(self.network.options.chromium)])
        (script := self.network.path()).write_text(f'#!/bin/sh\nexec {command} {trust} "$@"\n')
        script.chmod(0o700)
        with mock.patch("clients_browser.FLAGS", [*FLAGS, f"--host-resolver-rules={rules}MAP * ~NOTFOUND"]):
            browser = self.network.enter_context(closing(Browser(script, script.parent)))
        browser.open_tab()
        browser.call("Network.enable")
        browser.call("Network.setCacheDisabled", cacheDisabled=True)
        return browser


def assert_shows(browser, url, title):
    browser.visit(url)
    assert (text := browser.evaluate("document.body.innerText")) == title, f"{url} shows {text!r}, not {title!r}"
    assert browser.evaluate(HEADING_COLOR) == "rgb(0, 110, 120)"
    for name, expected in (FILES | dict.fromkeys(HIDDEN, 404)).items():
        found = browser.evaluate(f"fetch({json.dumps(name)}).then(it => it.ok ? it.text() : it.status)")
        assert found == expected, f"{name}: {found}"


def site_outlives_its_master(network):
    cluster = Cluster(network)
    laptop, browser, hosts = cluster.laptop, cluster.browser(), [it.address for it in cluster.hosts]
    laptop.run("doctor")
    first = laptop.json("publish", site(network, "one"), "--name=www", LIFETIME)
    urls = [f"https://{host}:8443/ipns/{first['id']}/" for host in hosts]
    assert first["url"] in urls, first
    assert_shows(browser, first["url"], "one")

    cluster.masters[0].kill()
    wait_for("a new leader", lambda: laptop.run("site", "ls", check=False), pause=0.5)
    laptop.run("--yes", "node", "rm", "m0")
    time.sleep(2 * LIFETIME_SECONDS)
    assert laptop.text("-q", "name", "resolve", "--nocache", first["id"]) == f"/ipfs/{first['root']}"
    for url in urls[1:]:
        assert_shows(browser, url, "one")
    for argument, title in [(site(network, "two"), "two"), ("--rollback", "one")]:
        url = laptop.text("-q", "publish", "--name=www", argument)
        assert url in urls[1:], url
        assert_shows(browser, url, title)
    assert [it.name for it in laptop.directory.iterdir()] == [".config"]


def frozen_first_endpoint(network):
    """Its kernel still accepts connections."""
    cluster = Cluster(network)
    network.callback(cluster.masters[0].kill)
    cluster.masters[0].process.send_signal(signal.SIGSTOP)
    assert cluster.laptop.json("--timeout=8s", "status")["name"] != "m0"
    name = cluster.laptop.json("publish", site(network, "one"), "--name=www")["id"]
    assert cluster.laptop.text("cat", f"/ipns/{name}/style.css") == FILES["style.css"]


def bad_certificate_gets_no_token(network):
    token, requests = new_token(network.own()), []
    server = http_server(network, lambda request: requests.append(str(request.headers)) or (400, "", {}))
    right, other = Certificate(network, "IP:127.0.0.1"), Certificate(network, "DNS:other.example")

    def error(served, ca, endpoints):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(served.file, served.key)
        ports = [tls_proxy(network, context, int(server.rpartition(":")[2])) for _ in range(endpoints)]
        return Laptop(network).use(token, ca, *(f"https://127.0.0.1:{it}" for it in ports)).error("site", "ls")

    # Several endpoints are probed first.
    for endpoints in (1, 2):
        for served, ca in [(right, None), (right, other.ca), (other, other.ca)]:
            message = error(served, ca, endpoints)
            assert not requests, requests
            assert "invalid peer certificate" in message and "--ca-file" in message, message
    error(right, right.ca, 1)
    assert token in requests[0], "the server would not have seen a token"


def through_nginx(network):
    """The proxy requires its name both in the handshake and in the Host header."""
    node = network.keep(IpfsKit(network.options.program, network.path()))
    node.up(IPFS_KIT_API_LISTEN="127.0.0.1:0", IPFS_KIT_GATEWAY_URL="https://www.example")
    certificate, port = Certificate(network, "DNS:localhost"), free_port()
    prefix = certificate.file.parent
    (prefix / "nginx.conf").write_text(NGINX % {"port": port, "api": node.port_of("api")})
    nginx = network.keep(Node(["nginx"], network.path()))
    nginx.start(["-e", "stderr", "-c", "nginx.conf", "-p", str(prefix)], {}, (prefix / "nginx.pid").exists)
    for token in (new_token(node), node.token()):
        laptop, directory = Laptop(network).use(token, certificate.ca, f"https://localhost:{port}"), site(network, "")
        (directory / "large").write_bytes(content := os.urandom(3 << 20))
        laptop.run("doctor")
        published = laptop.json("publish", directory, "--name=www")
        assert published["url"] == f"https://www.example/ipns/{published['id']}/", published
        assert laptop.run("cat", f"/ipns/{published['id']}/large") == content


def kubo_resolves_the_name(network):
    kubo = network.kubo()
    # Before the master, because Kubo's Bitswap can miss a peer that connects while it starts.
    reader = network.kubo(bootstrap=[kubo.address()])
    master = network.member("--role", "master", network="public", bootstrap=kubo.address())
    master.wait_for_dht(1)

    def await_record(published):
        command, path = ["name", "resolve", "--nocache", published["id"]], f"/ipfs/{published['root']}\n".encode()
        wait_for("Kubo resolves the name", lambda: reader.run(*command, check=False) == path, pause=0.5)

    await_record(first := master.json("publish", site(network, "one"), "--name=www", LIFETIME))
    assert reader.text("cat", f"/ipns/{first['id']}/style.css") == FILES["style.css"]
    time.sleep(LIFETIME_SECONDS)
    await_record(first)
    await_record(master.json("publish", site(network, "two"), "--name=www", "--lifetime=1h"))
    master.run("publish", "--name=www", "--rollback")
    await_record(first)
    # Otherwise the master could answer the lookup itself.
    master.stop()
    await_record(first)


CASES = [
    site_outlives_its_master,
    frozen_first_endpoint,
    bad_certificate_gets_no_token,
    through_nginx,
    kubo_resolves_the_name,
]

if __name__ == "__main__":
    sys.exit(run(parser_of("publish.sh", "--kubo", "--chromium"), CASES))
