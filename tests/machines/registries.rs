//! A node imports archives, and pulls from Debian's docker-registry with TLS and a password, also through an HTTP proxy.
//! Mistakes in the runtime's files show in `balsa status`, and stop nothing else.

use std::fs;

use anyhow::{Context, Result, ensure};

use crate::harness::{self, Machine, says, until};

/// The user `node` with the password `0123`.
const HTPASSWD: &str = "node:$2b$04$pHDhKEmJ9QJDgBmFnJHr/e86ivvjCFCZL1IKxEJ.1jY8x4Ef22Bau";
const REGISTRY: &str = "
version: 0.1
log: { level: error, accesslog: { disabled: true } }
storage: { inmemory: {} }
auth: { htpasswd: { realm: test, path: /etc/balsa/htpasswd } }
http: { addr: ':5000', tls: { certificate: /etc/balsa/registry.crt, key: /etc/balsa/registry.key } }
";
/// Images name other ports of the registry's machine, on which nothing listens.
const REGISTRIES: &str = r#"
mirrors:
  "HOST:1":
    endpoint: ["https://HOST:9", "https://HOST:5000"]
    rewrite: { "^old/(.*)": "team/$1" }
  "HOST:5000":
    endpoint: ["https://HOST:5000"]
    rewrite: { "^moved/(.*)": "team/$1" }
  "*":
    endpoint: ["https://HOST:5000/v2/team"]
configs:
  "HOST:5000":
    auth: { username: node, password: 0123 }
    tls: { ca_file: /etc/balsa/registry.crt }
"#;
/// The wildcard's mirror would ask for `team/team/app`.
const OWN_HOSTS: &str = r#"
[host."https://HOST:5000"]
ca = "/etc/balsa/registry.crt"
header = { authorization = "Basic bm9kZTowMTIz" }
"#;
/// `save ARCHITECTURE LAYER FILE` writes `balsa.local/app:1` in the format of `docker save`.
const SAVE: &str = r#"
save() {
  printf '{"os":"linux","architecture":"%s","rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' "$1" "$(sha256sum <"$2" | cut -c-64)" >config.json
  printf '[{"Config":"config.json","RepoTags":["balsa.local/app:1"],"Layers":["%s"]}]' "$2" >manifest.json
  tar cf "$3" config.json manifest.json "$2"
}
cd /run; tar cf layer.tar -C / etc/hostname; echo 'no tar' >text
own=$(dpkg --print-architecture)
save s390x layer.tar foreign.tar; save "$own" text broken.tar; save "$own" layer.tar second.tar
"#;
const CTR: &str = "ctr --address=/var/lib/balsa/node/runtime/containerd/containerd.sock --namespace=push";

#[test]
fn images_come_from_archives_mirrors_and_through_a_proxy() -> Result<()> {
    harness::run(|site| {
        let (node, server) = (site.up("m1", "")?, site.machine("registry")?);
        import(&node)?;
        serve_registry(&server, &node)?;
        let host = server.address().to_string();
        let (file, direct) = (node.etc_dir().join("registries.yaml"), format!("{host}:5000/team/app:1"));
        let good = REGISTRIES.replace("HOST", &host);
        for (pod, text, refusal) in [
            ("no-ca", String::new(), "unknown authority"),
            ("wrong-password", good.replace("0123", "123"), "401"),
            ("bad-file", "mirror:".to_owned(), "balsa status shows the cause"),
        ] {
            fs::write(&file, text)?;
            run_pod(&node, pod, &direct, "Always")?;
            node.kubectl_says(&format!("get events --field-selector=involvedObject.name={pod}"), refusal)?;
        }
        fs::write(&file, good)?;
        let own = node.data_dir().join(format!("node/runtime/certs.d/{host}:3"));
        fs::create_dir_all(&own)?;
        fs::write(own.join("hosts.toml"), OWN_HOSTS.replace("HOST", &host))?;
        for (pod, image) in [
            ("rewritten", "1/old/app:1"),
            ("rewritten-in-place", "5000/moved/app:1"),
            ("own-hosts", "3/team/app:1"),
            ("direct", "5000/team/app:1"),
            ("mirrored", "1/team/app:1"),
            ("wildcard", "2/app:1"),
        ] {
            run_pod(&node, pod, &format!("{host}:{image}"), "Always")?;
            node.kubectl_says(&format!("logs {pod}"), "started")?;
            says(&node.balsa("image list")?, &format!("{host}:{image}"))?;
        }
        ensure!(!node.balsa("image list")?.contains(".invalid"), "an alias is left");
        pull_through_proxy(&node, &server, &direct)
    })
}

