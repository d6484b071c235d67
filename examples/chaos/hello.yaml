# Strikes one pod of examples/hello.yaml at a time: balsa chaos run examples/chaos/hello.yaml
apiVersion: chaos.balsa.local/v1
kind: Experiment
metadata: {name: hello-survives}
spec:
  faults:
    - {at: 2s, for: 8s, delay: {pods: {app: hello}, count: 1, latency: 200ms, jitter: 50ms}}
    - {at: 12s, kill: {pods: {app: hello}, count: 1}}
  expect:
    - http: {url: "http://hello", every: 100ms, timeout: 2s, succeeds: 80%, longestGap: 5s}
    - recovers: {workload: deployment/hello, within: 60s}
  abortWhen: {longestGap: 20s}
