# Policies of the namespace x, and connections that are then open or shut, in both families. policy_test.rs has the hosts.
# A connection is "from to port"; a port with /udp is asked by datagram, and a host with %link at its link-local address.
- name: a policy for other pods changes nothing
  policies: [{podSelector: {matchLabels: {app: none}}, policyTypes: [Ingress, Egress]}]
  open: [a b 80, far a 80, a far 80, a node 80, b a%link 80]
- name: isolation for ingress leaves replies, egress and the node's probes
  policies: [{podSelector: {matchLabels: {app: a}}, policyTypes: [Ingress]}]
  open: [a b 80, a far 80/udp, node a 80, far b 80]
  shut: [b a 80, b a 80/udp, far a 80, b a%link 80]
- name: isolation for egress includes the node and its DNS
  policies: [{podSelector: {}, policyTypes: [Egress]}]
  open: [c a 80, node a 80, c node 80]
  shut: [a b 80, a far 80, a node 80, a dns 53/udp, a node%link 80]
- name: rules without their policy type do not count
  policies: [{policyTypes: [Ingress], ingress: [{}], egress: [{ports: [{port: 81}]}]}]
  open: [a c 80, far a 80]
- name: a pod selector stays in its namespace
  policies: [{policyTypes: [Ingress], ingress: [{from: [{podSelector: {matchLabels: {app: b}}}]}]}]
  open: [b a 80]
  shut: [a b 80, far a 80, c a 80]
- name: two selectors of one peer must both match
  policies:
    - policyTypes: [Ingress]
      ingress: [{from: [{podSelector: {matchLabels: {app: b}}, namespaceSelector: {matchLabels: {name: other}}}]}]
  open: [far a 80]
  shut: [b a 80, c a 80]
- name: a peer that selects nothing allows nothing
  policies: [{policyTypes: [Ingress], ingress: [{from: [{podSelector: {matchLabels: {app: none}}}, {ipBlock: {cidr: nonsense}}]}]}]
  shut: [b a 80, far a 80]
- name: policies add up, and ranges of ports may overlap
  policies:
    - {policyTypes: [Ingress], ingress: [{ports: [{port: 70, endPort: 80}, {port: 75}, {port: 81, protocol: SCTP}]}]}
    - {policyTypes: [Ingress], ingress: [{from: [{podSelector: {}}], ports: [{protocol: UDP}]}]}
  open: [c a 80, b a 81/udp]
  shut: [c a 81, c a 80/udp, b a 81]
- name: a named port is that of the receiver
  policies: [{policyTypes: [Ingress, Egress], ingress: [{ports: [{port: web}]}], egress: [{ports: [{port: web}]}]}]
  open: [c a 80, c b 81, a far 81, a c 80]
  shut: [c a 81, c b 80, a far 80, a node 80, c a 80/udp]
- name: both ends must allow
  policies: [{policyTypes: [Ingress, Egress], egress: [{}]}]
  open: [a c 80]
  shut: [a b 80]
- name: an exception holds only within its block
  policies:
    - policyTypes: [Egress]
      egress:
        - to: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.1.0.0/24, 10.1.0.3/32]}}, {ipBlock: {cidr: "::/0", except: ["fd01::/64"]}}]
        - to: [{ipBlock: {cidr: 10.1.0.4/32}}, {ipBlock: {cidr: "fd01::4/128"}}]
  open: [a far 80, a c 80]
  shut: [a b 80, a node 80]
- name: one block's exception does not hide another block, and exceptions may lie at the ends
  policies:
    - policyTypes: [Egress]
      egress:
        - to:
            - ipBlock: {cidr: 0.0.0.0/0, except: [0.0.0.0/8, 10.0.0.0/8, 255.255.255.255/32]}
            - ipBlock: {cidr: "::/0", except: ["::/8", "fc00::/6"]}
            - ipBlock: {cidr: 10.1.0.4/31, except: [10.1.0.5/32]}
            - ipBlock: {cidr: "fd01::4/127"}
          ports: [{port: 80}, {port: 82, endPort: 65535}]
  open: [a c 80, a c 65535]
  shut: [a c 81, a b 80, a far 80]
- name: a rule for all peers is not narrowed by one with the same ports
  policies: [{policyTypes: [Ingress], ingress: [{ports: [{port: 80}]}, {from: [{podSelector: {}}], ports: [{port: 80}]}]}]
  open: [far a 80, b a 80]
  shut: [b a 81]
- name: the usual rule for CoreDNS opens the node's DNS and nothing else of the node
  policies:
    - policyTypes: [Egress]
      egress: [{to: [{namespaceSelector: {matchLabels: {name: kube-system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]}]
  open: [a dns 53/udp, a dns 53]
  shut: [a node 53, a dns 80, a dns 10253, a far 53/udp]
- name: DNS is judged by port 53, whichever port its server has
  policies:
    - {podSelector: {matchLabels: {app: a}}, policyTypes: [Egress], egress: [{ports: [{port: 53, protocol: UDP}, {port: 1024, endPort: 65535}]}]}
    - {podSelector: {matchLabels: {app: b}}, policyTypes: [Egress], egress: [{ports: [{port: dns-tcp}]}]}
  open: [a dns 53/udp, b dns 53, c dns 53, c dns 53/udp]
  shut: [a dns 53, b dns 53/udp]
- name: the last policy goes
  policies: []
  open: [a b 80, a node 80]