#[test]
fn mistakes_in_the_runtimes_files_stop_nothing_else() -> Result<()> {
    harness::run(|site| {
        let node = site.up("m1", "")?;
        let runtime = node.data_dir().join("node/runtime");
        let registries = node.etc_dir().join("registries.yaml");
        let settings = runtime.join("conf.d/own.toml");
        let shows = |problem: &str| until(problem, || says(&node.balsa_fails("status")?, problem));
        let has_working_settings =
            || says(&fs::read_to_string(runtime.join("containerd/config.toml"))?, "working");
        fs::create_dir(runtime.join("conf.d"))?;
        fs::write(&settings, "version = 2\nplugin_dir = '/working'")?;
        fs::write(&registries, "mirrors: { docker.io: { endpoints: [mirror.invalid] } }")?;
        shows("registries.yaml: line 1 has an unknown key")?;
        node.balsa("image-tar --program /bin/busybox --name balsa.local/packed:1 --output /run/packed.tar")?;
        node.sh("cd /var/lib/balsa/node/runtime/images; gzip -1 </run/packed.tar >packed.tgz; echo text >bad.tar.zst")?;
        node.restart("up")?;
        shows("bad.tar.zst, or replace it")?;
        run_pod(&node, "packed", "balsa.local/packed:1", "Never")?;
        node.kubectl_says("logs packed", "started")?;

        fs::write(&settings, "version = 2\n[")?;
        shows("own.toml: line 2 is not valid TOML")?;
        node.restart("up")?;
        has_working_settings()?;
        ensure!(!node.log().contains("image archive imported"), "an unchanged archive was imported again");
        // Only containerd can find this mistake.
        fs::write(&settings, "version = 2\noom_score = 'high'")?;
        node.restart("up")?;
        has_working_settings()?;
        shows("containerd ended while starting")?;

        for file in [settings, registries, runtime.join("images/bad.tar.zst")] {
            fs::remove_file(file)?;
        }
        until("the status is healthy", || node.balsa("status")).map(drop)
    })
}

fn import(node: &Machine) -> Result<()> {
    let balsa = harness::program()?.display().to_string();
    node.balsa("image-tar --program /bin/busybox --name balsa.local/app:1 --output /run/app.tar")?;
    node.sh("cd /run; head -c 9000 app.tar >cut.tar; tar cf other.tar cut.tar; printf BZh9 >app.bz2")?;
    for (file, refusal) in [
        ("cut.tar", "truncated"),
        ("other.tar", "names no image"),
        ("app.bz2", "decompress"),
        ("none", "No such file"),
    ] {
        says(&node.balsa_fails(&format!("image import /run/{file}"))?, refusal)?;
    }
    says(
        &node.sh(&format!("gzip -1 </run/app.tar | {balsa} image import -"))?,
        "imported balsa.local/app:1",
    )?;
    says(&node.balsa("image import /run/app.tar")?, "imported balsa.local/app:1")?;
    let first_id = app_id(node)?;
    node.sh(SAVE)?;
    for (file, refusal) in [("foreign.tar", "only for linux/s390x"), ("broken.tar", "ctr images import")] {
        says(&node.balsa_fails(&format!("image import /run/{file}"))?, refusal)?;
        ensure!(app_id(node)? == first_id, "{file} took the name");
    }
    let digest = node.sh("tar xOf /run/app.tar index.json | grep -o 'sha256:[0-9a-f]*'")?;
    run_pod(node, "imported", &format!("balsa.local/app:1@{}", digest.trim()), "Never")?;
    node.kubectl_says("logs imported", "started")?;
    says(&node.balsa_fails(&format!("image remove {first_id}"))?, "the pod default/imported uses")?;

    node.balsa("image import /run/second.tar")?;
    let second_id = app_id(node)?;
    ensure!(second_id != first_id, "the name has not moved");
    says(&node.balsa("image remove balsa.local/app:1")?, "removed")?;
    ensure!(!node.balsa("image list")?.contains(&second_id), "the image is still there");
    Ok(())
}

