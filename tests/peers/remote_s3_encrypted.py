"""The cases of remote_s3.sh with an encrypted remote."""

import base64
import json
from pathlib import Path

from remote_nodes import KIB, MIB, REMOTE, URL, Member, Site, digests, eventually
from remote_proxy import count, flipped
from remote_s3_lifecycle import import_into_kubo, state_of
from remote_s3_losses import write

TEXT = b"a line that the bucket must not show\n"
BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"


def new_key(node: Member) -> str:
    return node.text("remote", "key", "gen")


def id_of(key: str) -> str:
    return key.partition("-")[0]


def give(site: Site, node: Member, *keys: str) -> Member:
    node.set_credentials({REMOTE: site.server.key}, keys)
    return node


def encrypted_master(site: Site, *options: str) -> tuple[Member, str]:
    master = site.master()
    key = new_key(master)
    site.add_remote(give(site, master, key).up(), "--encrypt", *options)
    return master, key


def failure(node: Member, *arguments: object) -> tuple[str, str]:
    """The code of a command that must fail, and all that it says."""
    text = node.error("--output", "json", *arguments)
    return json.loads(text.splitlines()[-1])["error"]["code"], text


def contents(site: Site) -> dict[str, bytes]:
    return {name: site.bucket.get(name) for name in site.bucket.sizes()}


def binary(cid: str) -> bytes:
    if cid.startswith("Qm"):
        return sum(BASE58.index(digit) * 58**at for at, digit in enumerate(reversed(cid))).to_bytes(34, "big")
    return base64.b32decode(cid[1:].upper() + "=" * (-len(cid[1:]) % 8))


def write_and_wait(site: Site, master: Member, path: str) -> str:
    before, root = site.objects("files").keys(), write(master, path)
    master.run("remote", "backup", REMOTE)
    eventually("the marker is replaced", lambda: len(now := site.objects("files")) == 1 and now.keys() != before)
    return root


def restore(site: Site, node: Member, *options: str) -> Member:
    node.run("cluster", "restore", "--remote", URL, *site.location, *options)
    node.up()
    eventually("the restored master leads", lambda: node.run("remote", "status", check=False) is not None)
    return node


def assert_keys_stay_secret(site: Site, *keys: str) -> None:
    for node in site.running():
        files = [it for it in node.directory.rglob("*") if it.is_file() and it != node.credentials_file]
        printed = [it for it in node.printed if it.strip().decode(errors="replace") not in keys]
        for content in node.logs(), *printed, *map(Path.read_bytes, files):
            for secret in (key.partition("-")[2] for key in keys):
                assert secret.encode() not in content and bytes.fromhex(secret) not in content


