"""Changes to mutable files, through the native and the Kubo API."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from actions_uploads import MULTIPART, multipart, uploadable
from dags import Tree
from history import Call, Directory, action

from client import Query, Refused


@contextmanager
def changing(call: Call, change: Callable[[Tree], Tree]) -> Iterator[str]:
    """Yields the path of the history's directory."""
    path = f"/h{call.history.seed}"
    directory = call.scope.directories.setdefault((call.step.user, path), Directory())
    with directory.lock:
        if len(directory.trees) > 1:
            raise Refused("the outcome of an earlier change is unknown")
        directory.trees.append(change(directory.trees[0]))
        try:
            yield path
        except Refused:
            directory.trees.pop()
            raise
        directory.trees.pop(0)


def without(tree: Tree, entry: str) -> Tree:
    return {path: data for path, data in tree.items() if not f"{path}/".startswith(f"{entry}/")}


def entry_of(call: Call) -> str:
    return "/file" if "" in uploadable(call).tree else "/directory"


@action(5, "native kubo overwrite", "files.write")
def files_write(call: Call) -> None:
    data, truncate = b"".join(uploadable(call).tree.values()), call.shape != "overwrite"
    query = {"create": True, "parents": True, "truncate": truncate}

    def change(tree: Tree) -> Tree:
        return tree | {"/file": data + (b"" if truncate else tree.get("/file", b"")[len(data) :])}

    with changing(call, change) as path:
        if call.shape == "kubo":
            body = multipart([("", data)])
            call.client.json("kubo", "POST /files/write", query | {"arg": f"{path}/file"}, body, MULTIPART)
        else:
            call.client.json("native", "PUT /files/write", query | {"path": f"{path}/file"}, data)


@action(6, "native kubo stored", "files.cp")
def files_copy(call: Call) -> None:
    dag, entry = uploadable(call), entry_of(call)
    copied = {entry + path: data for path, data in dag.tree.items()}
    is_stored = call.shape == "stored" and any(it.blocks == dag.blocks for it in call.model.promised())
    with (
        call.cluster.origin.offering(*([] if is_stored else [dag])),
        changing(call, lambda tree: without(tree, entry) | copied) as path,
    ):
        if call.shape == "kubo":
            call.client.json("kubo", "POST /files/cp", {"arg": [f"/ipfs/{dag.cid}", path + entry], "parents": True})
        else:
            call.client.call("files.cp", from_=f"/ipfs/{dag.cid}", to=path + entry, parents=True, replace=True)


@action(2)
def files_add(call: Call) -> None:
    data, entry = b"".join(uploadable(call).tree.values()), f"/added-{call.step.round}-{call.step.burst}"
    with changing(call, lambda tree: tree) as path:
        call.client.call("files.mkdir", path=path, parents=True)
    with changing(call, lambda tree: tree | {entry: data}):
        query = {"to-files": path + entry, "pin": False}
        call.client.json("kubo", "POST /add", query, multipart([("a", data)]), MULTIPART)


@action(2, "moved moved file", "files.mv")
def files_move(call: Call) -> None:
    target = f"/{call.shape}"
    with changing(call, lambda tree: without(tree, "/file") | {target: tree.get("/file", b"")}) as path:
        call.client.call("files.mv", from_=f"{path}/file", to=path + target)


@action(2, operations="files.rm")
def files_remove(call: Call) -> None:
    with changing(call, lambda tree: without(tree, entry_of(call))) as path:
        call.client.call("files.rm", path=path + entry_of(call), recursive=True)


@action(2, "chmod touch chcid mkdir", "files.chmod files.touch files.chcid files.mkdir")
def files_annotate(call: Call) -> None:
    requests: Query = {"chmod": {"mode": 0o750}, "chcid": {"cid_version": 1}, "mkdir": {"parents": True}}
    with changing(call, lambda tree: tree) as path:
        entry = "/directory" if call.shape in ("chcid", "mkdir") else entry_of(call)
        call.client.call(f"files.{call.shape}", path=path + entry, **requests.get(call.shape, {}))


@action(1, operations="files.reset")
def files_reset(call: Call) -> None:
    """The test never destroys a namespace's root while requests run, so this must change nothing."""
    call.client.call("files.reset")
