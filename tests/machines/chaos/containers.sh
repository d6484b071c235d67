#!/bin/bash
memory_mib() { echo $(($(inside web 'cd /sys/fs/cgroup; cat memory.current memory/memory.usage_in_bytes 2>&-; :') >> 20)); }
cpu_seconds() { inside web 'cd /sys/fs/cgroup; cat cpuacct/cpuacct.usage 2>&- || sed -n "s/usage_usec \(.*\)/\1000/p" cpu.stat' | awk '{ print int($1 / 1e9) }'; }
has_used() { (($(cpu_seconds) >= $1)); }

begin '{for: 1h, pause: {names: [web]}}'
exits 143 '' fetch
end 'processes frozen'
says hello fetch

before=$(cpu_seconds)
begin '{for: 2m, cpu: {names: [web], load: 50%}}, {for: 1h, memory: {names: [web], size: 64Mi}}'
eventually 0 '' has_used $((before + 2))
eventually 0 '^[6-9].$' memory_mib
end 'ms of CPU used.*67108864 bytes'
between 0 30 "$(memory_mib)"

# These outlast a restart of the container.
begin '{for: 1h, fullVolume: {names: [web], path: /small}}, {for: 1h, partition: {names: [web]}}'
says 'OK.*1 containers killed.*ended the pids .[0-9]+' run '{kill: {names: [web]}}'
eventually 0 '^1$' kubectl get pod web -o 'jsonpath={..restartCount}'
eventually 1 'No space' inside web 'echo a >/small/a'
exits 143 '' fetch
says 'balsa:chaos.*kill by experiment test-.*experiment/test-.* created by kubernetes-admin' balsa why pod/web
end '4194304 bytes filled'
says '^a$' inside web 'echo a >/small/a && ls -A /small'

exits 2 'shares its file system' run '{for: 1s, fullVolume: {names: [web], path: /shared}}'
exits 2 'no writable volume' run '{for: 1s, fullVolume: {names: [web], path: /small/../..}}'
says 'lack of memory' run '{for: 1m, memory: {names: [other], size: 1Gi}}'