def encrypted_bucket_and_key_restore_everything(site: Site) -> None:
    master, key = encrypted_master(site, "--default")
    # No deletion may cause another backup.
    master.run("remote", "set", REMOTE, "--grace", "1h")
    # It has the bucket's credentials but no key, so it reads through the master.
    worker = site.joiner(master, "worker", "w1")
    site.join(worker)
    worker.run("remote", "check", REMOTE)
    tree, page = site.directory({"large": 3 * MIB + 17, "empty": 0}), site.directory({"index.html": KIB})
    (tree / "private-file-name").write_bytes(TEXT * 1000)
    cid = master.add(tree, "--name", "private-pin-name", "--replicas", 0)
    master.run("publish", page, "--name", "private-site-name")
    (published,), exported = (
        master.json("call", "site.ls")["items"],
        master.call("site.key.export", name="private-site-name"),
    )
    page_cid = published["versions"][0]["root"]
    master.run("pin", "add", page_cid, "--name", "page", "--remote", REMOTE)
    master.wait_until_stored(page_cid)
    private_files = [site.network.file(2 * MIB), site.network.file(100 * KIB)]
    private_cids = [master.add(private_files[0], "--private", "--replicas", 0)]
    master.run("files", "private", "true")
    master.run("user", "add", "owner")
    owner, owned = site.network.path(), site.network.file(KIB)
    owner.write_bytes(master.run("-q", "api", "token", "create", "owner", "--user", "owner", "--scope", "pin"))
    older_root = write_and_wait(site, master, "/private-path")
    backup = master.json("remote", "backup", REMOTE)["name"]
    pins, records = state_of(master)
    # The bucket has these, but the backup does not.
    root = write_and_wait(site, master, "/later")
    later = site.network.file(100 * KIB)
    later_cid = master.add(later, "--replicas", 0)
    private_cids.append(master.add(private_files[1], "--private", "--replicas", 0))

    private_cids.append(master.text("-q", "--token-file", owner, "add", owned, "--private"))
    private_files.append(owned)
    master.wait_until_stored(private_cids[-1])

    site.wait_until_empty(MIB)
    for node in master, worker:
        with site.reading_remote():
            site.assert_content(node, cid, tree)
    assert master.json("remote", "verify", REMOTE)["damaged"] == []
    cids = [cid, page_cid, older_root, root, later_cid, *private_cids]
    hidden = [TEXT, b"private-", b"ipfs-kit-", published["id"].encode(), *map(str.encode, cids), *map(binary, cids)]
    stored = contents(site)
    assert {name.split("/")[-2] for name in stored} == {"packs", "indexes", "backups", "files"}, list(stored)
    for name, content in stored.items():
        assert not [it for it in hidden if it in name.encode() or it in content], name
    assert_keys_stay_secret(site, key)

    for node in site.running():
        node.destroy()
    restored, stored = site.node("restored", "--role", "master"), contents(site)
    for wrong in [], [new_key(restored)]:
        before = digests(give(site, restored, *wrong).directory)
        code, text = failure(restored, "cluster", "restore", "--remote", URL, *site.location)
        assert code == "E_CONFIG" and f"needs the encryption key {id_of(key)}" in text, text
        assert digests(restored.directory) == before and contents(site) == stored

    restore(site, give(site, restored, key), "--backup", backup)
    assert not any(b"site key import" in it for it in restored.printed)
    now_pins, now_records = state_of(restored)
    assert (now_pins[cid], now_records) == (pins[cid], records) and page_cid in now_pins
    assert restored.json("remote", "reconcile", REMOTE, "--adopt")["damaged"] == []
    for root_cid, expected in (cid, tree), (page_cid, page), (later_cid, later):
        site.assert_content(restored, root_cid, expected)
    assert [restored.text("files", "read", it) for it in ("/private-path", "/later")] == ["/private-path", "/later"]
    for private_cid, expected in zip(private_cids, private_files, strict=True):
        site.assert_content(restored, private_cid, expected)
    assert restored.run("--token-file", owner, "cat", private_cids[-1]) == owned.read_bytes()
    restored.run("user", "add", "other")
    token = site.network.path()
    token.write_bytes(restored.run("-q", "api", "token", "create", "other", "--user", "other", "--scope", "read"))
    restored.run("--token-file", token, "block", "get", later_cid)
    for private_cid in *private_cids, root:
        assert restored.error_code("--token-file", token, "block", "get", private_cid) == "E_NOT_FOUND"
    assert restored.call("site.key.export", name="private-site-name") == exported
    next_cid = restored.add(site.directory({"index.html": KIB}))
    restored.call("site.publish", name="private-site-name", root=next_cid)
    assert restored.text("-q", "name", "resolve", published["id"]) == f"/ipfs/{next_cid}"
    (listed,) = restored.json("remote", "key", "ls", REMOTE)
    assert listed["packs"] >= sum("/packs/" in name for name in stored), listed


def encrypted_remotes_need_the_key_on_every_master(site: Site) -> None:
    master = site.master().up()
    second = site.joiner(master, "master", "m2")
    site.join(second)
    key, wrong = new_key(master), new_key(master)
    add = ("remote", "add", REMOTE, URL, *site.location)
    assert master.error_code(*add, "--encrypt") == "E_CONFIG"
    assert give(site, master, key).error_code(*add) == "E_CONFIG"
    assert master.error_code("remote", "add", "pins", site.proxy.url, "--kind", "pinning", "--encrypt") == "E_USAGE"
    give(site, second, wrong)
    code, text = failure(master, *add, "--encrypt")
    assert code == "E_CONFIG" and f"m2 lacks the encryption key {id_of(key)}" in text, text
    assert master.json("remote", "ls") == [] and not site.proxy.requests

    give(site, second, key)
    site.add_remote(master, "--encrypt")
    file, kept = site.network.file(2 * MIB), site.network.file(100 * KIB)
    cid, kept_cid = master.add(file, "--replicas", 0, "--remote", REMOTE), master.add(kept, "--remote", REMOTE)
    master.wait_until_stored(kept_cid)
    site.wait_until_empty(MIB)
    give(site, second, wrong)
    eventually("the status names the master", lambda: "m2 lacks" in str(master.usage()["error"]))
    eventually("its check fails", lambda: master.run("remote", "check", REMOTE, check=False) is None)
    assert master.error_code("remote", "key", "rotate", REMOTE, id_of(wrong)) == "E_CONFIG"
    # Only the leader uploads.
    master.add(site.network.file(KIB), "--replicas", 0, "--remote", REMOTE)

    give(site, master, wrong)
    eventually("the leader has the wrong key", lambda: master.run("remote", "verify", REMOTE, check=False) is None)
    with site.proxy.recording() as requests:
        assert master.error_code("remote", "verify", REMOTE) == "E_REMOTE"
        assert master.error_code("-y", "remote", "reconcile", REMOTE, "--delete") == "E_REMOTE"
        master.run("pin", "archive", kept_cid, "--no-wait")
        assert master.error_code("add", site.network.file(KIB), "--replicas", 0, "--remote", REMOTE) == "E_REMOTE"
    assert count(requests, "PUT") == count(requests, "DELETE") == 0, requests
    assert master.usage()["damaged_pins"] == 0 and master.pin(kept_cid)["replicas_live"] == 1

    for node in master, second:
        give(site, node, key)
    eventually("the pin is archived", lambda: master.is_archived(kept_cid))
    eventually("the error is cleared", lambda: master.usage()["error"] is None)
    with site.reading_remote():
        site.assert_content(second, cid, file)


