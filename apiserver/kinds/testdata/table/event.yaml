apiVersion: v1
kind: Event
metadata: {name: web.17, creationTimestamp: "2026-01-01T00:00:00Z"}
involvedObject: {kind: Pod, name: web, fieldPath: "spec.containers{a}"}
type: Warning
reason: BackOff
message: "Back-off restarting failed container\n"
source: {component: kubelet, host: n1}
firstTimestamp: "2026-01-01T00:05:00Z"
lastTimestamp: "2026-01-01T00:09:00Z"
count: 4
#! Last Seen: 60s
#! Type: Warning
#! Reason: BackOff
#! Object: pod/web
#! Subobject: spec.containers{a}
#! Source: kubelet, n1
#! Message: Back-off restarting failed container
#! First Seen: 5m
#! Count: 4
#! Name: web.17
