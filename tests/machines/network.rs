//! The pod network between machines behind a router, and a network that a DaemonSet installs.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};

use crate::harness::{Machine, run, says, stdout_of, until};

/// A server that tells each client the address that it sees, and then 14 kB, which need whole packets.
const POD: &str = r#"
apiVersion: v1
kind: Pod
metadata: { name: NODE, labels: { node: NODE } }
spec:
  nodeName: NODE
  containers:
  - name: main
    image: balsa.local/busybox:1
    command: [sh, -c]
    args:
    - |
      mkdir -p /www/cgi-bin; cd /www
      printf '#!/bin/sh\necho; echo "from $REMOTE_ADDR."; seq 3000' > cgi-bin/index.cgi
      chmod +x cgi-bin/index.cgi; exec httpd -f -p 0.0.0.0:80
"#;

const SERVICE: &str = "
apiVersion: v1
kind: Service
metadata: { name: w1 }
spec: { type: NodePort, clusterIP: 10.96.0.80, selector: { node: w1 }, ports: [{ port: 80, nodePort: 30080 }] }
";

/// Like Flannel, it brings one plugin and relies on the machine for the others. `gate` stands for a plugin of CNI 1.1.
const INSTALLER: &str = r#"
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: network, namespace: kube-system }
spec:
  selector: { matchLabels: { app: network } }
  template:
    metadata: { labels: { app: network } }
    spec:
      hostNetwork: true
      tolerations: [{ operator: Exists }]
      volumes:
      - { name: debian, hostPath: { path: /usr/lib/cni } }
      - { name: plugins, hostPath: { path: /opt/cni/bin } }
      - { name: conf, hostPath: { path: /etc/cni/net.d } }
      containers:
      - name: install
        image: balsa.local/busybox:1
        volumeMounts:
        - { name: debian, mountPath: /debian, readOnly: true }
        - { name: plugins, mountPath: /plugins }
        - { name: conf, mountPath: /conf }
        command: [sh, -ec]
        args:
        - |
          cp /debian/bridge /plugins/theirs
          cat > /plugins/gate <<'END'
          #!/bin/sh
          case $CNI_COMMAND in
            VERSION) echo '{"supportedVersions": ["0.4.0", "1.1.0"]}';;
            STATUS) [ -e /run/open ] || { echo '{"code": 50, "msg": "the gate is closed"}'; exit 1; };;
            GC) ;;
            *) exec "$CNI_PATH/theirs";;
          esac
          END
          chmod +x /plugins/gate
          echo '{"name": "theirs", "cniVersion": "0.4.0", "cniVersions": ["1.1.0"], "plugins": [{"type": "gate",
            "isGateway": true, "ipam": {"type": "host-local", "subnet": "10.244.77.0/24"}}]}' > /conf/10-theirs.conflist
          exec sleep 100000
"#;

/// Gives a machine its own `/etc/cni` and `/opt/cni`, and leaves no trace in the real `/etc` and `/opt`.
const OWN_CNI_FOLDERS: &str = "
resolver=$(cat /etc/resolv.conf)
for top in etc opt; do
  mkdir /run/$top-upper /run/$top-work
  mount -t overlay overlay -o lowerdir=/$top,upperdir=/run/$top-upper,workdir=/run/$top-work /$top
  mkdir -p /$top/cni; mount -t tmpfs cni /$top/cni
done
echo \"$resolver\" > /run/own-resolver; mount --bind /run/own-resolver /etc/resolv.conf";

