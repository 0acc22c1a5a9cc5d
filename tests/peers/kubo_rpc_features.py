"""The cases of kubo_rpc.sh that need more than the `ipfs` command: rights, restarts, other peers and raw requests."""

import json
import select
import socket
from concurrent.futures import ThreadPoolExecutor

from harness.nodes import http_request, listen_options, wait_for
from kubo_nodes import EMPTY_DIRECTORY, Rpc, kubo_rpc, on_both, own_rpc, stopped_kubo
from pinning_nodes import standalone
from servers import http_server

ABSENT = "QmT78zSuBmuS4z925WZfrqQ1qHaJ56DQaTfyMUF7F8ff5o"


def lines(rpc, *request, **options):
    status, body = rpc.post(*request, **options)
    assert status == 200, (request, body)
    return [json.loads(line) for line in body.splitlines()]


def error(rpc, *request, **options):
    status, body = rpc.post(*request, **options)
    assert status == 500, (request, status, body)
    return json.loads(body)["Message"]


def restarted(rpc):
    rpc.node.kill()
    return Rpc(rpc.node, rpc.node.up(bootstrap=None).port_of("kubo"))


def with_scope(rpc, scope):
    return rpc.with_token(rpc.node.call("api.token.create", name=scope, scopes=[scope])["token"])


def agree(network, work):
    kubo, own = on_both(network, work)
    differing = [pair for pair in zip(kubo, own, strict=True) if pair[0] != pair[1]]
    assert not differing, differing


def the_empty_directory_is_always_there(network):
    for command in (["ls"], ["pin/add"], ["files/cp", "/empty"]):
        lines(own_rpc(network), command[0], f"/ipfs/{EMPTY_DIRECTORY}", *command[1:], timeout="20s")


def a_kept_block_does_not_reveal_a_root_of_another_user(network):
    for init in ([], [*listen_options(), "--role", "master"]):
        rpc = own_rpc(network, *init)
        for name in (names := ["alice", "bob"]):
            rpc.node.call("user.add", name=name)
        tokens = [rpc.node.call("api.token.create", name=it, user=it, scopes=["pin", "files"]) for it in names]
        alice, bob = (rpc.with_token(it["token"]) for it in tokens)
        lines(alice, "files/mkdir", "/empty")
        file, directory = (it["Hash"] for it in lines(alice, "add", data=b"known", wrap_with_directory=True))
        for block, root in {EMPTY_DIRECTORY: lines(alice, "files/flush")[0]["Cid"], file: directory}.items():
            assert all(root not in lines(other, "block/rm", block)[0]["Error"] for other in (bob, rpc))
        assert directory in lines(alice, "block/rm", file)[0]["Error"]


def an_absent_root_is_reported_and_the_others_are_pinned(network):
    def work(rpc):
        # A header with the roots "abc" and "abd" as raw blocks, and the first of them.
        digests = [
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
            "a52d159f262b2c6ddb724a61840befc36eb30c88877a4030b65cbe86298449c9",
        ]
        cids = [bytes.fromhex(f"01551220{digest}") for digest in digests]
        header = b"\xa2eroots\x82" + b"".join(b"\xd8\x2a\x58\x25\0" + cid for cid in cids) + b"gversion\1"
        roots = lines(rpc, "dag/import", data=bytes([len(header)]) + header + b"\x27" + cids[0] + b"abc")
        return {it["Root"]["Cid"]["/"]: bool(it["Root"]["PinErrorMsg"]) for it in roots}, lines(rpc, "pin/ls")

    agree(network, work)
    source = network.own()
    car = source.run("dag", "export", source.add(network.directory(1)))
    # Without its last block: a length of two bytes, a CID and the file.
    assert "E_INCOMPLETE" in error(own_rpc(network), "dag/import", data=car[: -(2 + 36 + 100)])


