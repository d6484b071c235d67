//! Reads the pages that describe a running component, and checks who may.

use anyhow::{Result, ensure};
use balsa_lab::{Cluster, eventually};

use super::kubectl::{RUNNING, kubectl};
use super::output::stdout_of;

const COMPONENTS: [(&str, u16); 4] =
    [("apiserver", 6443), ("kubelet", 10250), ("kube-controller-manager", 10257), ("kube-scheduler", 10259)];
const PROTOBUF: &str =
    "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited";

pub fn components_describe_themselves(cluster: &mut Cluster) -> Result<()> {
    kubectl(cluster, "create serviceaccount pages")?;
    let request = cluster.scratch().join("token-request.json");
    std::fs::write(&request, r#"{"spec": {}}"#)?;
    let line = format!(
        "create --raw /api/v1/namespaces/default/serviceaccounts/pages/token -f {}",
        request.display()
    );
    let answer: serde_json::Value = kubectl(cluster, &line)?.parse()?;
    let token = answer["status"]["token"].as_str().unwrap_or_default();
    let says = |place: &str, accept: &str, expected: &str| {
        eventually(&format!("{place} says {expected}"), RUNNING, || {
            let mut curl = cluster.host().command("curl");
            curl.args([
                "-ski",
                "--noproxy",
                "*",
                "--oauth2-bearer",
                token,
                "-H",
                &format!("Accept: {accept}"),
            ]);
            let page = curl.arg(format!("https://127.0.0.1:{place}")).output()?.stdout;
            ensure!(
                String::from_utf8_lossy(&page).contains(expected),
                "{:.300}",
                String::from_utf8_lossy(&page)
            );
            Ok(())
        })
    };
    for place in ["6443/flagz", "10250/healthz", "10250/checkpoint/a/b/c"] {
        says(place, "*/*", "Forbidden")?;
    }
    kubectl(
        cluster,
        "create clusterrole pages --verb=get --resource=nodes/healthz,nodes/statusz,nodes/configz",
    )?;
    for role in ["pages", "system:monitoring"] {
        kubectl(
            cluster,
            &format!(
                "create clusterrolebinding pages-{role} --clusterrole={role} --serviceaccount=default:pages"
            ),
        )?;
    }
    says("10250/healthz", "*/*", "200 OK")?;
    says("10250/pods", "*/*", "Forbidden")?;
    says("6443/metrics", PROTOBUF, "encoding=delimited")?;
    for (name, port) in COMPONENTS {
        says(&format!("{port}/statusz"), "*/*", &format!("{name} statusz"))?;
        let flag = if port == 6443 { r#""secure-port":"6443""# } else { r#""kubeconfig":"/"# };
        says(&format!("{port}/flagz"), "application/json;v=v1beta1;g=config.k8s.io;as=Flagz", flag)?;
    }
    let handshake = stdout_of(
        cluster.host().command("sh").args(["-c", "openssl s_client -connect 127.0.0.1:6443 </dev/null"]),
    )?;
    ensure!(handshake.contains("Acceptable client certificate CA names"), "{handshake}");
    let timeout = stdout_of(
        cluster.host().command("cat").arg("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait"),
    )?;
    ensure!(timeout.trim() == "3600", "the CLOSE_WAIT timeout is {timeout}");
    Ok(())
}
