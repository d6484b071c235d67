//! A store, an API server and `balsactl` with certificates from openssl's plainest commands: `CA:TRUE`, and X.509 version 1.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::{Host, Process, binary, eventually};

use super::output::stdout_of;

const START: Duration = Duration::from_secs(60);
/// A CA, and a client certificate of version 1, which newer releases of openssl no longer make.
const VERSION_1: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/proto/base/tests/version_1");
const SELF_SIGNED: &str = "req -x509 -newkey rsa:2048 -nodes -keyout certs/apiserver.key -out certs/apiserver.crt \
    -subj /CN=admin/O=system:masters -addext subjectAltName=IP:127.0.0.1";
const STORE: &str = "store --data-dir=store --listen-client-urls=https://127.0.0.1:2379 \
    --advertise-client-urls=https://127.0.0.1:2379 --cert-file=certs/apiserver.crt --key-file=certs/apiserver.key \
    --client-cert-auth --trusted-ca-file=v1/ca.crt --cipher-suites=TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305";
const APISERVER: &str = "apiserver --etcd-servers=https://127.0.0.1:2379 --etcd-cafile=certs/apiserver.crt \
    --etcd-certfile=v1/client.crt --etcd-keyfile=v1/client.key --cert-dir=certs --client-ca-file=certs/apiserver.crt \
    --bind-address=127.0.0.1 --authorization-mode=RBAC --tls-sni-cert-key=v1/client.crt,v1/client.key:localhost";
const AS_ADMIN: &str = "-sSf --cert certs/apiserver.crt --key certs/apiserver.key";
const GET_KEY: &str = "--endpoints=https://127.0.0.1:2379 --cacert=certs/apiserver.crt --cert=v1/client.crt \
    --key=v1/client.key get --keys-only /registry/namespaces/default";

pub fn work_on_every_port() -> Result<()> {
    let (host, folder) = (Host::create()?, tempfile::tempdir()?);
    let folder = folder.path();
    std::fs::create_dir(folder.join("certs"))?;
    std::os::unix::fs::symlink(VERSION_1, folder.join("v1"))?;
    let command = |program: &Path, line: &str| {
        let mut command = host.command(program);
        command.args(line.split_whitespace()).current_dir(folder);
        command
    };
    stdout_of(&mut command("openssl".as_ref(), SELF_SIGNED))?;
    let certificate = std::fs::read(folder.join("certs/apiserver.crt"))?;

    let balsa = binary("balsa")?;
    let mut store = Process::start(&mut command(&balsa, STORE), &folder.join("store.log"))?;
    store.wait_for_log("ready to serve client requests", START)?;
    let apiserver = Process::start(&mut command(&balsa, APISERVER), &folder.join("apiserver.log"))?;
    for server in ["--cacert certs/apiserver.crt https://127.0.0.1", "--insecure https://localhost"] {
        let line = format!("{AS_ADMIN} {server}:6443/api/v1/namespaces/default");
        eventually("the administrator is served", START, || stdout_of(&mut command("curl".as_ref(), &line)))
            .with_context(|| apiserver.log_tail(20))?;
    }
    ensure!(
        std::fs::read(folder.join("certs/apiserver.crt"))? == certificate,
        "--cert-dir lost a certificate"
    );
    let keys = stdout_of(&mut command(&binary("balsactl")?, GET_KEY))?;
    ensure!(keys.trim() == "/registry/namespaces/default", "{keys}");
    Ok(())
}
