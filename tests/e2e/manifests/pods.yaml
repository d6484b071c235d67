# What a container sees and what becomes of it, one pod per subject; tests/e2e/pods.rs says what is expected.
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {color: red, SIZE: big, file.txt: "one\n"}
---
apiVersion: v1
kind: Secret
metadata: {name: credentials}
stringData: {password: s3cret}
---
apiVersion: v1
kind: Pod
metadata: {name: environment, labels: {tier: back}, annotations: {note: a note}}
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "env | grep ^T_ | sort; echo T_ARGS $(T_COLOR) '$$(T_COLOR)'"]
      envFrom:
        - {prefix: T_CM_, configMapRef: {name: settings}}
        - {prefix: T_SEC_, secretRef: {name: credentials}}
        - {configMapRef: {name: absent, optional: true}}
      env:
        - {name: T_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: T_TIER, valueFrom: {fieldRef: {fieldPath: "metadata.labels['tier']"}}}
        - {name: T_NOTE, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['note']"}}}
        - {name: T_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: T_HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        - {name: T_ACCOUNT, valueFrom: {fieldRef: {fieldPath: spec.serviceAccountName}}}
        - {name: T_CPU, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: 1m}}}
        - {name: T_CPUS, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
        - {name: T_MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}
        - {name: T_PASSWORD, valueFrom: {secretKeyRef: {name: credentials, key: password}}}
        - {name: T_COLOR, valueFrom: {configMapKeyRef: {name: settings, key: color}}}
        - {name: T_ABSENT, valueFrom: {configMapKeyRef: {name: settings, key: absent, optional: true}}}
        - {name: T_BOTH, value: "$(T_COLOR)-$(T_PASSWORD)-$(UNKNOWN)"}
      resources: {requests: {cpu: 100m}, limits: {cpu: 500m, memory: 64Mi}}
---
apiVersion: v1
kind: Pod
metadata: {name: volumes, labels: {tier: back}}
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: balsa.local/busybox:1
      command:
        - sh
        - -c
        - |
          cat /labels/cpu; echo; cat /labels/labels; echo
          cd /all; stat -L -c '%a %n' token ca.crt password name; cat name; echo
          cat /deep/a/color; echo
          for dir in /labels /all /deep /secret; do touch $dir/x 2>/dev/null && echo "$dir can be written"; done
          test -k /memory && grep -c ' /memory tmpfs .*size=8192k' /proc/mounts
          grep -E ' (/secret|/all|/labels) ' /proc/mounts | cut -d ' ' -f 1 | uniq
          touch /scratch/x && ls /part; cat /one/file.txt
          echo from-the-container > /host/file
      resources: {limits: {cpu: 500m}}
      volumeMounts:
        - {name: labels, mountPath: /labels}
        - {name: all, mountPath: /all}
        - {name: deep, mountPath: /deep}
        - {name: secret, mountPath: /secret}
        - {name: memory, mountPath: /memory}
        - {name: scratch, mountPath: /scratch, subPath: inner}
        - {name: scratch, mountPath: /part, subPath: inner}
        - {name: settings, mountPath: /one/file.txt, subPath: file.txt}
        - {name: host, mountPath: /host}
  volumes:
    - name: labels
      downwardAPI:
        items:
          - {path: labels, fieldRef: {fieldPath: metadata.labels}}
          - {path: cpu, resourceFieldRef: {containerName: main, resource: limits.cpu, divisor: 1m}}
    - name: all
      projected:
        defaultMode: 0440
        sources:
          - serviceAccountToken: {path: token, audience: vault, expirationSeconds: 3600}
          - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
          - secret: {name: credentials, items: [{key: password, path: password, mode: 0400}]}
          - downwardAPI: {items: [{path: name, fieldRef: {fieldPath: metadata.name}}]}
    - {name: deep, configMap: {name: settings, items: [{key: color, path: a/color}]}}
    - {name: settings, configMap: {name: settings}}
    - {name: secret, secret: {secretName: credentials}}
    - {name: memory, emptyDir: {medium: Memory, sizeLimit: 8Mi}}
    - {name: scratch, emptyDir: {}}
    - {name: host, hostPath: {path: "@SCRATCH@/host", type: DirectoryOrCreate}}
---
apiVersion: v1
kind: Pod
metadata: {name: live, labels: {tier: back}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - {name: main, image: "balsa.local/busybox:1", command: [sleep, "1000"], volumeMounts: [{name: settings, mountPath: /settings}, {name: labels, mountPath: /labels}]}
  volumes:
    - {name: settings, configMap: {name: settings}}
    - {name: labels, downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: order}
spec:
  restartPolicy: Never
  initContainers:
    - {name: first, image: "balsa.local/busybox:1", command: [sh, -c, "echo first >> /log/log"], volumeMounts: [{name: log, mountPath: /log}]}
    - name: beside
      image: balsa.local/busybox:1
      restartPolicy: Always
      command: [sh, -c, "trap 'echo beside-ends >> /log/log; exit 0' TERM; echo beside >> /log/log; while :; do sleep 0.1; done"]
      startupProbe: {exec: {command: [grep, beside, /log/log]}, periodSeconds: 1}
      volumeMounts: [{name: log, mountPath: /log}]
    - {name: second, image: "balsa.local/busybox:1", command: [sh, -c, "echo second >> /log/log"], volumeMounts: [{name: log, mountPath: /log}]}
  containers:
    - {name: main, image: "balsa.local/busybox:1", command: [sh, -c, "echo main >> /log/log"], volumeMounts: [{name: log, mountPath: /log}]}
  volumes:
    - {name: log, hostPath: {path: "@SCRATCH@/order", type: DirectoryOrCreate}}
---
apiVersion: v1
kind: Pod
metadata: {name: ends}
spec:
  restartPolicy: Never
  containers:
    - {name: custom, image: "balsa.local/busybox:1", command: [sh, -c, "echo in a file > /tmp/why; exit 3"], terminationMessagePath: /tmp/why}
    - {name: last-words, image: "balsa.local/busybox:1", command: [sh, -c, "echo last words; exit 4"], terminationMessagePolicy: FallbackToLogsOnError}
    # On cgroup v1, containerd misses an OOM kill that comes before it listens, or if the container is gone before it reads the event.
    - {name: memory, image: "balsa.local/busybox:1", command: [sh, -c, "for try in 1 2 3; do tail /dev/zero; code=$?; sleep 1; done; exit $code"], resources: {limits: {memory: 16Mi}}}
    - {name: well, image: "balsa.local/busybox:1", command: ["true"]}
---
apiVersion: v1
kind: Pod
metadata: {name: confined}
spec:
  restartPolicy: Never
  securityContext: {runAsUser: 1000, runAsGroup: 2000, fsGroup: 3000, supplementalGroups: [4000], runAsNonRoot: true}
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "id; touch /data/f; stat -c '%u %g' /data/f; touch /f 2>&1; grep -E 'CapEff|NoNewPrivs|Seccomp:' /proc/self/status"]
      securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, emptyDir: {}}]
