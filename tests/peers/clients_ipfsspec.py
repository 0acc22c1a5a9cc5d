"""ipfsspec lists and reads through the gateway. Run by clients.sh with the argument PROGRAM."""

import os
import sys

import fsspec
from clients_node import expect, workspace

FILES = {"empty": b"", "hello world.txt": b"hello\n", "sub/large.bin": os.urandom(3 << 20)}


def main(program):
    with workspace(program) as (work, node):
        node.up()
        cid = node.add(FILES)
        fs = fsspec.filesystem("ipfs", gateway_addr=f"http://127.0.0.1:{node.port}")
        listed = {entry["name"].removeprefix(f"{cid}/"): (entry["type"], entry.get("size")) for entry in fs.ls(cid)}
        expect("ls", listed, {"empty": ("file", 0), "hello world.txt": ("file", 6), "sub": ("directory", None)})
        expect("find", fs.find(cid), [f"{cid}/{name}" for name in FILES])
        expect("info of a file with several blocks", fs.info(f"{cid}/sub/large.bin")["size"], 3 << 20)
        expect("cat", {name: fs.cat(f"{cid}/{name}") for name in FILES}, FILES)
        with fs.open(f"ipfs://{cid}/sub/large.bin") as file:
            file.seek((1 << 20) - 10)
            expect("open, seek and read", file.read(20), FILES["sub/large.bin"][(1 << 20) - 10 :][:20])
        fs.get_file(f"{cid}/sub/large.bin", work / "copy")
        expect("get_file", (work / "copy").read_bytes(), FILES["sub/large.bin"])
        expect("a missing path does not exist", fs.exists(f"{cid}/missing"), False)


if __name__ == "__main__":
    main(*sys.argv[1:])
