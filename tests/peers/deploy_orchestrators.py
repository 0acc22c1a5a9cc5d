"""Starts containers as Kubernetes would for the chart's output, and as Docker would for compose.yaml."""

import base64
import http.client
import json
import os
import re
import signal
import sys
import threading
import time
from contextlib import closing, suppress

from chart_cases import CHART, new_helm
from deploy_runtime import REPOSITORY, Bridge, Container, Image, execute
from harness.nodes import Node, wait_for

import yaml

DOMAIN = "storage.svc.cluster.local"
RESOLVER = f"search {DOMAIN} svc.cluster.local cluster.local\noptions ndots:5"
PATIENCE_SECONDS = 180


def get(address, port, path, headers=None, timeout=60):
    """Returns the body, or None unless the status is 200."""
    with closing(http.client.HTTPConnection(address, port, timeout=timeout)) as connection, suppress(OSError):
        connection.request("GET", path, headers=headers or {})
        response = connection.getresponse()
        return response.read() if response.status == 200 else None


class Orchestrator:
    """It restarts nothing: a member that exits by itself fails the case. As a context, it then prints the logs."""

    def __init__(self, network):
        self.network, self.members = network, {}
        network.shared(Bridge).resolve = self.resolve

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        for name, member in self.members.items() if error else []:
            print(f"--- {name} at {member.address}\n{member.log_tail()}", file=sys.stderr)

    def wait_until_ready(self):
        def probe():
            assert not (exited := [name for name, it in self.members.items() if not it.is_running()]), f"{exited=}"
            return all(map(self.is_ready, self.members.values()))

        wait_for("all members are ready", probe, PATIENCE_SECONDS, 1)

    def stop(self, *names, number=signal.SIGTERM):
        stopping = [self.members.pop(name) for name in names]
        for member in stopping:
            member.signal(number)
        for member in stopping:
            assert member.wait(90) == 0 or number == signal.SIGKILL, member.log_tail()


class Compose(Orchestrator):
    def __init__(self, network):
        super().__init__(network)
        compose = Node([str(network.options.compose), f"--file={REPOSITORY}/compose.yaml"], network.path())
        compose.environment = {"HOME": str(network.work), "DOCKER_HOST": f"unix://{network.work}/no-engine"}
        self.services = json.loads(compose.run("config", "--format=json"))["services"]
        self.image = network.shared(Image)

    def resolve(self, name):
        return [member.address] if (member := self.members.get(name)) else []

    def is_ready(self, member):
        return member.execute(*self.image.config["Healthcheck"]["Test"][1:]).returncode == 0

    def start(self, name):
        service, mounts = self.services[name], []
        assert service["read_only"] and "user" not in service
        for mount in service["volumes"]:
            volume = self.network.work / mount["source"]
            if not volume.exists():
                execute("cp", "--archive", f"{self.image.root}{mount['target']}", volume)
            mounts.append((volume, mount["target"], mount.get("read_only")))
        return Container(self.network, name, service["command"], service.get("environment", {}), mounts)

    def up(self):
        first = {name for service in self.services.values() for name in service.get("depends_on", [])}
        for job in map(self.start, first):
            assert job.wait(60) == 0, job.log_tail()
        for name in self.services.keys() - first:
            self.members[name] = self.start(name)


