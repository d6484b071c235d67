//! Two control planes on a stock etcd that demands client certificates.

use anyhow::{Result, ensure};
use balsa_lab::authority::{Authority, LONG};

use crate::harness::{self, Site, until};

#[test]
fn control_planes_share_a_stock_etcd() -> Result<()> {
    harness::run(|site| {
        let flags = start_etcd(site)?;
        let a1 = site.up("a1", &flags)?;

        let a2 = site.machine("a2")?;
        let refusal = a2.balsa_fails(&format!("up {flags}"))?;
        ensure!(refusal.contains("balsa token create --control-plane"), "{refusal}");
        ensure!(!a2.data_dir().join("pki/ca.key").exists(), "a2 made a CA of its own for a store in use");

        a2.start(&a1.join_line("--control-plane")?)?;
        for machine in [&a1, &a2] {
            ensure!(!machine.data_dir().join("store").exists(), "{} runs a store", machine.name());
        }
        a1.write("before")?;
        a1.power_off()?;
        until("a2 reads what a1 wrote", || a2.kubectl("get configmap before"))?;
        a2.write("after")
    })
}

/// Returns the flags of `balsa up` that lead to it.
fn start_etcd(site: &Site) -> Result<String> {
    let etcd = site.machine("etcd")?;
    let folder = site.scratch().join("etcd");
    let authority = Authority::create(&folder)?;
    for name in ["server", "client"] {
        authority.issue(name, etcd.address(), LONG)?;
    }
    let (folder, url) = (folder.display(), format!("https://{}:2379", etcd.address()));
    let line = format!(
        "--data-dir={folder}/data --listen-client-urls={url} --advertise-client-urls={url} --client-cert-auth \
         --trusted-ca-file={folder}/ca.crt --cert-file={folder}/server.crt --key-file={folder}/server.key"
    );
    etcd.start_beside("etcd", &line)?;
    Ok(format!(
        "--etcd-servers={url} --etcd-cafile={folder}/ca.crt --etcd-certfile={folder}/client.crt \
         --etcd-keyfile={folder}/client.key"
    ))
}
