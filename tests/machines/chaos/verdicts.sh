#!/bin/bash
probe='from: {app: client}, timeout: 10s'
echo '{}' >prometheus.yaml
prometheus --config.file prometheus.yaml --web.listen-address 10.214.0.1:9090 >prometheus.log 2>&1 &
eventually 0 'ready to receive' cat prometheus.log
says 'all expectations hold.*began: delay web.*ended.*OK.*command: holds.*condition: holds.*dns: holds.*http: holds.*prometheus: holds.*tcp: holds' \
  run '{for: 4s, delay: {names: [web], latency: 20ms}}' "expect: [{http: {url: web, contains: hello, $probe}}, {tcp: {address: 'web.default:80', $probe}},
    {dns: {name: web, $probe}}, {command: {run: [test, '<b>'], $probe}}, {prometheus: {url: 'http://10.214.0.1:9090/', query: 'vector(1 + 1) > 1', $probe}},
    {http: {url: 'https://kubernetes/livez', $probe}},
    {condition: {resource: pods, name: web, type: Ready}}]" --out ok
says 'test &lt;b&gt;.*<circle' cat ok/*/report.html
says 'tests="7" failures="0" errors="0"' cat ok/*/junit.xml

for wrong in 'http: {url: web/absent' 'http: {url: web, contains: bye' 'tcp: {address: "localhost:6443"' 'dns: {name: absent' 'command: {run: ["false"]' \
  'prometheus: {url: "10.214.0.1:9090", query: "vector(1) > 1"'; do
  exits 2 'fails before the first fault' run '{delete: {names: [web]}}' "expect: [{$wrong, $probe}}]"
done
exits 1 'VIOLATED.*aborted' run '{for: 1h, pause: {names: [web]}}' 'expect: [{http: {url: web, timeout: 5s}}], abortWhen: {longestGap: 1s}' --out violated
says '<failure' cat violated/*/junit.xml
is_clean
exits 2 'struck nothing' run '{for: 1s, partition: {names: [web], addresses: [192.0.2.0/24]}}'
exits 2 'faults.0.*not a duration' run '{for: soon, pause: {pods: {}}}'

# The dry run names the pod that the run then strikes, here from a file of Chaos Mesh.
cat >mesh.yaml <<END
apiVersion: chaos-mesh.org/v1alpha1
kind: PodChaos
metadata: {name: mesh, namespace: chaos-mesh}
spec: {action: pod-kill, mode: one, selector: {namespaces: [default], labelSelectors: {app: hello}}}
END
kubectl apply -f "$ROOT/examples/hello.yaml"
kubectl rollout status deployment/hello
says 'partition web from hello-[a-z0-9-]+$' run '{for: 1s, partition: {names: [web], from: {app: hello}, peerCount: 1}}' '' --dry-run
says 'delete (hello-[a-z0-9-]+)' balsa chaos run mesh.yaml --seed 7 --dry-run
victim=${BASH_REMATCH[1]}
says "delete $victim: 1 pods deleted" balsa chaos run mesh.yaml --seed 7
says 'balsa:chaos.*experiment/mesh-' balsa why "pod/$victim"
says 'hello.*chaos fault' timeline default
kubectl delete deployment hello
