// The subcommands that lib/library.sh describes, with Kubernetes' JavaScript client. It has no leader election.

import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import * as k8s from "@kubernetes/client-node";

const namespace = process.env.NAMESPACE ?? "default";
const POD = "web";
const CONTAINER = "web";

const config = new k8s.KubeConfig();
config.loadFromDefault();
const core = config.makeApiClient(k8s.CoreV1Api);

async function informer() {
  const labelSelector = "watched";
  const list = () => core.listNamespacedConfigMap({ namespace, labelSelector });
  const maps = k8s.makeInformer(config, `/api/v1/namespaces/${namespace}/configmaps`, list, labelSelector);
  const printCache = () => {
    const entries = maps.list().map((map) => `${map.metadata?.name}=${map.data?.value}`);
    console.log("cache:", ...entries.sort());
  };
  // Handlers run before the cache has all of a change.
  maps.on("change", () => setImmediate(printCache));
  // This informer stops at an error. The client's own example restarts it like this.
  maps.on("error", (error) => {
    console.error(error);
    setTimeout(() => maps.start(), 1000);
  });
  await maps.start();
}

/** @param {string} file */
async function apply(file) {
  /** @type {k8s.KubernetesObject} */
  const object = k8s.loadYaml(await readFile(file, "utf8"));
  const api = k8s.KubernetesObjectApi.makeApiClient(config);
  await api.patch(object, undefined, undefined, "clients", false, k8s.PatchStrategy.ServerSideApply);
}

/** @param {string} script */
async function exec(script) {
  const { stdout, stderr, stdin } = process;
  await new k8s.Exec(config).exec(namespace, POD, CONTAINER, ["sh", "-c", script], stdout, stderr, stdin, false, (status) => {
    const cause = status.details?.causes?.find(({ reason }) => reason === "ExitCode");
    console.log("exit code", status.status === "Success" ? 0 : cause?.message);
  });
}

/** @param {string} file */
async function portForward(file) {
  const forward = new k8s.PortForward(config);
  const server = createServer((socket) => forward.portForward(namespace, POD, [8080], socket, null, socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  const response = await fetch(`http://127.0.0.1:${port}/noise`);
  await writeFile(file, Buffer.from(await response.arrayBuffer()));
  process.exit(0);
}

/**
 * A subcommand that leaves a stream open goes on until the stream ends.
 * @type {Record<string, (argument: string) => Promise<unknown>>}
 */
const SUBCOMMANDS = {
  informer,
  apply,
  exec,
  upload: (folder) => new k8s.Cp(config).cpToPod(namespace, POD, CONTAINER, folder, "/data"),
  download: (folder) => new k8s.Cp(config).cpFromPod(namespace, POD, CONTAINER, "data", folder, "/"),
  logs: async () => console.log(await core.readNamespacedPodLog({ name: POD, namespace })),
  follow: () => new k8s.Log(config).log(namespace, POD, CONTAINER, process.stdout, { follow: true }),
  "port-forward": portForward,
};

await SUBCOMMANDS[process.argv[2]](process.argv[3]);
