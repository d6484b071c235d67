//! A node starts with the file of kOps, and the fields that close or open its ports act.

use anyhow::{Result, ensure};

use crate::harness::{Machine, run, says, until};

/// Makes the certificate and sysctls that kOps provides. The sysctls are global, so this machine only gets a view of them.
const PROVISION: &str = r#"
cd /etc/balsa
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=m1 -keyout kubelet-server.key -out kubelet-server.crt
for pair in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run); echo "${pair#*=}" > "$file"; mount --bind "$file" "/proc/sys/${pair%=*}"
done"#;

const RESTRICTED: &str = "
kind: KubeletConfiguration
enableDebuggingHandlers: false
authentication: { webhook: { enabled: false } }
tlsCurvePreferences: [23]
---
kind: KubeProxyConfiguration
healthzBindAddress: 127.0.0.1
conntrack: { maxPerCore: 0, tcpCloseWaitTimeout: 77s }
";

const LIMITED: &str = "
apiVersion: v1
kind: Pod
metadata: {name: limited}
spec:
  securityContext: {seLinuxChangePolicy: MountOption}
  volumes: [{name: out, hostPath: {path: /var/lib/balsa/quota}}]
  containers:
  - name: main
    image: balsa.local/busybox:1
    command: [sh, -c, 'cd /sys/fs/cgroup; while sleep 0.2; do echo $(cat cpu.max cpu/*_quota_us cpu/*cfs_period_us) >>/out/seen; done']
    volumeMounts: [{name: out, mountPath: /out}]
    resources: {requests: {cpu: 10m}, limits: {cpu: 500m}}
";
/// Debian's kubectl does not know this subresource.
const RESIZE: &str = "-X PATCH -H 'Content-Type: application/json-patch+json' \
    https://127.0.0.1:6443/api/v1/namespaces/default/pods/limited/resize";

#[test]
fn the_file_of_kops_starts_a_node_and_restrictions_act() -> Result<()> {
    run(|site| {
        let m1 = site.machine("m1")?;
        let configure = |text: &str| std::fs::write(m1.etc_dir().join("config.yaml"), text);
        m1.sh(PROVISION)?;
        let kops = include_str!("kops-kubelet.yaml")
            .replace("/srv/kubernetes", "/etc/balsa")
            .replace("/etc/kubernetes/manifests", "/etc/balsa/static")
            .replace("unix:///run/containerd/containerd.sock", "''");
        configure(&kops)?;
        m1.start("up")?;
        m1.wait_for_nodes(&["m1"])?;
        says(&m1.kubectl("get node m1 -o yaml")?, "aws:///us-test-1a")?;
        let token = until("the account exists", || m1.kubectl("create token default"))?;
        let with_token = format!("-H 'Authorization: Bearer {}' https://127.0.0.1:10250/pods", token.trim());
        answers(&m1, &with_token, "403")?;

        configure(RESTRICTED)?;
        m1.restart("up")?;
        answers(&m1, &with_token, "401")?;
        let pair = "/var/lib/balsa/pki/apiserver-kubelet-client";
        let trusted = format!("--cert {pair}.crt --key {pair}.key https://127.0.0.1:10250");
        answers(&m1, &format!("{trusted}/pods"), "200")?;
        answers(&m1, &format!("--curves X25519 {trusted}/pods"), "000")?;
        for path in ["containerLogs", "exec", "attach", "portForward", "run"] {
            answers(&m1, &format!("{trusted}/{path}/default/pod/main"), "405")?;
        }
        says(&m1.sh("cat /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait")?, "77")?;
        answers(&m1, "http://127.0.0.1:10256/healthz", "200")?;
        m1.kubectl("taint node m1 ToBeDeletedByClusterAutoscaler:NoSchedule")?;
        answers(&m1, "http://127.0.0.1:10256/healthz", "503")?;
        answers(&m1, "http://127.0.0.1:10256/livez", "200")?;

        configure("{kind: KubeletConfiguration, featureGates: {ComponentStatusz: false}}")?;
        m1.restart("up --feature-gates=ComponentFlagz=false,PodsAPI=false")?;
        let admin =
            "--cert /var/lib/balsa/pki/admin.crt --key /var/lib/balsa/pki/admin.key https://127.0.0.1:6443";
        answers(&m1, &format!("{admin}/statusz"), "200")?;
        for page in [format!("{admin}/flagz"), format!("{trusted}/flagz"), format!("{trusted}/statusz")] {
            answers(&m1, &page, "404")?;
        }

        configure("{kind: KubeletConfiguration, enableServer: false, cpuCFSQuotaPeriod: 20ms}")?;
        m1.restart("up")?;
        m1.kubectl("taint node m1 ToBeDeletedByClusterAutoscaler- node-role.kubernetes.io/control-plane-")?;
        m1.run_hello()?;
        m1.apply(LIMITED)?;
        m1.kubectl(
            "create clusterrolebinding resize --clusterrole=cluster-admin --group=system:authenticated",
        )?;
        for (limit, quota) in [("500m", "10000 20000"), ("250m", "5000 20000"), ("1", "20000 20000")] {
            let patch = format!(
                r#"[{{"op":"replace","path":"/spec/containers/0/resources/limits/cpu","value":"{limit}"}}]"#
            );
            answers(&m1, &format!("{RESIZE} --cert {pair}.crt --key {pair}.key -d '{patch}'"), "200")?;
            until("the quota holds", || says(&m1.sh("tail -1 /var/lib/balsa/quota/seen")?, quota))?;
        }
        ensure!(!m1.sh("ss -ltn")?.contains(":10250 "), "the kubelet API is served");
        Ok(())
    })
}

/// Waits for an HTTP status. curl prints 000 if there is no response.
fn answers(machine: &Machine, request: &str, status: &str) -> Result<()> {
    let curl = format!("curl -sk --noproxy '*' -o /dev/null -w '%{{http_code}}' {request} || true");
    until(request, || says(&machine.sh(&curl)?, status))
}