#[test]
fn pods_meet_across_a_router() -> Result<()> {
    run(|site| {
        let (m1, w1) = (site.machine("m1")?, site.machine("w1")?);
        // The switch becomes the router, and the port of w1 a link of its own.
        let router = |script| stdout_of(site.clients().outside_command("sh").args(["-ec", script]));
        router(
            "ip link set p2 nomaster; ip address add 10.214.0.99/24 dev br0; ip address add 10.214.1.99/24 dev p2",
        )?;
        router("echo 1 > /proc/sys/net/ipv4/ip_forward")?;
        w1.set_address(Ipv4Addr::new(10, 214, 1, 2))?;
        for (machine, link) in [(&m1, 0), (&w1, 1)] {
            machine.sh(&format!("ip route replace default via 10.214.{link}.99"))?;
            machine.sh("echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter")?;
        }
        m1.start("up")?;
        let near = start_pod(&m1, "m1")?;
        ensure!(!m1.sh("ss -lun")?.contains(":8472 "), "a lone machine has a tunnel");
        w1.start(&m1.join_line("")?)?;
        let far = start_pod(&m1, "w1")?;
        m1.apply(SERVICE)?;
        let pods_meet = || m1.kubectl_says(&format!("exec m1 -- {}", fetch(&far)), &format!("from {near}."));
        let has_mtu = |mtu| m1.kubectl_says("exec m1 -- cat /sys/class/net/eth0/mtu", mtu);
        let outside = || stdout_of(site.clients().command("sh").args(["-ec", &fetch("10.214.0.1:30080")]));
        let node_port = || eventually("\n3000", outside);
        pods_meet().and_then(|()| has_mtu("1450")).and_then(|()| node_port())?;
        eventually("\n3000", || m1.sh(&fetch("10.96.0.80")))?;

        // A machine that is cut off from the API server still repairs its tunnel.
        let containers = (m1.containers()?, w1.containers()?);
        router("ip link set p2 down")?;
        for damage in
            ["ip route flush proto 98", "ip link set balsa-vxlan down", "ip link delete balsa-vxlan"]
        {
            w1.sh(damage)?;
            eventually("dev balsa-vxlan", || w1.sh("ip route show proto 98"))?;
        }
        router("ip link set p2 up")?;
        pods_meet()?;
        router("ip link set p2 mtu 1400")?;
        w1.sh("ip link set eth0 mtu 1400")?;
        has_mtu("1350")?;

        w1.stop()?;
        let leases = w1.data_dir().join("node/pod-addresses/balsa");
        std::fs::write(leases.join("10.244.1.200"), "lost\r\neth0")?;
        w1.start("up --pod-network=wireguard")?;
        eventually("unreachable", || m1.sh("ip route show proto 98"))?;
        m1.restart("up --pod-network=wireguard")?;
        has_mtu("1340").and_then(|()| pods_meet()).and_then(|()| node_port())?;
        ensure!(containers == (m1.containers()?, w1.containers()?), "a container was restarted");
        until("the leaked address is freed", || {
            ensure!(!leases.join("10.244.1.200").exists() && leases.join(&far).exists());
            Ok(())
        })?;

        let failed_checks = || m1.kubectl("get events --field-selector=reason=NetworkCheckFailed");
        ensure!(failed_checks()?.is_empty(), "{}", failed_checks()?);
        w1.stop()?;
        w1.sh("ip -all netns exec ip address flush dev eth0")?;
        w1.start("up")?;
        eventually("pod/w1", failed_checks)?;

        w1.balsa("down")?;
        let left = w1.sh("ip -brief link; ip route; nft list tables")?;
        ensure!(!left.contains("balsa") && !left.contains("10.244."), "{left}");
        Ok(())
    })
}

/// The settings of the CIS benchmark, but for `protectKernelDefaults`, which depends on the real host.
const HARDENED: &str = "
kind: KubeletConfiguration
authentication: { anonymous: { enabled: false } }
authorization: { mode: Webhook }
readOnlyPort: 0
streamingConnectionIdleTimeout: 5m
makeIPTablesUtilChains: true
eventRecordQPS: 5
rotateCertificates: true
podPidsLimit: 4096
seccompDefault: true
serverTLSBootstrap: true
featureGates: { RotateKubeletServerCertificate: true }
tlsCipherSuites: [TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305, TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305, TLS_RSA_WITH_AES_256_GCM_SHA384]
memorySwap: { swapBehavior: NoSwap }
---
kind: KubeProxyConfiguration
metricsBindAddress: 127.0.0.1
";

#[test]
fn a_hardened_node_gets_its_serving_certificate() -> Result<()> {
    run(|site| {
        let m1 = site.machine("m1")?;
        m1.start("up --only store,apiserver,controllers")?;
        std::fs::write(m1.etc_dir().join("node.yaml"), HARDENED)?;
        let flags = m1.balsa("up --print-flags nodeagent")?;
        let flags: Vec<_> = flags.lines().filter(|flag| !flag.starts_with("--tls-")).collect();
        m1.start_beside(
            crate::harness::program()?,
            &format!("nodeagent --config /etc/balsa/node.yaml {}", flags.join(" ")),
        )?;
        m1.kubectl_says("get csr", "kubelet-serving")?;
        m1.kubectl(&format!("certificate approve {}", m1.kubectl("get csr -o name")?))?;
        let connect = "openssl s_client -connect 127.0.0.1:10250 -tls1_2 </dev/null 2>&1";
        eventually("system:node:m1", || m1.sh(connect))?;
        m1.sh(&format!("! {connect} -cipher AESGCM"))?;
        says(&m1.sh("busybox wget -Y off -qO- http://127.0.0.1:10249/metrics")?, "kubeproxy_sync")?;
        says(&m1.sh("busybox wget -Y off -qO- http://127.0.0.1:10249/proxyMode")?, "tables")?;
        says(&m1.sh("iptables -t mangle -S")?, "KUBE-IPTABLES-HINT")
    })
}