def encrypted_objects_that_were_changed_are_detected(site: Site) -> None:
    master, key = encrypted_master(site)
    file = site.network.file(6 * MIB)
    cid = master.add(file, "--remote", REMOTE)
    master.wait_until_stored(cid)
    plain = site.network.path()
    master.run("remote", "decrypt", URL, *site.location, "--to", plain)
    names = sorted(name for name, size in site.packs().items() if size > MIB)[:5]
    packs = [site.bucket.get(site.prefix + name) for name in names]
    other_key = packs[4][:4] + bytes(8) + packs[4][12:]
    changed = [flipped(packs[0]), packs[1][: 64 * KIB + 60], packs[0], (plain / names[3]).read_bytes(), other_key]
    for name, content in zip(names, changed, strict=True):
        site.bucket.put(site.prefix + name, content)
    partial = master.json("remote", "decrypt", URL, *site.location, "--to", site.network.path(), status=4)
    assert [line.partition(":")[0] for line in partial["left_out"]] == names, partial
    damaged = master.json("remote", "verify", REMOTE, status=9)["damaged"]
    assert damaged and {it["name"] for it in damaged} <= set(names), damaged
    eventually("the packs are replaced", lambda: not site.packs().keys() & set(names))
    master.run("pin", "archive", cid)
    site.wait_until_empty()
    with site.reading_remote():
        site.assert_content(master, cid, file)

    backup = master.json("remote", "backup", REMOTE)["name"]
    master.run("remote", "decrypt", URL, *site.location, "--to", plain)
    master.destroy()
    restored = give(site, site.node("restored", "--role", "master"), key)
    command = ("cluster", "restore", "--remote", URL, *site.location)
    for forged in site.bucket.get(site.prefix + backup), (plain / backup).read_bytes():
        site.bucket.put(f"{site.prefix}backups/{'9' * 16}.backup", forged)
        assert restored.error_code(*command) == "E_CORRUPT"
    downgraded = site.prefix.replace(".enc/", "/")
    site.bucket.put(downgraded + backup, (plain / backup).read_bytes())
    renamed = downgraded.replace(f"/{REMOTE}-", "/other-")
    site.bucket.put(renamed + backup, (plain / backup).read_bytes())
    for prefix in downgraded, renamed:
        code, text = failure(restored, *command, "--prefix", Path(prefix).name)
        assert code == "E_CONFIG" and "is not encrypted" in text, text


