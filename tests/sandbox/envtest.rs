//! Upstream's names, and a control plane that is started from `balsa sandbox assets` as envtest does it.

use std::fs;
use std::net::Ipv4Addr;

use anyhow::{Result, ensure};
use balsa_lab::eventually;
use tokio::net::TcpSocket;

use crate::user::{DELETIONS, PATIENCE, User};

/// The framework has its own CA, and writes the serving certificate into `--cert-dir`.
const FRAMEWORK: &str = r#"
    new() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $name.key -out $name.crt "$@"; }
    leaf() { new "$@" -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE; }
    mkdir certs
    new ca -subj /CN=framework
    new signer -subj /CN=tokens
    leaf certs/apiserver -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1
    leaf admin -subj /CN=admin/O=system:masters
    kubectl config set-cluster test --server https://127.0.0.1:$PORT --certificate-authority ca.crt
    kubectl config set-credentials test --client-certificate admin.crt --client-key admin.key
    kubectl config set-context test --cluster test --user test
    kubectl config use-context test
    assets=$(balsa sandbox assets) url=http://127.0.0.1:$STORE_PORT
    exec 9>lock; flock 9
    $assets/etcd --data-dir=data --listen-client-urls=$url --advertise-client-urls=$url --listen-peer-urls=http://localhost:0 &
    $assets/kube-apiserver --allow-privileged=true --authorization-mode=RBAC --bind-address=127.0.0.1 --secure-port=$PORT \
        --cert-dir=certs --client-ca-file=ca.crt --disable-admission-plugins=ServiceAccount --etcd-servers=$url \
        --service-cluster-ip-range=10.0.0.0/24 --service-account-issuer=https://127.0.0.1:$PORT/ \
        --service-account-key-file=signer.crt --service-account-signing-key-file=signer.key &
    wait
"#;

#[test]
fn deletions_finish_and_the_servers_end_with_a_killed_test_run() -> Result<()> {
    let user = User::new()?;
    let (mut script, mut reserved) =
        ("export BALSA_CONTROLLERS=garbage-collector,namespace".to_owned(), Vec::new());
    for name in ["PORT", "STORE_PORT"] {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        script += &format!(" {name}={}", socket.local_addr()?.port());
        reserved.push(socket);
    }
    let mut framework = user.start("framework", &(script + FRAMEWORK))?;
    framework.wait_for_log("apiserver is ready", PATIENCE)?;
    user.run(DELETIONS)?;
    assert_eq!(user.run("kubectl get serviceaccounts -A -o name")?, "", "no other controller runs");
    assert_eq!(user.temporary_files()?, 0);
    user.run("kubectl config set-cluster test --insecure-skip-tls-verify")?;
    let controllers = user.start(
        "controllers",
        "exec $(balsa sandbox assets)/kube-controller-manager --kubeconfig .kube/config --secure-port 0",
    )?;
    eventually("they connect without a CA", PATIENCE, || user.run("kubectl get serviceaccount default"))?;
    drop(controllers);

    // Both servers have inherited the lock.
    user.expect_failure("flock -n lock true", 1, "")?;
    user.run(&format!("kill -9 {}", framework.pid()))?;
    eventually("both servers have exited", PATIENCE, || user.run("flock -n lock true")).map(drop)
}

#[test]
fn each_name_answers_as_upstreams_binary() -> Result<()> {
    let user = User::new()?;
    user.run("balsa sandbox assets bin")?;
    for (line, expected) in [
        ("etcd --version", "etcd Version: 3."),
        ("etcd --help", "--listen-peer-urls"),
        ("etcdctl version", "etcdctl version: 3."),
        ("kube-apiserver --version", "Kubernetes v1."),
        ("kube-apiserver --help", "--etcd-servers"),
        ("kube-controller-manager -h", "Comma-separated controllers to run"),
        ("kube-scheduler --help", "--leader-elect"),
        ("kubectl version --client", "Client Version"),
    ] {
        let output = user.run(&format!("bin/{line}"))?;
        ensure!(output.contains(expected), "{line}: {output}");
        // envtest passes these flags if the help has them.
        ensure!(
            !output.contains("--unsafe-no-fsync") && !output.contains("--insecure-port"),
            "{line}: {output}"
        );
    }
    Ok(())
}

#[test]
fn assets_replace_only_their_own_links() -> Result<()> {
    let user = User::new()?;
    user.run("mkdir theirs; echo upstream > theirs/etcd")?;
    user.expect_failure("balsa sandbox assets theirs", 1, "it is not empty")?;
    user.expect_failure("PATH=$HOME balsa sandbox assets ours; ours/kubectl", 127, "kubectl is missing")?;
    user.run("PATH=$HOME/ours:$PATH balsa sandbox assets ours; ours/kubectl version --client")?;
    user.expect_failure("mv theirs/etcd ours; balsa sandbox assets ours", 1, "is not a link")?;
    assert_eq!(fs::read_to_string(user.path("ours/etcd"))?, "upstream\n");
    Ok(())
}