#[test]
fn pods_work_beside_firewalls() -> Result<()> {
    run(|site| {
        let w1 = site.machine("w1")?;
        w1.sh("iptables -A INPUT -i lo -j ACCEPT; iptables -P INPUT DROP")?;
        std::fs::write(w1.etc_dir().join("config.yaml"), HARDENED)?;
        w1.start("up")?;
        says(&w1.log(), "-I INPUT -p tcp --dport 6443 -j ACCEPT")?;
        start_pod(&w1, "w1")?;
        w1.apply(SERVICE)?;
        let by_name =
            || w1.kubectl_says(&format!("exec w1 -- {}", fetch("w1.default.svc.cluster.local")), "\n3000");
        let outside = || stdout_of(site.clients().command("sh").args(["-ec", &fetch("10.214.0.1:30080")]));
        for change in ["iptables -P FORWARD DROP", "iptables -F FORWARD; iptables -F BALSA-PODS-INPUT"] {
            w1.sh(change)?;
            by_name().and_then(|()| eventually("\n3000", outside))?;
        }

        w1.sh("nft 'add table inet own; add chain inet own pass { type filter hook forward priority 0; policy drop; }'")?;
        let status = || w1.sh(&format!("{} status || true", crate::harness::program()?.display()));
        eventually("inet own drops pod traffic", status)?;
        let advice = status()?;
        w1.sh(advice
            .lines()
            .filter_map(|line| line.split_once("these rules: "))
            .next_back()
            .unwrap_or_default()
            .1)?;
        by_name().and_then(|()| until("status is content", || w1.balsa("status")))?;

        w1.apply("apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: deny}\nspec: {podSelector: {}}")?;
        until("the policy holds", || {
            ensure!(outside().is_err());
            Ok(())
        })?;
        let cgroup = |file| w1.kubectl(&format!("exec w1 -- cat /sys/fs/cgroup/{file}"));
        ensure!(cgroup("memory.swap.max").or_else(|_| cgroup("memory/memory.swappiness"))?.trim() == "0");
        w1.sh("ls /run/balsa-containerd-*/io.containerd.runtime.v2.task/k8s.io/*")?;
        w1.balsa("down")?;
        let left = w1.sh("iptables-save; ls /run")?;
        ensure!(
            !left.contains("BALSA") && !left.contains("KUBE") && !left.contains("balsa-containerd"),
            "{left}"
        );
        Ok(())
    })
}

#[test]
fn a_daemon_set_installs_the_network() -> Result<()> {
    run(|site| {
        let (m1, w1) = (site.machine("m1")?, site.machine("w1")?);
        m1.sh(OWN_CNI_FOLDERS)?;
        w1.sh(OWN_CNI_FOLDERS)?;
        m1.start("up --pod-network=external")?;
        w1.start(&m1.join_line("")?)?;
        let conditions = || m1.kubectl("get node w1 -o=jsonpath={.status.conditions}");
        eventually("NetworkPluginNotReady", conditions)?;
        m1.apply(INSTALLER)?;
        eventually("the gate is closed", conditions)?;
        w1.sh("touch /run/open")?;
        m1.wait_for_nodes(&["w1"])?;
        let address = start_pod(&m1, "w1")?;
        eventually("from 10.244.77.1.", || w1.sh(&fetch(&address)))?;

        says(&w1.balsa("down")?, "2 pods removed")?;
        w1.sh(&format!(
            "test ! -e /var/lib/cni/networks/theirs/{address}; test -e /etc/cni/net.d/10-theirs.conflist"
        ))?;

        w1.start("up --pod-network=auto")?;
        m1.kubectl_says("get pod w1 -o=jsonpath={.status.podIP}", "10.244.1.")?;
        eventually("w1: /etc/cni/net.d/10-theirs.conflist configures another", || m1.balsa_fails("status"))?;
        w1.stop()?;
        says(&w1.balsa_fails("up --pod-network=external")?, "run balsa down")?;
        w1.balsa("down")?;
        w1.start("up --pod-network=external")?;
        m1.kubectl_says("get pod w1 -o=jsonpath={.status.podIP}", "10.244.77.")
    })
}

/// Returns the address of the pod, which is named like its node.
fn start_pod(control_plane: &Machine, node: &str) -> Result<String> {
    control_plane.apply(&POD.replace("NODE", node))?;
    until("the pod is ready", || control_plane.kubectl(&format!("wait --for=condition=Ready pod {node}")))?;
    control_plane.kubectl(&format!("get pod {node} -o=jsonpath={{.status.podIP}}"))
}

fn fetch(address: &str) -> String {
    format!("timeout 3 busybox wget -Y off -qO- http://{address}/cgi-bin/index.cgi")
}

fn eventually(wanted: &str, output: impl Fn() -> Result<String>) -> Result<()> {
    until(wanted, || says(&output()?, wanted))
}