def encrypted_keys_are_rotated(site: Site) -> None:
    node = site.node("alone")
    old, new = new_key(node), new_key(node)
    site.add_remote(give(site, node, old).up(), "--encrypt", "--default")
    first, second = site.network.file(2 * MIB), site.network.file(100 * KIB)
    first_cid = node.add(first, "--replicas", 0)
    write_and_wait(site, node, "/a")
    site.wait_until_empty()

    def keys() -> dict[str, dict[str, int]]:
        return {it["id"]: it for it in node.json("remote", "key", "ls", REMOTE)}

    assert node.error_code("remote", "key", "rotate", REMOTE, id_of(new)) == "E_CONFIG"
    assert give(site, node, old, new).error_code("remote", "key", "rotate", REMOTE, new) == "E_USAGE"
    node.run("remote", "key", "rotate", REMOTE, id_of(new))
    early = give(site, site.node("early"), new)
    report = early.json("cluster", "restore", "--remote", URL, *site.location, status=4)
    assert (report["key"], report["missing_keys"]) == (id_of(new), [id_of(old)]), report
    packs = site.packs()
    second_cid = node.add(second, "--replicas", 0)
    added = [site.bucket.get(site.prefix + name)[4:12].hex() for name in site.packs().keys() - packs.keys()]
    assert added == [id_of(new)] and keys()[id_of(new)]["is_current"], added
    assert all(keys()[id_of(old)][it] for it in ("is_needed", "packs", "backups", "markers")), keys()
    with site.reading_remote():
        site.assert_content(node, first_cid, first)

    give(site, node, new)
    eventually("the old key is missed", lambda: node.run("remote", "verify", REMOTE, check=False) is None)
    assert node.error_code("remote", "verify", REMOTE) == node.error_code("remote", "check", REMOTE) == "E_REMOTE"
    assert node.usage()["damaged_pins"] == 0
    give(site, node, old, new)
    eventually("the old key is back", lambda: node.run("remote", "verify", REMOTE, check=False) is not None)

    assert node.json("remote", "key", "reencrypt", REMOTE)["markers"] == 1
    eventually("no pack has the old key", lambda: not keys()[id_of(old)]["packs"])
    for _ in range(7):
        node.run("remote", "backup", REMOTE)
    assert not keys()[id_of(old)]["is_needed"], keys()
    assert {content[4:12].hex() for content in contents(site).values()} == {id_of(new)}
    assert_keys_stay_secret(site, old, new)
    node.destroy()
    restored = restore(site, give(site, site.node("restored"), new))
    assert restored.json("remote", "reconcile", REMOTE, "--adopt")["damaged"] == []
    assert restored.text("files", "read", "/a") == "/a"
    for cid, file in (first_cid, first), (second_cid, second):
        site.assert_content(restored, cid, file)


def encrypted_packs_are_decrypted_without_a_cluster(site: Site) -> None:
    master, key = encrypted_master(site)
    tree = site.directory({"large": 2 * MIB + 1, "a/small": KIB})
    cid = master.add(tree, "--replicas", 0, "--remote", REMOTE)
    # They are due together, and must not share a pack.
    files = [site.network.file(KIB) for _ in range(2)]
    public_cid, private_cid = (
        master.add(it, *more, "--remote", REMOTE) for it, more in zip(files, ([], ["--private"]), strict=True)
    )
    for it in public_cid, private_cid:
        master.wait_until_stored(it)
    backup, wrong, plain = master.json("remote", "backup", REMOTE)["name"], new_key(master), site.network.path()
    master.destroy()
    # From here on it has no data directory, only variables.
    variables = {"ACCESS_KEY_ID": site.server.key.id, "SECRET_ACCESS_KEY": site.server.key.secret}
    master.environment |= {f"AWS_{name}": value for name, value in variables.items()}
    command, variable = (
        ("remote", "decrypt", URL, *site.location, "--to", plain),
        f"IPFS_KIT_REMOTE_{REMOTE.upper()}_ENCRYPTION_KEY",
    )
    master.environment[variable] = wrong
    assert master.error_code(*command) == "E_CONFIG" and not plain.exists()
    master.environment[variable] = key
    written = master.json(*command)["written"]
    names = {it.replace("private/", "packs/") for it in digests(plain)}
    assert names == site.packs().keys() | site.objects("backups").keys()
    assert (master.json(*command)["existing"], plain.stat().st_mode & 0o777) == (written, 0o700)
    import_into_kubo(site, map(Path.read_bytes, (plain / "packs").iterdir()), {cid: tree, public_cid: files[0]})
    assert not any(files[1].read_bytes() in it.read_bytes() for it in (plain / "packs").iterdir())
    import_into_kubo(site, map(Path.read_bytes, (plain / "private").iterdir()), {private_cid: files[1]})
    assert site.node("restored", "--role", "master").json("cluster", "restore", plain / backup)["pins"] >= 1


CASES = [
    encrypted_bucket_and_key_restore_everything,
    encrypted_remotes_need_the_key_on_every_master,
    encrypted_objects_that_were_changed_are_detected,
    encrypted_keys_are_rotated,
    encrypted_packs_are_decrypted_without_a_cluster,
]