def encodings_are_those_of_kubo(network):
    def work(rpc):
        verbs = "%b+%B+%v+%V+%c+%C+%h+%H+%L+%m+%M+%d+%D+%s+%S+%P+%%".replace("%", "%25")
        cids = f"arg={ABSENT}&arg=bafybeiffndsajwhk3lwjewwdxqntmjm4b5wxaaanokonsggenkbw6slwk4"
        for options in ("", "v=0", "v=1", "b=base36", "v=1&mc=raw&b=f", "v=0&mc=raw", "v=2", "b=zz"):
            status, body = http_request(rpc.port, "POST", f"/api/v0/cid/format?{cids}&f={verbs}&{options}")
            yield options, status, [json.loads(line) for line in body.splitlines()]
        for base in sorted(it["Name"] for it in lines(rpc, "multibase/list")[0] if it["Code"]):
            encoded = rpc.post("multibase/encode", data=b"\0text\n", b=base)[1]
            yield encoded, rpc.post("multibase/decode", data=encoded), rpc.post("multibase/transcode", data=encoded)

    agree(network, lambda rpc: list(work(rpc)))


def directories_are_sharded_as_configured(network):
    def work(rpc):
        for fanout in ([], ["--max-hamt-fanout=64"]):
            yield kubo.text("--api", rpc.multiaddr, "add", "-Qr", *fanout, directory)
        for number in range(12):
            lines(rpc, "files/write", f"/d/{number}", create=True, parents=True, data=b"x")
        lines(rpc, "files/write", "/d/large", create=True, data=bytes(1_500_000))
        yield lines(rpc, "files/flush", "/d")
        lines(rpc, "files/rm", "/d/3")
        yield lines(rpc, "files/flush", "/d")

    settings = {"UnixFSHAMTDirectorySizeThreshold": "100B", "UnixFSHAMTDirectoryMaxFanout": 16, "UnixFSFileMaxLinks": 3}
    kubo, own, directory = stopped_kubo(network), own_rpc(network), network.directory(30)
    # Kubo reads the threshold only when it starts.
    kubo.configure({"Import": settings})
    lines(own, "config", "Import", json.dumps(settings), json=True)
    results = [list(work(rpc)) for rpc in (kubo_rpc(kubo), own)]
    assert results[0] == results[1], results


def offline_reads_only_from_the_cluster(network):
    rpc, kubo = own_rpc(network), network.kubo()
    rpc.node.connect(kubo)
    tree, file = kubo.add(network.directory(2)), kubo.add(network.file(600_000))
    for command in ("ls", "get", "refs", "block/get", "block/stat", "dag/get", "dag/export", "files/stat", "pin/add"):
        status, body = rpc.post(command, f"/ipfs/{tree}", offline=True)
        assert status == (200 if command == "refs" else 500) and tree.encode() in body, (command, body)
    assert rpc.node.bytes_received() == 0
    lines(rpc, "block/stat", file)
    received = rpc.node.bytes_received()
    for command in (["cat"], ["dag/stat"], ["pin/add"], ["files/cp", "/copy"]):
        error(rpc, command[0], f"/ipfs/{file}", *command[1:], offline=True)
    assert rpc.node.bytes_received() == received
    lines(rpc, "pin/add", file)
    assert rpc.post("cat", file, offline=True) == (200, kubo.run("cat", file))


def waiting_requests_block_nobody(network):
    def wait(count):
        for _ in range(count):
            connection = network.enter_context(socket.create_connection(("127.0.0.1", rpc.port)))
            connection.sendall(f"POST /api/v0/cat?arg={ABSENT} HTTP/1.1\r\nHost: node\r\n\r\n".encode())
            connection.settimeout(60)
            yield connection

    rpc, kubo = own_rpc(network), network.kubo()
    waiting = list(wait(256))
    wait_for("the want", lambda: rpc.node.call("bitswap.wantlist")["items"])
    assert rpc.post("cat", lines(rpc, "add", data=b"here")[0]["Hash"]) == (200, b"here")
    rpc.node.connect(kubo)
    assert rpc.post("cat", kubo.text("add", "-Q", stdin=b"there")) == (200, b"there")
    kubo.run("add", stdin=b"hello world\n")
    assert {connection.recv(12) for connection in waiting} == {b"HTTP/1.1 200"}

    rpc = own_rpc(network)
    rpc.node.environment["IPFS_KIT_KUBO_REQUESTS"] = "1"
    rpc = restarted(rpc)
    [refused], _, _ = select.select(list(wait(3)), [], [], 60)
    assert b"retry-after" in refused.recv(4096).lower() and lines(rpc, "version")


