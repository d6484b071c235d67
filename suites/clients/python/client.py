"""The subcommands that lib/library.sh describes, with Kubernetes' Python client."""

import http.client
import io
import os
import sys
import tarfile
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml
from kubernetes import client, config, dynamic, stream, watch
from kubernetes.informer import ADDED, DELETED, MODIFIED, SharedInformer
from kubernetes.leaderelection import electionconfig, leaderelection
from kubernetes.leaderelection.resourcelock.leaselock import LeaseLock

NAMESPACE = os.environ["NAMESPACE"]
POD = "web"


def informer() -> None:
    maps = SharedInformer(client.CoreV1Api().list_namespaced_config_map, NAMESPACE, label_selector="watched")

    def print_cache(_changed: object) -> None:
        print("cache:", *sorted(f"{item.metadata.name}={item.data['value']}" for item in maps.cache.list()))

    for event in (ADDED, MODIFIED, DELETED):
        maps.add_event_handler(event, print_cache)
    maps.start()
    threading.Event().wait()


def apply(file: str) -> None:
    body = yaml.safe_load(Path(file).read_text())
    api = dynamic.DynamicClient(client.ApiClient())
    resource = api.resources.get(api_version=body["apiVersion"], kind=body["kind"])
    api.server_side_apply(resource, body=body, field_manager="clients")


def run_in_pod(script: str, data: bytes) -> Any:
    """Sends `data` as the script's whole input, and returns the connection when the script has ended."""
    connection = stream.stream(
        client.CoreV1Api().connect_get_namespaced_pod_exec,
        POD,
        NAMESPACE,
        command=["sh", "-c", script],
        stdin=bool(data),
        stdout=True,
        stderr=True,
        binary=True,
        _preload_content=False,
    )
    if data:
        connection.write_stdin(data)
        connection.close_channel(0)
    connection.run_forever()
    sys.stderr.buffer.write(connection.read_stderr())
    return connection


def execute(script: str) -> None:
    connection = run_in_pod(script, sys.stdin.buffer.read())
    sys.stdout.buffer.write(connection.read_stdout())
    print("exit code", connection.returncode)


def upload(folder: str) -> None:
    """The client has no function that copies, so this and `download` run tar as kubectl does."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.add(folder, arcname=".")
    sys.exit(run_in_pod("tar xf - -C /data", archive.getvalue()).returncode)


def download(folder: str) -> None:
    connection = run_in_pod("tar cf - -C / data", b"")
    with tarfile.open(fileobj=io.BytesIO(connection.read_stdout())) as tar:
        tar.extractall(folder)
    sys.exit(connection.returncode)


def logs() -> None:
    print(client.CoreV1Api().read_namespaced_pod_log(POD, NAMESPACE))


def follow() -> None:
    for line in watch.Watch().stream(client.CoreV1Api().read_namespaced_pod_log, POD, NAMESPACE):
        print(line)


def port_forward(file: str) -> None:
    forward = stream.portforward(client.CoreV1Api().connect_get_namespaced_pod_portforward, POD, NAMESPACE, ports="8080")
    connection = http.client.HTTPConnection(POD)
    connection.sock = forward.socket(8080)
    connection.request("GET", "/noise")
    Path(file).write_bytes(connection.getresponse().read())


def elect(identity: str) -> None:
    seconds = int(os.environ["LEASE_SECONDS"])
    settings = electionconfig.Config(
        LeaseLock("leader", NAMESPACE, identity),
        lease_duration=seconds,
        renew_deadline=seconds - 2,
        retry_period=1,
        onstarted_leading=lambda: print("leading"),
        onstopped_leading=None,
    )
    print("started")
    leaderelection.LeaderElection(settings).run()


SUBCOMMANDS: dict[str, Callable[..., None]] = {
    "informer": informer,
    "apply": apply,
    "exec": execute,
    "upload": upload,
    "download": download,
    "logs": logs,
    "follow": follow,
    "port-forward": port_forward,
    "elect": elect,
}

if __name__ == "__main__":
    config.load_kube_config()
    SUBCOMMANDS[sys.argv[1]](*sys.argv[2:])
