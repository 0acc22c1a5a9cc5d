"""The cases of chart.sh."""

import json
import secrets
import ssl
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from urllib.request import HTTPSHandler, ProxyHandler, Request, build_opener

from harness.nodes import Node, free_ports, wait_for
from harness.runner import parser_of, run

PACKAGING = Path(__file__).resolve().parents[2] / "packaging"
CHART = [PACKAGING / "helm/ipfs-kit", "--set=image.repository=localhost/ipfs-kit"]
INGRESS = {"ingress": {"hosts": ["a.test", "*.ipfs.a.test"], "className": "any", "tlsSecret": "tls"}}
EVERY_OPTION = dict.fromkeys(["api", "gateway", "dashboard"], INGRESS) | {
    "bootstrap": False,
    "existingSecret": "own",
    "image": {"tag": "next", "pullSecrets": [{"name": "registry"}]},
    "monitoring": {"enabled": True, "rules": (PACKAGING / "monitoring/prometheus-rules.yml").read_text()},
    "settings": {"weight": 1000000, "labels": ["a", "b"], "gateway.dns": True},
    "masters": {
        "settings": {"gateway.dns": False},
        "storage": {"size": "2Ti", "className": "fast"},
        "spread": {"zones": None, "hosts": "DoNotSchedule"},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"operator": "Exists"}],
        "extraVolumes": [{"name": "remotes", "secret": {"secretName": "remotes"}}],
        "extraVolumeMounts": [{"name": "remotes", "mountPath": "/etc/remotes"}],
    },
}


def new_helm(network):
    """Helm without the caller's clusters and plugins."""
    helm = Node([str(network.options.helm)], network.path())
    helm.environment = {"HOME": str(helm.directory), "KUBECONFIG": f"{helm.directory}.json"}
    return helm