def webui_and_companion_work_with_the_network_off(network):
    rpc = own_rpc(network)
    rpc.node.stop()
    links = f"a.example=/ipns/b.example,b.example=/ipfs/{ABSENT}"
    rpc.node.start(["up"], {"IPFS_KIT_GATEWAY_DNSLINK": links}, lambda: rpc.node.run("status", check=False))
    rpc = Rpc(rpc.node, rpc.node.port_of("kubo"))
    assert lines(rpc, "stats/bw")[0]["TotalIn"] == 0 and not lines(rpc, "swarm/peers", verbose=True)[0]["Peers"]
    assert lines(rpc, "resolve", "/ipns/a.example", recursive=False, dhtt="5s") == [{"Path": "/ipns/b.example"}]
    name = lines(rpc, "key/gen", "my site")[0]["Id"]
    assert lines(rpc, "name/resolve", name, stream=True, offline=True) == []
    assert "could not resolve name" in error(rpc, "name/resolve", name, stream=True)
    lines(rpc, "config/replace", data=rpc.post("config/show")[1])


def configuration_changes_are_checked_and_durable(network):
    rpc, kubo = own_rpc(network), network.kubo()
    file, admin, reader = rpc.node.directory / "config.yaml", with_scope(rpc, "admin"), with_scope(rpc, "read")
    file.write_text(before := file.read_text() + "# mine\n")
    assert "E_NOT_PERMITTED" in error(rpc, "config", "Datastore.StorageMax", "1GB")
    assert "E_NOT_PERMITTED" in error(reader, "bootstrap/add", kubo.address())
    assert "IPFS_KIT_IPFS_LISTEN" in error(admin, "config", "Addresses.Swarm", "[]", json=True)
    wrong = {"Bootstrap": ["x"], "Import.UnixFSFileMaxLinks": 1, "Datastore.Spec": 1, "Identity.PeerID": "x"}
    wrong["Addresses.Gateway"] = "/ip4/192.0.2.1/tcp/8080"
    for key, value in wrong.items():
        error(admin, "config", key, json.dumps(value), json=True)
    error(admin, "config", "Addresses.Gateway", "/unix/no/such/socket")
    assert file.read_text() == before
    file.write_text("[")
    assert lines(rpc, "bootstrap/list") and "E_CONFIG" in error(rpc, "bootstrap/add", kubo.address())
    file.write_text(before)

    addresses = [f"/ip4/127.0.0.1/tcp/{port}/p2p/{rpc.node.id}" for port in range(1, 9)]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda address: lines(rpc, "bootstrap/add", address), addresses))
    lines(rpc, "bootstrap/rm", addresses.pop())
    lines(admin, "config", "Datastore.StorageMax", "1GB")
    lines(rpc, "config", "Import.CidVersion", "1", json=True)
    lines(rpc, "config/replace", data=b'{"Import": {"UnixFSFileMaxLinks": 9}}')
    peers = [{"ID": kubo.id, "Addrs": [kubo.address().partition("/p2p")[0]]}]
    lines(rpc, "config", "Peering.Peers", json.dumps(peers), json=True)
    rpc = restarted(rpc)
    assert sorted(lines(rpc, "bootstrap/list")[0]["Peers"]) == addresses and "# mine" in file.read_text()
    assert lines(rpc, "repo/stat")[0]["StorageMax"] == 10**9
    assert lines(rpc, "add", data=b"x")[0]["Hash"].startswith("bafk")
    wait_for("the peer", lambda: rpc.node.id in kubo.peers())
    lines(rpc, "config", "Peering", "{}", json=True)
    assert lines(rpc, "swarm/peering/ls") == [{"Peers": []}]


def rsa_keys_move_both_ways(network):
    rpc, kubo = own_rpc(network), network.kubo()
    for number, key_format in enumerate(["libp2p-protobuf-cleartext", "pem-pkcs8-cleartext"]):
        name, file = kubo.text("key", "gen", "--type=rsa", number), network.path()
        kubo.run("key", "export", "--format", key_format, "-o", file, number)
        assert rpc.node.import_key(number, file, key_format) == name
        assert rpc.node.run("key", "export", "--format", key_format, "-o", "-", number) == file.read_bytes()
    name = lines(rpc, "key/gen", "own", type="rsa")[0]["Id"]
    rpc = restarted(rpc)
    file.write_bytes(rpc.node.run("key", "export", "-o", "-", "own"))
    assert kubo.text("key", "import", "own", file) == name
    rpc.node.connect(kubo)
    rpc.node.wait_for_dht(1)
    lines(rpc, "name/publish", ABSENT, key="own", resolve=False)
    assert kubo.resolve(name) == f"/ipfs/{ABSENT}"


