"""The cases of kubo_rpc.sh. kubo_rpc_commands.txt describes its own syntax."""

import hashlib
import json
import os
import random
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from harness.nodes import TIMEOUT_SECONDS
from harness.runner import parser_of, run
from kubo_nodes import on_both
from kubo_rpc_features import CASES

INVOCATIONS_MIN = 150
LINE = re.compile(r"(?:(?P<name>[A-Z_0-9]+) = )?(?P<mode>same|sorted|fields|runs|fails|saves) +(?P<rest>.*)")


@dataclass
class Invocation:
    text: str
    name: str | None
    mode: str
    words: list[str]
    expected: str


@dataclass
class Result:
    status: int
    stdout: bytes
    stderr: str


def invocations():
    for text in Path(__file__).with_name("kubo_rpc_commands.txt").read_text().splitlines():
        if text and not text.startswith("#"):
            line = LINE.fullmatch(text)
            assert line, text
            command, _, expected = line["rest"].partition(" => ")
            yield Invocation(text, line["name"], line["mode"], shlex.split(command), expected)


def write_inputs(directory):
    generator = random.Random(1)
    files = {
        "empty": b"",
        "hello": b"hello world\n",
        "other": b"other\n",
        "loose": b"never pinned\n",
        "chunk": generator.randbytes(262_144),
        "large": generator.randbytes(1_500_000),
        "value.json": b'{"a":1,"b":{"c":[true,null,"text"]}}',
        "unsorted.json": rb'{"b":1,"a":[1,{"x":[]},[2,3],{}],"s":"<\u00e9\n\/\u2028[","f":1.50,"g":1e3}',
        "slash.json": b'{"a":{"/":"index.html"}}',
        "label.cbor": bytes.fromhex("a2616162ff416162d82a4700015500026869"),
        "tree/a.txt": b"a\n",
        "tree/.hidden": b"hidden\n",
        "tree/with space & 100%.txt": b"escaped\n",
        "tree/sub/b.bin": generator.randbytes(300_000),
        "tree/sub/grüße": b"not ASCII\n",
    }
    for name, data in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(data)
    (directory / "tree/vacant").mkdir()
    (directory / "tree/link").symlink_to("a.txt")
    (directory / "hello").chmod(0o640)
    os.utime(directory / "hello", (1_700_000_000, 1_700_000_000))


def saved(path):
    """Describes the files at or below `path`, so that two downloads can be compared."""
    lines = []
    for item in [path, *sorted(path.rglob("*"))] if path.is_dir() else [path]:
        if item.is_symlink():
            content = f"-> {item.readlink()}"
        elif item.is_file():
            content = hashlib.sha256(item.read_bytes()).hexdigest()
        else:
            content = "directory" if item.is_dir() else "missing"
        lines.append(f"{item.relative_to(path)} {content}")
    return "\n".join(lines).encode()


def play(network, rpc, script):
    """Runs the script in a directory of its own. Variables have this server's values."""
    directory = network.path()
    write_inputs(directory)
    # No repository is there, so a command can succeed only through the API.
    environment = rpc.node.environment | {"IPFS_PATH": str(directory / "none"), "IPFS_TELEMETRY": "off"}
    variables, results = {"SELF": rpc.node.id}, []
    for invocation in script:
        words = [re.sub(r"\$([A-Z_0-9]+)", lambda name: variables[name[1]], word) for word in invocation.words]
        target = directory / words.pop()[1:] if words[-1].startswith(">") else None
        source = directory / words.pop()[1:] if words[-1].startswith("<") else None
        done = subprocess.run(
            [network.options.kubo, "--api", rpc.multiaddr, *words],
            input=source.read_bytes() if source and source.exists() else b"",
            capture_output=True,
            cwd=directory,
            env=environment,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
        if target:
            target.write_bytes(done.stdout)
        if invocation.name:
            variables[invocation.name] = done.stdout.decode(errors="replace").strip() or "unset"
        stdout = saved(directory / invocation.expected) if invocation.mode == "saves" else done.stdout
        results.append(Result(done.returncode, stdout, done.stderr.decode(errors="replace")))
    return results


def field_types(result, names):
    try:
        value = json.loads(result.stdout)
        # Go writes a whole float without a fraction.
        return {name: type(value[name]).__name__.replace("float", "int") for name in names}
    except ValueError, KeyError, TypeError:
        return None


def difference(invocation, kubo, own):
    """Says how the results differ; None if they agree."""
    mode, expected = invocation.mode, invocation.expected
    if (kubo.status != 0) != (mode == "fails"):
        return "the script is wrong about Kubo's exit status"
    if own.status != kubo.status:
        return "the exit status differs"
    if mode == "fails":
        if expected not in kubo.stderr:
            return "the script is wrong about Kubo's message"
        if expected not in own.stderr or "Error: " not in own.stderr:
            return "the error message differs"
        if "support the option" in own.stderr or "supports the option" in own.stderr:
            return "it fails only because an option is refused"
    if mode == "fields":
        types = [field_types(result, expected.split()) for result in (kubo, own)]
        return None if types[0] and types[0] == types[1] else f"the fields differ: {types}"
    if mode == "runs":
        is_met = all(re.search(expected.encode(), result.stdout) for result in (kubo, own))
        return None if is_met else "the output does not match"
    outputs = [sorted(result.stdout.splitlines()) if mode == "sorted" else result.stdout for result in (kubo, own)]
    return None if outputs[0] == outputs[1] else "the output differs"


def ipfs_command(network):
    script = list(invocations())
    assert len(script) >= INVOCATIONS_MIN, len(script)
    results = on_both(network, lambda rpc: play(network, rpc, script))
    differences = 0
    for invocation, kubo, own in zip(script, *results, strict=True):
        if reason := difference(invocation, kubo, own):
            differences += 1
            print(f"{invocation.text}\n  {reason}", file=sys.stderr)
            for label, result in [("Kubo", kubo), ("ours", own)]:
                print(f"  {label}: {result.status} {result.stdout[:600]!r} {result.stderr[-300:]!r}", file=sys.stderr)
    assert differences == 0, f"{differences} of {len(script)} invocations differ"
    print(f"        {len(script)} invocations agree")


def options_of(command, path=""):
    yield path, {name for option in command["Options"] for name in option["Names"]}
    for below in command["Subcommands"]:
        yield from options_of(below, f"{path}/{below['Name']}")


def every_option_of_kubo_is_declared(network):
    """An undeclared option is ignored, which is right only if Kubo ignores it too."""
    kubo, own = on_both(network, lambda rpc: dict(options_of(json.loads(rpc.post("commands")[1]))))
    leaves = [path for path in own if not any(other.startswith(f"{path}/") for other in own)]
    missing = {path: names for path in leaves if (names := kubo[path] - own[path])}
    assert len(leaves) > 70 and not missing, missing


if __name__ == "__main__":
    sys.exit(run(parser_of("kubo_rpc.sh", "--kubo"), [ipfs_command, every_option_of_kubo_is_declared, *CASES]))
