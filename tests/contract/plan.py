"""Draws the steps of histories, and reads and writes them as JSON Lines.

Consecutive seeds share a cluster and its faults, which makes a history cheap. They share no content, and a seed has the
same steps and faults whichever others run with it.
"""

import json
import random
from collections.abc import Iterator
from dataclasses import asdict, dataclass, fields, replace
from importlib import import_module

from cluster import REMOTES, USERS, Setup
from dags import pool
from events import event
from faults import fault
from history import Step, Table, action

from model import OPERATOR

# Each of these adds to the tables when it is imported.
for module in [
    "actions_pins",
    "actions_forms",
    "actions_files",
    "actions_follows",
    "actions_private",
    "actions_sites",
    "actions_tasks",
    "restores",
    "teardown",
    "volumes",
]:
    import_module(module)

SEEDS_PER_CLUSTER = 10
ROUNDS = 4
BURSTS_PER_ROUND = 5
NAMES = ["", "a", "b", "a:b", ' ü/%2F&+"', "x" * 242]
PRODUCT_NAMES = ["recovered", "task 1 a", "pinning:1", "pinning-replaced:1"]
PRODUCT_NAMES += ["kubo", "kubo:", "kubo:a", "ipfs-cluster", "ipfs-cluster:a", "files"]


@dataclass
class Plan:
    setup: Setup
    steps: list[Step]

    @property
    def seeds(self) -> list[int]:
        return sorted({it.seed for it in self.steps if it.seed is not None})


def pick(rng: random.Random, table: Table, prefixes: tuple[str, ...] = ("",)) -> str:
    names = sorted(name for name in table if name.startswith(prefixes))
    return rng.choices(names, [table[name].weight for name in names])[0]


def draw_history(seed: int) -> Iterator[Step]:
    """A history uses only a few of the features, users, DAGs and names, so that its requests collide."""
    rng = random.Random(f"history {seed}")
    features = ("native", "store", *rng.sample(["kubo", "cluster", "pinning"], rng.choice([1, 1, 2])))
    features += tuple(
        rng.sample(["files", "follow", "site", "task", "remote", "remote", "private"], rng.choice([1, 2]))
    )
    users = rng.choice(
        [[OPERATOR], [OPERATOR], [OPERATOR, OPERATOR, *USERS]] + [[USERS[0]]] * ("remote" not in features)
    )
    dags = rng.sample(sorted(pool(seed).keys() - {"absent"}), rng.choice([2, 3])) + ["result"] * ("task" in features)
    names = rng.sample(NAMES, 2) + rng.choice([[], [""], ["@", *rng.sample(PRODUCT_NAMES, 2)]])
    standalone_share, remote_share = rng.choice([0, 0, 0.7]), 0.5 if "remote" in features else 0.05
    # It has its own generator, so that it leaves the other fields of a seed's steps as they are.
    layouts = random.Random(f"layouts {seed}")
    codes = layouts.choice([[""], ["", "", "spread", "2+1", "2+1"]])

    def draw(number: int, burst: int) -> Step:
        do = pick(rng, action, features)
        remote = rng.choice(REMOTES) if rng.random() < remote_share else ""
        return Step(
            number,
            do,
            seed,
            burst,
            shape=rng.choice(action[do].shapes),
            node=rng.randrange(4),
            standalone=rng.random() < standalone_share,
            user=rng.choice(users),
            dag=rng.choice(dags),
            other="absent" if rng.random() < 0.12 else rng.choice(dags),
            name=rng.choice(names),
            direct=not remote and rng.random() < 0.2,
            expiry=rng.choice(["", "", "", "", "", "soon", "late"]),
            replicas=rng.choice([None, None, 1, 0 if remote else 2]),
            remote=remote,
            layout=layouts.choice(codes),
        )

    pins: list[Step] = []

    def aim(step: Step) -> Step:
        """Most requests that need a claim refer to a recent pin, preferably one of the same API."""
        api, _, verb = step.do.partition("_")
        if verb in ("pin", "add", "import"):
            pins.append(step)
        elif verb == "publish":
            pins.append(replace(step, user=OPERATOR, name=f"site h{seed}"))
        elif verb in ("unpin", "update", "set", "move") and pins and rng.random() < 0.8:
            pin = rng.choice(([it for it in pins if it.do.startswith(api)] or pins)[-2:])
            return replace(step, user=pin.user, dag=pin.dag, name=pin.name, standalone=pin.standalone)
        return step

    for number in range(ROUNDS):
        for burst in range(BURSTS_PER_ROUND):
            yield (first := aim(draw(number, burst)))
            for _ in range(rng.choice([0, 0, 1, 2])):
                rival = replace(draw(number, burst), dag=first.dag, standalone=first.standalone)
                yield replace(rival, do=first.do, shape=first.shape, user=first.user) if rng.random() < 0.4 else rival


def draw_plan(seeds: list[int]) -> Plan:
    group = seeds[0] // SEEDS_PER_CLUSTER
    rng = random.Random(f"cluster {group}")
    masters, workers = rng.choice([(1, 2), (1, 2), (1, 1), (3, 0)])
    setup = Setup(masters, workers, rng.choice(["1", "1", "1-2", "2"]), rng.random() < 0.5, group % 3 == 1)
    steps = [step for seed in seeds for step in draw_history(seed)]

    def add(number: int, table: Table, do: str) -> None:
        percent = rng.randrange(10, 90) if table is fault else 0
        steps.append(Step(number, do, burst=percent, shape=rng.choice(table[do].shapes), node=rng.randrange(12)))

    last = ROUNDS - 1
    add(rng.randrange(last), event, "join")
    for number in range(ROUNDS):
        add(number, fault, pick(rng, fault))
        if number < last and rng.random() < 0.5:
            add(number, event, do := pick(rng, event))
            if do == "lose_packs":
                add(number + rng.choice([0, 1, 1]), event, "verify")
    teardown = ["unpin", "keep_only_files", "stop_workers", "free"]
    ending = [teardown, ["restore_bucket"], teardown, ["restore_file"]][group % 4]
    if "restore_file" in ending:
        add(last - rng.randrange(2), event, "backup")
    for do in ending:
        add(last, event, do)
    if rng.random() < 0.5:
        add(0, event, "choose_layouts")
    return Plan(setup, sorted(steps, key=lambda it: it.round))


def write(setup: Setup, outcomes: list[tuple[Step, str]]) -> str:
    lines = [asdict(setup)]
    for step, outcome in outcomes:
        line = {it.name: value for it in fields(step) if (value := getattr(step, it.name)) != it.default}
        lines.append(line | ({"outcome": outcome} if outcome else {}))
    return "".join(f"{json.dumps(line)}\n" for line in lines)


def read(text: str) -> Plan:
    setup, *lines = (json.loads(line) for line in text.splitlines() if line.strip())
    return Plan(Setup(**setup), [Step(**{key: it[key] for key in it if key != "outcome"}) for it in lines])