---
apiVersion: v1
kind: Pod
metadata: {name: as-root}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {runAsNonRoot: true}
  containers: [{name: main, image: "balsa.local/busybox:1", command: [sleep, "1000"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: waits-for-a-map}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: "balsa.local/busybox:1", command: [sleep, "1000"], env: [{name: A, valueFrom: {configMapKeyRef: {name: later, key: a}}}]}]
---
apiVersion: v1
kind: Pod
metadata: {name: waits-for-a-folder}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: "balsa.local/busybox:1", command: [sleep, "1000"], volumeMounts: [{name: host, mountPath: /host}]}]
  volumes: [{name: host, hostPath: {path: "@SCRATCH@/absent", type: Directory}}]
---
apiVersion: v1
kind: Pod
metadata: {name: own-users}
spec:
  hostUsers: false
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: "balsa.local/busybox:1", command: [sleep, "1000"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: group-alone}
spec:
  restartPolicy: Never
  securityContext: {runAsGroup: 2000}
  containers:
    - {name: main, image: "balsa.local/busybox:1", command: [sh, -c, "id -u; id -g"]}
---
apiVersion: v1
kind: Pod
metadata: {name: unsafe}
spec:
  securityContext: {sysctls: [{name: kernel.msgmax, value: "65536"}]}
  containers: [{name: main, image: "balsa.local/busybox:1", command: [sleep, "1000"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: waits-for-an-image}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: "balsa.local/absent:1", imagePullPolicy: Never}]
