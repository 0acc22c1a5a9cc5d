"""The node behind a kit: found where it runs, or started, and brought into a cluster."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import time
import uuid
import weakref
from collections.abc import Callable, Iterator, Mapping
from importlib import metadata
from pathlib import Path
from typing import Any, TypeVar

from . import _native, _swarm
from .errors import IPFSConfigurationError, IPFSConnectionError, IPFSError, of_native
from .settings import CONFIG_VARIABLE, FOLDERS, VARIABLES, Settings

#: Seconds that a node may take to answer after its start, on a machine that has much else to do.
START_WITHIN = 90.0
#: Seconds that a node may take to stop in order.
STOP_WITHIN = 30.0
#: The port of members, where it is free.
PORT = 4701
#: Names the program, where none is installed with the packages.
PROGRAM_VARIABLE = "IPFS_KIT_PROGRAM"
#: What a node says while it runs, beside what it stores.
LOG = "node.log"
#: What the program says when another one has the folder.
FOLDER_IN_USE = "the folder is in use"

# How a node is.
GONE, STARTING, READY = "gone", "starting", "ready"

#: Most of a log that is shown for a node that did not start.
LOG_SHOWN = 2000


T = TypeVar("T")

#: By process and node; each lasts as long as somebody here uses it.
_HOLDS: weakref.WeakValueDictionary[tuple[int, int | None], _native.Hold] = weakref.WeakValueDictionary()


class Daemon:
    """The node of a folder. Every method may be called in a forked child too."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.folder = settings.folder
        self.node = _native.Node(self.folder, patience_s=settings.retry_for)
        #: The same, for looks at how the node is.
        self._look = _native.Node(self.folder)
        self._hold: _native.Hold | None = None

    def ask(self, operation: str, request: Mapping[str, Any] | None = None) -> Any:
        """Runs an operation of the registry. The answer is what the node says."""
        text = json.dumps(dict(request or {}))
        return json.loads(self.with_node(lambda node: node.call(operation, text)))

    def with_node(self, work: Callable[[_native.Node], T]) -> T:
        """Has something done, by a new run of the node if there is none: then nothing was sent before."""
        try:
            return work(self.node)
        except _native.NodeError as error:
            failure = of_native(error)
            if failure.code != "E_NO_NODE":
                raise failure from None
        self.attach()
        try:
            return work(self.node)
        except _native.NodeError as error:
            raise of_native(error) from None

    def attach(self) -> None:
        """Makes sure that the node runs, and goes on for as long as this is in use."""
        refuse_kubo(self.folder)
        state = self._state()
        if state == GONE:
            if not self.settings.auto_start:
                raise IPFSConnectionError(
                    f"no node is running in {self.folder}",
                    "E_NO_NODE",
                    f"start it: ipfs-kit up --folder {self.folder}",
                    True,
                )
            self._make()
            self._start()
        elif state == STARTING:
            late = f"the node in {self.folder} does not get ready"
            wait_until(lambda: self._state() == READY, START_WITHIN, late)
        self._hold = self._held()
        if self.settings.libp2p:
            _swarm.warn_if_missing(self.settings, json.loads(self._status())["ipfs"])

    def _status(self) -> str:
        try:
            return self.node.call("status")
        except _native.NodeError as error:
            raise of_native(error) from None

    def _held(self) -> _native.Hold:
        """One for all kits of this process: a node answers a bounded number of requests at a time."""
        key = (os.getpid(), process_of(self.folder))
        hold = _HOLDS.get(key)
        if hold is None:
            try:
                hold = _HOLDS[key] = self.node.hold()
            except _native.NodeError as error:
                raise of_native(error) from None
        return hold

    def release(self) -> None:
        """The node is not in use any more, as far as this goes."""
        self._hold = None

    def stop(self) -> None:
        """Ends the node in order, whoever started it."""
        self.release()
        pid = process_of(self.folder)
        if pid is None:
            return
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
        wait_until(lambda: _is_gone(pid), STOP_WITHIN, f"the node in {self.folder} does not stop")

    def join(self, token: str) -> None:
        """Brings the node into the cluster of a token. It keeps its blocks and pins, and is as before if that fails."""
        config = self.folder / "config.yaml"
        before = config.read_bytes()
        self.stop()
        try:
            place = ["--role", self.settings.role, "--join", "-"]
            run(["--folder", str(self.folder), "init", *place, *self._listen()], token)
            self.attach()
        except IPFSError:
            replace(config, before)
            (self.folder / "join.token").unlink(missing_ok=True)
            self.attach()
            raise

    def _state(self) -> str:
        """Whether it runs."""
        try:
            self._look.call("status")
            return READY
        except _native.NodeError as error:
            failure = of_native(error)
            # What breaks off is a node that ends.
            state = {"E_NO_NODE": GONE, "E_NOT_READY": STARTING, "E_IO": GONE}.get(failure.code)
            if state is None:
                raise failure from None
            return state

    def _make(self) -> None:
        """Makes the folder's node, unless there is one; one that somebody else is making is waited for."""
        arguments = ["--folder", str(self.folder), "init"]
        if self.settings.role == "master":
            arguments += ["--role", "master", *self._listen()]

        def is_made() -> bool:
            # The last file that is written.
            if (self.folder / "version").exists():
                return True
            if self.settings.role == "master":
                # The name of an earlier cluster in this directory.
                _note(self.folder).unlink(missing_ok=True)
            try:
                run(arguments)
            except IPFSError as error:
                if FOLDER_IN_USE not in error.message and not (self.folder / "version").exists():
                    raise
                return False
            return True

        wait_until(is_made, START_WITHIN, f"somebody else is making the node in {self.folder}")

    def _listen(self) -> list[str]:
        """Flags for a member. Several on one machine need a name and a port each."""
        if os.environ.get("IPFS_KIT_LISTEN"):
            # The node takes its address from the variable, so a port that is free here would not make the name unique.
            return ["--name", f"{socket.gethostname()[:55]}-{uuid.uuid4().hex[:8]}"]
        port = free_port()
        return ["--name", f"{socket.gethostname()}-{port}", "--listen", f"0.0.0.0:{port}"]

    def _swarm_variables(self) -> dict[str, str]:
        if not self.settings.libp2p:
            return {}
        return _swarm.variables(self.settings, run(["--folder", str(self.folder), "config", "show", "--origin"]))

    def _start(self) -> None:
        """Starts it apart from this process, and waits until it answers."""
        arguments = [program(), "--output", "json", "--folder", str(self.folder), "up"]
        if self.settings.role == "leecher":
            arguments += ["--idle-exit", f"{self.settings.idle_exit:g}s"]
        # Its own until it answers: another one that is started at the same moment has much to say as well.
        log = self.folder / f"{LOG}.{uuid.uuid4().hex}"
        pid = spawn(arguments, log, self._swarm_variables())
        ended = False

        def is_ready() -> bool:
            nonlocal ended
            if self._state() == READY:
                return True
            if not ended and _is_over(pid):
                ended = True
                failure = failure_in(_tail(log), f"the node in {self.folder} did not start")
                # One that was started at the same moment has the folder, and will answer.
                if FOLDER_IN_USE not in failure.message:
                    raise failure
            return False

        try:
            wait_until(is_ready, START_WITHIN, f"the node in {self.folder} does not get ready")
        finally:
            if ended or process_of(self.folder) not in (None, pid):
                log.unlink()
            else:
                log.replace(self.folder / LOG)


