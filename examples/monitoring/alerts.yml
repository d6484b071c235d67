# Alerts for the jobs of prometheus.yml. Only the group `machines` uses metrics that stock components lack.
groups:
  - name: machines
    rules:
      - alert: NoApiserver
        expr: absent(up{job="apiserver"} == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus reaches no API server. Check its token, then run `balsa status`."
      - alert: TargetDown
        expr: up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} on {{ $labels.node }} does not answer. Check that the machine runs, with --expose-metrics."
      - alert: MachineProblem
        expr: max by (machine) (balsa_machine_problems) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.machine }} reports a problem. `balsa status` names cause and remedy."
      - alert: BackupOverdue
        expr: time() - max(balsa_backup_last_success_timestamp_seconds) > 2 * min(balsa_backup_period_seconds)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Two backups in a row are missing. Run `balsa backup` to see why."
      - alert: NoBackup
        expr: count(balsa_machine_info) unless count(balsa_backup_last_success_timestamp_seconds)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "No machine reports a backup. Give a control plane --backup-every."
      - alert: CertificateEndsSoon
        expr: min by (machine) (balsa_certificate_expiration_timestamp_seconds) - time() < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.machine }} ends within a week. See `balsa certs`."
      - alert: TooManyOpenFiles
        expr: max by (node) (process_open_fds / process_max_fds) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is close to its limit of open files. Raise LimitNOFILE."

  - name: store
    rules:
      - alert: etcdNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The member on {{ $labels.node }} has no leader. Check the other members and the network."
      - alert: etcdInsufficientMembers
        expr: sum(up{job="etcd"}) <= count(up{job="etcd"}) / 2
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "No majority of the store answers. Start the missing members, or use `balsa restore`."
      - alert: etcdHighNumberOfLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[15m]) > 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} sees frequent elections. Look for a slow disk or network."
      - alert: etcdHighFsyncDurations
        expr: histogram_quantile(0.99, sum by (node, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.node }} is too slow. Give the store a disk of its own."
      - alert: etcdDatabaseQuotaLowSpace
        expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.8
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The store on {{ $labels.node }} will soon refuse writes. Delete objects or raise its quota."

  - name: apiserver
    rules:
      - alert: KubeAPIErrorsHigh
        expr: sum by (node) (rate(apiserver_request_total{code=~"5.."}[5m])) / sum by (node) (rate(apiserver_request_total[5m])) > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Over 5% of the requests to {{ $labels.node }} fail. Its log has the causes."
      - alert: KubeAPILatencyHigh
        expr: histogram_quantile(0.99, sum by (node, verb, le) (rate(apiserver_request_duration_seconds_bucket{verb!~"LIST|WATCH|CONNECT", resource!=""}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.verb }} on {{ $labels.node }} takes over a second. Check the store and the webhooks."

  - name: scheduler and controllers
    rules:
      - alert: KubeNoLeader
        expr: max by (name) (leader_election_master_status) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No {{ $labels.name }} holds its lease. Read the logs of the control planes."
      - alert: KubePodsUnschedulable
        expr: max(scheduler_pending_pods{queue="unschedulable"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} pods fit no node. `kubectl describe pod` says why."
      - alert: KubeControllerBehind
        expr: max by (name) (workqueue_depth) > 100
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The controller {{ $labels.name }} does not keep up. Check the latency of the API."

  - name: nodes
    rules:
      - alert: KubeletRuntimeSilent
        expr: time() - kubelet_pleg_last_seen_seconds > 180
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The container runtime of {{ $labels.node }} does not answer. Read its log."
      - alert: KubeProxySyncFailing
        expr: rate(kubeproxy_sync_proxy_rules_nftables_sync_failures_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} cannot update its service rules. Its log has the error of nft."
      - alert: NodeMemoryHigh
        expr: node_memory_working_set_bytes / on (node) machine_memory_bytes > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} uses over 90% of its memory. Move pods or add a node."
