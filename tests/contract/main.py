"""The command line and the report. run.sh starts this in namespaces of its own."""

import argparse
import fcntl
import itertools
import shutil
import signal
import socket
import struct
import sys
import tempfile
import time
from pathlib import Path

import runner
from cluster import Cluster
from history import History
from plan import SEEDS_PER_CLUSTER, Plan, draw_plan, read, write

SIOCSIFFLAGS, IFF_UP = 0x8914, 1


def seed_range(text: str) -> range:
    first, end = map(int, text.split(".."))
    if not 0 <= first < end:
        raise ValueError(text)
    return range(first, end)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/contract/run.sh", allow_abbrev=False)
    add = parser.add_argument
    add("--program", required=True, type=Path, metavar="FILE", help="ipfs-kit, or ipfs-kit-power-loss")
    add("--seeds", type=seed_range, default="0..200", metavar="A..B", help="the histories, without B (default 0..200)")
    add("--minutes", type=float, default="inf", metavar="N", help="start no cluster that is likely to end later")
    add("--replay", type=Path, metavar="FILE", help="run the steps that a failure has printed")
    add("--patience", type=float, default=180, metavar="S", help="seconds until a check gives up (default 180)")
    add("--verbose", action="store_true", help="print each stage, and keep the logs and histories")
    return parser.parse_args()


def run_plan(options: argparse.Namespace, plan: Plan) -> int:
    """Returns the number of histories that have failed."""
    directory, began = Path(tempfile.mkdtemp(prefix="contract-")), time.monotonic()

    def log(stage: str) -> None:
        if options.verbose:
            print(f"{time.monotonic() - began:6.1f} s {stage}")

    with Cluster(options.program.resolve(), directory, plan.setup, options.patience) as cluster:
        histories = [History(cluster, seed) for seed in plan.seeds]
        violation = "\n  ".join(runner.run(cluster, plan, histories, log))
    outcomes = {step: "; ".join(texts) for it in histories for step, texts in it.outcomes.items()}
    steps = [(step, outcomes.get(step, "")) for step in plan.steps]
    acknowledged, seeds = list(outcomes.values()).count("ok"), f"seeds {plan.seeds[0]}..{plan.seeds[-1] + 1}"
    print(f"{seeds}: {acknowledged} of {len(outcomes)} requests acknowledged, {time.monotonic() - began:.0f} s")
    if not violation and acknowledged * 10 < len(outcomes):
        violation = "too few requests were acknowledged to test anything"
    (directory / "all.jsonl").write_text(write(plan.setup, steps))
    failed = [it for it in histories if it.violation]
    for history in failed:
        text = write(plan.setup, [it for it in steps if it[0].seed is None or it[0] in history.outcomes])
        (path := directory / f"{history.seed}.jsonl").write_text(text)
        print(f"FAILED seed {history.seed}: {history.stage}: {history.violation}\n{text}Repeat with --replay {path}")
    if violation:
        print(f"FAILED {seeds}: {violation}\nRepeat with --replay {directory / 'all.jsonl'}")
    if failed or violation or options.verbose:
        print(f"The logs of the nodes are in {directory}")
    else:
        shutil.rmtree(directory)
    return len(histories if violation else failed)


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    groups = itertools.groupby(options.seeds, lambda seed: seed // SEEDS_PER_CLUSTER)
    plans = [read(options.replay.read_text())] if options.replay else (draw_plan(list(it)) for _, it in groups)
    began, total, failed = time.monotonic(), 0, 0
    for count, plan in enumerate(plans, 1):
        failed += run_plan(options, plan)
        total += len(plan.seeds)
        if (time.monotonic() - began) * (count + 1) / count > 60 * options.minutes:
            break
    print(f"{total - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
