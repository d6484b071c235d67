#!/bin/bash
faults='{for: 1h, pause: {names: [web]}}, {for: 1h, partition: {names: [web]}}'

begin "$faults"
kubectl delete experiment test --cascade=orphan
is_clean

begin "$faults"
holders | xargs kill -KILL
verdict 2 'killed by signal 9'
is_clean

# The kernel ends a network fault while both its holder and the node stand still.
begin '{for: 15s, partition: {names: [web]}}'
mapfile -t stopped < <(holders; cat /var/lib/balsa/balsa.pid)
kill -STOP "${stopped[@]}"
exits 28 '' curl -sm 1 --noproxy '*' "$(<web)"
eventually 0 hello curl -sm 1 --noproxy '*' "$(<web)"
kill -CONT "${stopped[@]}"
is_clean

begin "$faults"
kubectl label namespace default chaos.balsa.local/allow-
verdict 2 'no longer allows'
is_clean
eventually 0 'No resources' kubectl get strikes
kubectl label namespace default chaos.balsa.local/allow=true

# A pod that is deleted under its faults leaves no cgroup.
begin "$faults, {for: 2m, cpu: {names: [web], load: 5%}}, {for: 1h, fullVolume: {names: [web], path: /small}}"
kubectl delete pod web --now --timeout 2m
eventually 0 Finished kubectl get experiment test
eventually 0 '^$' find /sys/fs/cgroup /var/lib/balsa/node/faults -path "*$(<uid)*" -o -name '*.json'
