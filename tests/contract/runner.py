"""Runs a plan on a cluster. A round is: the requests of all histories with a fault, then the checks, then events."""

import itertools
import threading
import time
from collections.abc import Callable

from checks import WrongHealth, check_all, intact
from cluster import Cluster, concurrently
from events import event
from faults import fault
from history import EXPIRY_MS, History, Step
from plan import Plan
from registry import check_registry

from client import Failed


def run_requests(cluster: Cluster, histories: list[History], steps: list[Step]) -> None:
    done = threading.Semaphore(0)
    requests = {it: [step for step in steps if step.seed == it.seed] for it in histories}

    def run_history(history: History) -> None:
        try:
            for _, group in itertools.groupby(requests[history], lambda it: it.burst):
                done.release(len(concurrently(history.run, group)))
                # A node that is down refuses at once, which would use up the round.
                if not all(it.is_ready for it in cluster.nodes):
                    time.sleep(1)
        except BaseException:
            done.release(len(steps))
            raise

    def run_faults() -> None:
        faults = [it for it in steps if it.do in fault]
        for _ in range(sum(map(len, requests.values())) * faults[0].burst // 100 if faults else 0):
            done.acquire()
        for step in faults:
            fault[step.do].run(cluster, step)

    concurrently(lambda it: run_history(it) if it else run_faults(), [None, *histories])


def run(cluster: Cluster, plan: Plan, histories: list[History], log: Callable[[str], None]) -> list[str]:
    """Returns the violations that belong to no single history."""
    stage, violations = "start", []

    def enter(following: str) -> None:
        nonlocal stage
        for history in histories:
            history.stage = history.stage if history.violation else following
        log(stage := following)

    try:
        cluster.start(with_standalone=any(it.standalone for it in plan.steps))
        check_registry(cluster)
        for number in sorted({it.round for it in plan.steps}):
            steps = [it for it in plan.steps if it.round == number]
            enter(f"round {number}, {' '.join(it.do for it in steps if it.do in fault)}")
            run_requests(cluster, intact(histories), steps)
            # Lets claims expire and holders release their replicas. What takes longer is seen by a later check.
            time.sleep(EXPIRY_MS["soon"] / 1000)
            enter(f"round {number}, checks")
            check_all(cluster, histories)
            for step in steps:
                if step.do in event and intact(histories):
                    enter(f"round {number}, {step.do}")
                    try:
                        event[step.do].run(cluster, histories, step)
                    except WrongHealth as error:
                        violations.append(f"{stage}: {error}")
    except Failed as error:
        violations.append(f"{stage}: {error}")
    return violations
