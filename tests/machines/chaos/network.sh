#!/bin/bash
echoes() { inside "$1" 'cat /proc/net/snmp' | awk '/^Icmp: [0-9]/ { print $10 }'; }

begin '{for: 1h, delay: {pods: {app: web}, latency: 200ms}}'
between 200 220 "$(shortest client)"
between 200 220 "$(shortest client web6)"
end 'delay web: [0-9]+ packets delayed'

# Faults add up, and each keeps to its peers.
begin '{for: 1h, delay: {names: [web], latency: 50ms, shape: full}}, {for: 1h, delay: {names: [client], to: {app: web}, latency: 100ms}}'
between 200 220 "$(shortest client)"
between 100 120 "$(shortest other)"
end 'delay client to web: 20 packets'

for shape in one_way deaf; do
  begin "{for: 1h, loss: {names: [web], packets: 20%, shape: $shape}}"
  between 17 22 "$(lost web client)"
  end '[0-9]{3} packets dropped'
done

begin '{for: 1h, partition: {names: [web], from: {app: client}}}'
refuses '' reaches web client
refuses '' reaches client web6
exits 143 '' fetch
says '' reaches other web
end 'partition web from client: [0-9]+ packets dropped'

begin "{for: 1h, partition: {names: [web], addresses: [$(<client)], shape: one_way}}"
before=$(echoes web)
refuses '' reaches client web
says "^$((before + 1))$" echoes web
says '' reaches other web
end 'packets dropped'

begin '{for: 1h, bandwidth: {names: [web], rate: 1Mbit/s}}'
SECONDS=0
says 500000 inside client 'wget -qO- http://web/large | wc -c'
between 4 60 $SECONDS
end 'packets throttled'

begin '{for: 1h, dnsFailure: {names: [web], domains: [kubernetes.*]}}'
refuses SERVFAIL inside web 'nslookup -type=a kubernetes.default.svc.cluster.local.'
says 'Name:.web' inside web 'nslookup -type=a web.default.svc.cluster.local.'
end 'DNS queries failed'