class ControlPlane:
    def __init__(self, network):
        def daemon(binary):
            return network.keep(Node([str(binary)], network.path()))

        work, options, (client, peer, port) = network.work, network.options, free_ports(3)
        self.url, self.token = f"https://127.0.0.1:{port}", secrets.token_hex()
        self.certificate, key, etcd = work / "apiserver.crt", work / "accounts.key", f"http://127.0.0.1:{client}"
        subprocess.run(["openssl", "genrsa", "-out", key], check=True, capture_output=True)
        (work / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        flags = f"""--data-dir={work}/etcd --listen-client-urls={etcd} --advertise-client-urls={etcd}
            --listen-peer-urls=http://127.0.0.1:{peer}"""
        daemon(options.etcd).spawn(flags.split(), {})
        flags = f"""--etcd-servers={etcd} --cert-dir={work} --token-auth-file={work}/tokens --secure-port={port}
            --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none
            --service-account-issuer={self.url} --service-account-key-file={key}
            --service-account-signing-key-file={key} --service-cluster-ip-range=10.0.0.0/24"""
        daemon(options.apiserver).start(flags.split(), {}, self.is_ready)

        self.helm = new_helm(network)
        cluster = {"server": self.url, "certificate-authority": str(self.certificate)}
        entries = {"cluster": cluster, "user": {"token": self.token}, "context": {"cluster": "test", "user": "test"}}
        config = {f"{kind}s": [{"name": "test", kind: entry}] for kind, entry in entries.items()}
        path = Path(self.helm.environment["KUBECONFIG"])
        path.touch(0o600)
        path.write_text(json.dumps(config | {"current-context": "test"}))
        flags = f"""--kubeconfig={path} --leader-elect=false --secure-port=0
            --controllers=statefulset,job,serviceaccount,garbagecollector,disruption,pvc-protection"""
        daemon(options.apiserver.with_name("kube-controller-manager")).spawn(flags.split(), {})

    def is_ready(self):
        with suppress(OSError):
            return self.request("GET", "api/v1/namespaces/default")

    def request(self, method, path, body=None):
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": content_type}
        request = Request(f"{self.url}/{path}", body and json.dumps(body).encode(), headers, method=method)
        https = HTTPSHandler(context=ssl.create_default_context(cafile=self.certificate))
        with build_opener(https, ProxyHandler({})).open(request, timeout=30) as response:
            return json.load(response)


class Namespace:
    """A new namespace at the restricted pod security level."""

    def __init__(self, network):
        self.server, self.name = network.shared(ControlPlane), f"test-{secrets.token_hex(4)}"
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        self.server.request("POST", "api/v1/namespaces", {"metadata": {"name": self.name, "labels": labels}})

    def list(self, resource, group="api/v1"):
        return self.server.request("GET", f"{group}/namespaces/{self.name}/{resource}")["items"]

    def wait_for_pods(self, count):
        wait_for(f"{count} pods", lambda: len(self.list("pods")) == count, pause=0.5)

    def helm(self, *arguments, values=None):
        """Fails on any warning. Marks the pods of hooks as succeeded, and returns their arguments after `scale`."""
        hooks = []

        def finish_hooks():
            for pod in self.list("pods?labelSelector=job-name&fieldSelector=status.phase=Pending"):
                hooks.append(" ".join(pod["spec"]["containers"][0]["args"]).partition(" scale ")[2])
                path = f"api/v1/namespaces/{self.name}/pods/{pod['metadata']['name']}/status"
                self.server.request("PATCH", path, {"status": {"phase": "Succeeded"}})
            return running.done()

        with ThreadPoolExecutor() as pool:
            arguments = [*arguments, f"--namespace={self.name}", *(["--values=-"] if values else [])]
            running = pool.submit(self.server.helm.execute, *arguments, stdin=json.dumps(values).encode())
            wait_for("helm exits", finish_hooks, pause=0.5)
        done = running.result()
        assert done.returncode == 0 and not done.stderr, done.stderr.decode()
        return hooks


def upgrades_and_rollbacks_keep_secrets_and_volumes(network):
    space = Namespace(network)
    assert space.helm("install", "ipfs-kit", *CHART) == []
    space.wait_for_pods(6)
    secret = "secrets?fieldSelector=metadata.name=ipfs-kit"
    generated = space.list(secret)[0]["data"]
    assert len(set(generated.values())) == 4

    def budgets():
        return [budget["status"]["expectedPods"] for budget in space.list("poddisruptionbudgets", "apis/policy/v1")]

    wait_for("each budget covers its role", lambda: budgets() == [3, 3], pause=0.5)
    space.helm("upgrade", "ipfs-kit", *CHART, "--set=masters.replicas=5,workers.replicas=4,bootstrap=false")
    space.wait_for_pods(9)
    assert space.list(secret)[0]["data"] == generated
    counts = "ipfs-kit-master- 3 ipfs-kit-worker- 3"
    assert space.helm("rollback", "ipfs-kit") == [counts, f"{counts} --remove"]
    space.wait_for_pods(6)
    space.helm("uninstall", "ipfs-kit")
    space.wait_for_pods(0)
    assert len(space.list("persistentvolumeclaims")) == 9
    space.helm("install", "ipfs-kit", *CHART)
    assert space.list(secret)[0]["data"] == generated


def options_are_accepted_with_the_longest_release_name(network):
    space, group = Namespace(network), "monitoring.coreos.com"
    # Stand-ins for the Prometheus Operator's definitions, which accept any field.
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    for kind, plural in [("PodMonitor", "podmonitors"), ("PrometheusRule", "prometheusrules")]:
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": versions}
        definition = {"metadata": {"name": f"{plural}.{group}"}, "spec": spec}
        space.server.request("POST", "apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    for command in ("install", "upgrade"):
        space.helm(command, "x" * 53, *CHART, values=EVERY_OPTION)
    space.wait_for_pods(6)
    assert len(space.list("ingresses", "apis/networking.k8s.io/v1")) == 3
    assert space.list("podmonitors", f"apis/{group}/v1")
    assert space.list("prometheusrules", f"apis/{group}/v1")[0]["spec"]["groups"]
    found = {item["name"]: item.get("value") for item in space.list("pods")[0]["spec"]["containers"][0]["env"]}
    names = ["WEIGHT", "LABELS", "GATEWAY_DNS", "STORAGE_MAX", "CLUSTER_MASTERS"]
    assert [found[f"IPFS_KIT_{name}"] for name in names] == ["1000000", "a,b", "false", "1842GiB", "0"], found
    assert found["IPFS_KIT_GATEWAY_URL"] == "https://a.test"


def the_schema_refuses_mistakes(network):
    helm = new_helm(network)
    helm.run("lint", "--strict", *CHART)
    mistakes = """masters.replicas=2 workers.replicas=-1 workers.replicas=null worker.replicas=3 image.repository=
        workers.storage.size=1GB settings.name=same settings.log.level=debug"""
    for mistake in mistakes.split():
        assert "schema" in helm.error("template", *CHART, f"--set={mistake}"), mistake


def the_chart_has_the_version_of_the_binary(network):
    version = subprocess.check_output([network.options.program, "version"], text=True).split()[1]
    assert f'"localhost/ipfs-kit:{version}"' in new_helm(network).text("template", *CHART)


CASES = [
    the_schema_refuses_mistakes,
    the_chart_has_the_version_of_the_binary,
    upgrades_and_rollbacks_keep_secrets_and_volumes,
    options_are_accepted_with_the_longest_release_name,
]

if __name__ == "__main__":
    sys.exit(run(parser_of("tests/peers/chart.sh", "--helm", "--apiserver", "--etcd"), CASES))
