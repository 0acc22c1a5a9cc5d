"""Tasks whose results are kept, and tasks that pin and unpin."""

import re
from contextlib import suppress
from typing import Any

from actions_uploads import uploadable
from dags import CHUNK_BYTES, Dag, binary
from history import WAIT_SECONDS, Call, action

from client import Client, Failed, Refused, require, retry
from model import ANY, OPERATOR, TASK, Claim, Grant

KEEP_MS, KEEP_MS_MIN = 604_800_000, 60_000


def finish(client: Client, number: int) -> Any:
    def attempt() -> Any:
        task = client.call("task.show", id=number)
        require(task["state"] in ("succeeded", "failed", "cancelled", "expired"), f"the task is {task['state']}")
        return task

    try:
        task = retry(attempt, WAIT_SECONDS)
    except Refused as error:
        raise Failed(f"after submitting: {error}") from error
    require(task["state"] == "succeeded", str(task))
    return task


@action(6, "one one each reduce retried", "task.run task.cancel task.retry")
def task_copy(call: Call) -> None:
    dag = uploadable(call)
    task = {"name": call.name[:100], "run": {"kind": "transform", "args": ["copy"]}}
    task |= {"each" if call.shape in ("each", "reduce") else "inputs": [dag.cid]}
    if call.shape == "reduce":
        task["reduce"] = task["run"]
    task["results"] = {"chunker": f"size-{CHUNK_BYTES}", "keep_ms": max(call.expiry_ms or KEEP_MS, KEEP_MS_MIN)}
    with call.cluster.origin.offering(dag), call.request() as request:
        number = call.client.call("task.run", **task)["id"]
        if call.shape == "retried":
            with suppress(Refused):
                call.client.call("task.cancel", id=number)
                call.client.call("task.retry", id=number)
        cid = finish(call.client, number)["result"]
        # Whatever the layout of the result, it has the chunks of the input.
        chunks = {cid: data for cid, data in dag.blocks.items() if len(data) == CHUNK_BYTES}
        grant = Grant(request, Claim(call.step.user, TASK, cid, str(number)), Dag(binary(cid), chunks))
        grant.is_expiring = call.step.expiry == "soon"
        call.model.grant(grant, "task .*")
    call.history.dags["result"] = call.client.export(cid)


@action(2, "pin unpin", "tasks.submit")
def task_claim(call: Call) -> None:
    api, cid, name = call.node.api, call.dag.cid, call.name[:100] or "a"
    with call.cluster.origin.offering(call.dag), call.request() as request:
        if call.shape == "pin":
            call.model.grant(Grant(request, Claim(OPERATOR, ANY, cid, name), call.dag), re.escape(name))
        else:
            call.model.withdraw_where(request, call.model.named(OPERATOR, cid, name))
        task = {"name": name, "run": {"kind": call.shape}, "inputs": [cid]}
        finish(api, api.call("tasks.submit", tasks=[task])["id"])