def process_of(folder: Path) -> int | None:
    """The node that answers in a folder."""
    with socket.socket(socket.AF_UNIX) as peer:
        try:
            # Through a descriptor, because the full path may exceed the 107 bytes of a socket address.
            directory = os.open(folder, os.O_PATH)
            try:
                peer.connect(f"/proc/self/fd/{directory}/api.sock")
            finally:
                os.close(directory)
        except (FileNotFoundError, NotADirectoryError, ConnectionError):
            return None
        credentials = peer.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
    return int(struct.unpack("3i", credentials)[0])


def program() -> str:
    """The program that a node is."""
    named = os.environ.get(PROGRAM_VARIABLE)
    if named:
        return named
    with contextlib.suppress(metadata.PackageNotFoundError):
        for file in metadata.files("ipfskit-node") or []:
            if file.name == "ipfs-kit":
                return os.path.realpath(file.locate())
    found = shutil.which("ipfs-kit")
    if found:
        return found
    raise IPFSConfigurationError("ipfs-kit is not here", "E_CONFIG", "pip install ./python/node in a clone of the repository")


def run(arguments: list[str], text: str = "", variables: Mapping[str, str] | None = None) -> Any:
    """Runs a command of the program to its end; what it prints, as a value."""
    command = [program(), "--output", "json", *arguments]
    env = {**environment(), **(variables or {})}
    done = subprocess.run(command, input=text, capture_output=True, text=True, env=env, check=False)
    if done.returncode == 0:
        return json.loads(done.stdout) if done.stdout.strip() else None
    raise failure_in(done.stderr, f"ipfs-kit {arguments[2]} failed")