def remote_pins_leave_the_copies_of_the_cluster_alone(network):
    rpc, service = own_rpc(network), standalone(network)
    adding = ["pin/remote/service/add", "Offsite", service.url, service.token]
    assert "E_NOT_PERMITTED" in error(rpc, *adding)
    lines(rpc.with_token(rpc.node.token()), *adding)
    assert "already present" in error(rpc.with_token(rpc.node.token()), *adding)
    rpc = restarted(rpc)
    cid = rpc.node.add(network.file(10), "--remote", "offsite")
    [copy] = wait_for("the copy", lambda: service.find(status="pinned")["results"])
    added = [lines(rpc, "pin/remote/add", cid, service="offsite", name=name)[0] for name in "ab"]
    assert added == [{"Cid": cid, "Name": name, "Status": "pinned"} for name in "ab"]
    assert lines(rpc, "pin/remote/ls", service="offsite") == added[::-1]
    assert "--force" in error(rpc, "pin/remote/rm", service="offsite")
    assert "E_NOT_PERMITTED" in error(with_scope(rpc, "pin"), "pin/remote/rm", service="offsite", force=True)
    lines(rpc, "pin/remote/rm", service="offsite", force=True)
    by_id = json.dumps({"service": "offsite", "id": copy["requestid"]})
    assert "maintains" in rpc.node.error("call", "service.pin.rm", by_id)
    assert [it["requestid"] for it in service.find()["results"]] == [copy["requestid"]]
    service.node.stop()
    assert "E_REMOTE" in error(rpc, "pin/remote/ls", service="offsite")
    assert "E_CONFLICT" in error(rpc.with_token(rpc.node.token()), "pin/remote/service/rm", "offsite")
    rpc.node.call("remote.rm", name="offsite")
    rpc.node.run("remote", "add", "other", service.url, "--kind", "pinning")
    assert "E_NOT_PERMITTED" in error(rpc, "pin/remote/rm", service="other", force=True)
    lines(rpc.with_token(rpc.node.token()), "pin/remote/service/rm", "offsite")
    assert not list((rpc.node.directory / "remotes.tokens").iterdir()) and service.token.encode() not in rpc.node.logs()


def a_waiting_service_is_dialled_and_told_who_has_the_root(network):
    def respond(request):
        if request.command == "GET":
            return 200, {"count": len(pins), "results": pins}, {}
        fixed = {"requestid": "1", "status": "pinning", "created": "1", "delegates": [delegate.address()]}
        pins.append(fixed | {"pin": json.loads(request.body)})
        return 202, pins[-1], {}

    server, delegate, pins = network.kubo(), network.kubo(routing="none"), []
    master = network.member("--role", "master")
    worker = network.member("--name", "w", *master.join_options("worker"))
    worker.connect(server)
    worker.wait_for_dht(1)
    (credentials := master.directory / "remotes.credentials").touch(0o600)
    credentials.write_text("[p]\ntoken = mock\n")
    master.run("remote", "add", "p", http_server(network, respond), "--kind", "pinning")
    private = worker.add(network.file(10), "--remote", "p", "--meta", "ipfs-kit.public=false")
    wait_for("the holder dials", lambda: worker.id in delegate.peers(), seconds=30)
    cid = worker.add(network.file(10), "--remote", "p")
    wait_for("the announcement", lambda: worker.id in server.providers(cid), seconds=30)
    assert not server.providers(private)


CASES = [
    a_waiting_service_is_dialled_and_told_who_has_the_root,
    the_empty_directory_is_always_there,
    a_kept_block_does_not_reveal_a_root_of_another_user,
    an_absent_root_is_reported_and_the_others_are_pinned,
    encodings_are_those_of_kubo,
    directories_are_sharded_as_configured,
    offline_reads_only_from_the_cluster,
    waiting_requests_block_nobody,
    webui_and_companion_work_with_the_network_off,
    configuration_changes_are_checked_and_durable,
    rsa_keys_move_both_ways,
    remote_pins_leave_the_copies_of_the_cluster_alone,
]
