"""The operator that lib/operator.sh describes. It logs in with kopf's own reader of kubeconfigs."""

import os
import sys
from typing import Any

import kopf
from kubernetes import client, config

NAMESPACE = os.environ["NAMESPACE"]
IDENTITY = sys.argv[1]


@kopf.on.login()
def login(**arguments: Any) -> kopf.ConnectionInfo | None:
    return kopf.login_with_kubeconfig(**arguments)


@kopf.on.startup()
def configure(settings: kopf.OperatorSettings, **_: Any) -> None:
    settings.peering.lifetime = int(os.environ["LEASE_SECONDS"])
    print("started")


@kopf.on.create("example.com", "widgets")
@kopf.on.update("example.com", "widgets")
def reconcile(name: str, spec: kopf.Spec, patch: kopf.Patch, **_: Any) -> None:
    child = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"size": str(spec["size"])}}
    kopf.adopt(child)
    client.CoreV1Api().patch_namespaced_config_map(
        name, NAMESPACE, child, field_manager="widgets", _content_type="application/apply-patch+yaml"
    )
    print("reconciled")
    patch.status.update(size=spec["size"], operator=IDENTITY)


@kopf.on.delete("example.com", "widgets")
def finalize(name: str, **_: Any) -> None:
    print("finalized", name)


if __name__ == "__main__":
    # kopf takes its name in the peering from this variable.
    os.environ["POD_ID"] = IDENTITY
    config.load_kube_config()
    kopf.configure(verbose=True)
    if sys.argv[2:] == ["elect"]:
        kopf.run(namespaces=[NAMESPACE], peering_name="leader", priority=2 if IDENTITY == "first" else 1)
    else:
        kopf.run(namespaces=[NAMESPACE], standalone=True)