fn app_id(node: &Machine) -> Result<String> {
    let listed = node.balsa("image list")?;
    let row = listed.lines().find_map(|line| line.strip_prefix("balsa.local/app:1 "));
    Ok(row.and_then(|row| row.split_whitespace().next()).context("the image is not listed")?.to_owned())
}

/// The registry gets an image whose layer the node does not keep.
fn serve_registry(server: &Machine, node: &Machine) -> Result<()> {
    let host = server.address();
    server.sh(&format!(
        "cd /etc/balsa; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=registry \
         -addext subjectAltName=IP:{host} -keyout registry.key -out registry.crt"
    ))?;
    fs::copy(server.etc_dir().join("registry.crt"), node.etc_dir().join("registry.crt"))?;
    fs::write(server.etc_dir().join("htpasswd"), HTPASSWD)?;
    fs::write(server.etc_dir().join("registry.yaml"), REGISTRY)?;
    server.start_beside("docker-registry", "serve /etc/balsa/registry.yaml")?;
    let image = format!("{host}:5000/team/app:1");
    node.sh("mkdir /var/lib/balsa/new; cd /var/lib/balsa/new; cp /bin/busybox .; echo >>busybox")?;
    node.balsa(&format!(
        "image-tar --program /var/lib/balsa/new/busybox --name {image} --output /run/new.tar"
    ))?;
    let local = if node.sh("ctr images push --help")?.contains("--local") { "--local" } else { "" };
    node.sh(&format!("{CTR} images import {local} --no-unpack /run/new.tar"))?;
    let push = format!(
        "no_proxy='*' NO_PROXY='*' {CTR} images push {local} --tlscacert /etc/balsa/registry.crt --user node:0123 {image}"
    );
    until("the image is pushed", || node.sh(&push))?;
    node.sh(&format!("{CTR} images remove --sync {image}")).map(drop)
}

/// containerd outlives the kill, and must still get the new environment.
fn pull_through_proxy(node: &Machine, server: &Machine, image: &str) -> Result<()> {
    fs::write(
        server.etc_dir().join("proxy.conf"),
        "Port 3128\nTimeout 600\nMaxClients 20\nLogFile \"/run/proxy.log\"\n",
    )?;
    server.start_beside("tinyproxy", "-d -c /etc/balsa/proxy.conf")?;
    node.kill()?;
    node.set_program("env");
    node.start(&format!(
        "NO_PROXY= no_proxy= HTTPS_PROXY=http://{}:3128 {} up",
        server.address(),
        harness::program()?.display()
    ))?;
    run_pod(node, "proxied", image, "Always")?;
    node.kubectl_says("logs proxied", "started")?;
    says(&server.sh("cat /run/proxy.log")?, &format!("CONNECT {}:5000", server.address()))
}

fn run_pod(node: &Machine, name: &str, image: &str, policy: &str) -> Result<()> {
    let line = format!(
        "run {name} --image={image} --image-pull-policy={policy} --restart=Never --command -- echo started"
    );
    until("the pod is created", || node.kubectl(&line)).map(drop)
}