class Kubernetes(Orchestrator):
    def __init__(self, network):
        self.helm, self.values, self.objects = new_helm(network), [], []
        super().__init__(network)
        self.objects = self.render()
        # Kept over upgrades, as by the chart's `lookup`.
        self.secrets = {name: secret["data"] for name, secret in self.all("Secret").items()}

    def render(self):
        output = self.helm.run("template", "ipfs-kit", *CHART, "--namespace=storage", *self.values)
        return list(filter(None, yaml.safe_load_all(output)))

    def all(self, kind):
        return {item["metadata"]["name"]: item for item in self.objects if item["kind"] == kind}

    def secret(self, key, name="ipfs-kit"):
        return base64.b64decode(self.secrets[name][key]).decode()

    def endpoints(self, service):
        """Returns the pods behind a Service, and its port."""
        spec = self.all("Service")[service]["spec"]
        pods = [pod for pod in list(self.members.values()) if spec["selector"].items() <= pod.labels.items()]
        return [pod for pod in pods if pod.ready or spec.get("publishNotReadyAddresses")], spec["ports"][0]["port"]

    def resolve(self, name):
        host, _, service = name.removesuffix(f".{DOMAIN}").rpartition(".")
        pods = self.endpoints(service)[0] if name.endswith(DOMAIN) and service in self.all("Service") else []
        return [pod.address for pod in pods if not host or (host, service) == (pod.name, pod.subdomain)]

    def is_ready(self, member):
        return member.ready

    def secret_volume(self, source, group):
        volume = self.network.path()
        (volume / "..version").mkdir(parents=True)
        (volume / "..data").symlink_to("..version")
        for item in source["items"]:
            path = volume / item["path"]
            path.symlink_to(f"..data/{path.name}")
            path.write_text(self.secret(item["key"], source["secretName"]))
            path.chmod(source["defaultMode"] | 0o440)
        execute("chgrp", "-R", str(group), volume)
        volume.chmod(0o3777)
        return volume

    def claimed_volume(self, name, group):
        """Applies fsGroup at every mount, since a storage driver may ignore fsGroupChangePolicy."""
        volume = self.network.work / name
        (volume / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        for path in [volume, *volume.rglob("*")]:
            os.chown(path, -1, group)
            path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))
        return volume

    def start(self, name, owner):
        """`owner` is the spec of a StatefulSet or a Job."""
        template = owner["template"]
        [container], security = template["spec"]["containers"], template["spec"]["securityContext"]
        assert container["securityContext"]["readOnlyRootFilesystem"] and not template["spec"]["enableServiceLinks"]
        group, variables = security["fsGroup"], {}
        fields = {"metadata.name": name, "spec.nodeName": f"machine-{name[-1]}.{'long.' * 15}test"}
        for item in container.get("env", []):
            if "value" in item:
                variables[item["name"]] = re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], item["value"])
            else:
                variables[item["name"]] = fields.get(item["valueFrom"]["fieldRef"]["fieldPath"], "")
        volumes = {it["name"]: self.secret_volume(it["secret"], group) for it in template["spec"]["volumes"]}
        for claim in (it["metadata"]["name"] for it in owner.get("volumeClaimTemplates", [])):
            volumes[claim] = self.claimed_volume(f"{claim}-{name}", group)
        mounts = [(volumes[it["name"]], it["mountPath"], it.get("readOnly")) for it in container["volumeMounts"]]
        user = f"{security['runAsUser']}:{security['runAsGroup']}"
        pod = Container(self.network, name, container["args"], variables, mounts, user, RESOLVER)
        pod.template, pod.subdomain, pod.started, pod.ready = template, owner.get("serviceName"), False, False
        pod.labels = template["metadata"]["labels"] | {"statefulset.kubernetes.io/pod-name": name}
        for kind in container.keys() & {"startupProbe", "livenessProbe", "readinessProbe"}:
            threading.Thread(target=run_probe, args=(pod, container, kind), daemon=True).start()
        return pod

    def reconcile(self, only=""):
        """Scales the StatefulSets, and replaces outdated pods one by one. Starts only the pods that match `only`."""
        wanted = {}
        for name, item in self.all("StatefulSet").items():
            assert item["spec"]["podManagementPolicy"] == "Parallel"
            wanted |= {f"{name}-{ordinal}": item["spec"] for ordinal in range(item["spec"]["replicas"])}
        self.stop(*self.members.keys() - wanted.keys())
        for name in filter(re.compile(only).search, wanted.keys() - self.members.keys()):
            self.members[name] = self.start(name, wanted[name])
        for name in sorted(self.members, reverse=True):
            if self.members[name].template != wanted[name]["template"]:
                self.wait_until_ready()
                self.stop(name)
                self.members[name] = self.start(name, wanted[name])

    def run_hooks(self, objects, event):
        for job in objects:
            if job["kind"] == "Job" and event in job["metadata"]["annotations"]["helm.sh/hook"].split(","):
                pod = self.start(job["metadata"]["name"], job["spec"])
                if pod.wait(PATIENCE_SECONDS) != 0:
                    raise HookError(f"{pod.name}: {pod.log_tail()}")

    def upgrade(self, values):
        """Like `helm upgrade --wait --set VALUES`, but a hook gets only one attempt."""
        self.values = [f"--set={values}"]
        objects = self.render()
        self.run_hooks(objects, "pre-upgrade")
        self.objects = objects
        self.reconcile()
        self.wait_until_ready()
        self.run_hooks(objects, "post-upgrade")


class HookError(Exception):
    """A hook's job failed."""


def run_probe(pod, container, kind):
    probe, failures = container[kind], 0
    [port] = [port["containerPort"] for port in container["ports"] if port["name"] == probe["httpGet"]["port"]]
    while pod.is_running():
        if pod.started != (kind == "startupProbe"):
            passed = get(pod.address, port, probe["httpGet"]["path"], timeout=probe["timeoutSeconds"]) is not None
            failures = 0 if passed else failures + 1
            pod.started |= passed
            if kind == "readinessProbe":
                pod.ready = passed or (pod.ready and failures < probe["failureThreshold"])
            elif failures == probe["failureThreshold"]:
                print(f"{pod.name} failed its {kind}", file=sys.stderr)
                pod.signal(signal.SIGKILL)
        time.sleep(probe["periodSeconds"])