def failure_in(said: str, otherwise: str) -> IPFSError:
    """The error with which a command of the program has ended."""
    lines = [line for line in said.splitlines() if line.startswith('{"error"')]
    if not lines:
        return IPFSError(f"{otherwise}: {said.strip()}", "E_START")
    error = json.loads(lines[-1])["error"]
    message = ": ".join([error["message"], *error["causes"]])
    return IPFSError(message, error["code"], error["hint"], error["retryable"])


def spawn(arguments: list[str], log: Path, variables: Mapping[str, str] | None = None) -> int:
    """Starts a process that outlives this one and hears none of its signals."""
    env = {**environment(), **(variables or {})}
    # Not `os.posix_spawn`: it cannot start a session in a Python that was built for an old glibc, as conda-forge's is.
    with open(os.open(log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as output:
        process = subprocess.Popen(
            arguments, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=env, start_new_session=True
        )
    # The caller waits by process ID. This keeps `subprocess` from reaping the process, or warning that it still runs.
    process.returncode = 0
    return process.pid


def environment() -> dict[str, str]:
    """That of a node: what kits are told by theirs is not for it."""
    own = {*VARIABLES, CONFIG_VARIABLE, PROGRAM_VARIABLE}
    return {name: value for name, value in os.environ.items() if name not in own}


def wait_until(is_so: Callable[[], bool], within: float, otherwise: str) -> None:
    """Looks again and again, at first at once, later less often."""
    end, pause = time.monotonic() + within, 0.005
    while not is_so():
        if time.monotonic() > end:
            raise IPFSConnectionError(otherwise, "E_TIMEOUT", "its log says how far it is", True)
        time.sleep(pause)
        pause = min(pause * 1.5, 0.1)


def refuse_kubo(folder: Path) -> None:
    """Another program's repository is never written to."""
    if (folder / "datastore_spec").exists():
        raise IPFSConfigurationError(
            f"{folder} is a repository of Kubo",
            "E_CONFIG",
            "name another folder as ipfs_path; `ipfs dag export CID | ipfs-kit dag import -` brings content over",
        )


def free_port() -> int:
    """The usual port, or any that is free."""
    for port in (PORT, 0):
        with socket.socket() as listener:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            with contextlib.suppress(OSError):
                listener.bind(("0.0.0.0", port))
                return int(listener.getsockname()[1])
    raise IPFSConfigurationError("no port is free", "E_PORT_IN_USE")


def remember_master(folder: Path, cluster_name: str) -> None:
    """Lets this user's workers on this machine find the cluster."""
    note = _note(folder)
    # A kit that attaches without a name must not open a named cluster to the workers of every other.
    if not cluster_name and note.exists():
        return
    note.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    replace(note, json.dumps({"folder": str(folder), "cluster_name": cluster_name}).encode())


def replace(path: Path, content: bytes) -> None:
    """Writes a file whole or not at all. Several threads may do it at once."""
    draft = path.with_name(f".{path.name}.{uuid.uuid4().hex}")
    draft.touch(0o600)
    draft.write_bytes(content)
    draft.replace(path)


def masters(cluster_name: str) -> Iterator[Path]:
    """Folders of this user's masters on this machine whose cluster may be the one. One without a name may be any."""
    known = {Path(FOLDERS["master"]).expanduser(): ""}
    for note in _notes().glob("*.json"):
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
            told = json.loads(note.read_text())
            known[Path(told["folder"])] = str(told["cluster_name"])
    for folder, name in known.items():
        if name in ("", cluster_name) or not cluster_name:
            yield folder


def _note(folder: Path) -> Path:
    return _notes() / f"{hashlib.sha256(bytes(folder)).hexdigest()[:16]}.json"


def _notes() -> Path:
    state = os.environ.get("XDG_STATE_HOME") or "~/.local/state"
    return Path(state).expanduser() / "ipfs-kit" / "masters"


def _is_over(pid: int) -> bool:
    """Whether a process that was started here has ended."""
    try:
        return os.waitpid(pid, os.WNOHANG)[0] == pid
    except ChildProcessError:
        return True


def _is_gone(pid: int) -> bool:
    """The same for anybody's."""
    with contextlib.suppress(ChildProcessError):
        os.waitpid(pid, os.WNOHANG)
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    return False


def _tail(log: Path) -> str:
    try:
        return log.read_text(errors="replace")[-LOG_SHOWN:].strip()
    except OSError as error:
        return str(error)
