//! What a stock kubectl makes of custom kinds: it knows them from discovery and OpenAPI alone.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::{definition, establish, widget};
use crate::harness::{Cluster, NEEDS_KUBECTL};

struct Kubectl {
    kubeconfig: PathBuf,
    cache: PathBuf,
}

impl Kubectl {
    fn of(cluster: &Cluster) -> Kubectl {
        let kubeconfig = cluster.path("kubeconfig");
        let admin = cluster.pki.issue_client("admin", &["system:masters"]).expect("a certificate");
        let server = format!("https://localhost:{}", cluster.port);
        cluster.pki.write_kubeconfig(&kubeconfig, &server, "admin", &admin).expect("a file");
        Kubectl { kubeconfig, cache: cluster.path("kubectl") }
    }

    /// What it prints on success; on failure the errors.
    fn run(&self, arguments: &[&str], stdin: &Value) -> Result<String, String> {
        let mut child = Command::new("kubectl")
            .arg("--kubeconfig")
            .arg(&self.kubeconfig)
            .arg("--cache-dir")
            .arg(&self.cache)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect(NEEDS_KUBECTL);
        // It may end before it has read anything.
        let _ = child.stdin.take().expect("it is piped").write_all(stdin.to_string().as_bytes());
        let output = child.wait_with_output().expect("kubectl ends");
        let text = |bytes| String::from_utf8(bytes).expect("text");
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_knows_a_kind_as_soon_as_it_is_established() {
    let cluster = Cluster::start().await;
    let kubectl = Kubectl::of(&cluster);
    establish(&cluster.admin(), &definition()).await;
    let nothing = Value::Null;

    let mut wrong = widget("web", json!({ "size": 3, "unknown": 1 }));
    let refused = kubectl.run(&["apply", "-f", "-"], &wrong).expect_err("an unknown field");
    assert!(refused.contains("unknown field \"spec.unknown\""), "{refused}");
    wrong["spec"] = json!({ "size": 3 });
    assert_eq!(kubectl.run(&["apply", "-f", "-"], &wrong), Ok("widget.example.com/web created\n".into()));
    assert_eq!(kubectl.run(&["apply", "-f", "-"], &wrong), Ok("widget.example.com/web unchanged\n".into()));
    let applied = kubectl.run(&["apply", "--server-side", "--force-conflicts", "-f", "-"], &wrong);
    assert_eq!(applied, Ok("widget.example.com/web serverside-applied\n".into()));

    // Short name, category, columns.
    let table = kubectl.run(&["get", "wd"], &nothing).expect("a table");
    assert_eq!(table.split_whitespace().collect::<Vec<_>>(), ["NAME", "SIZE", "web", "3"]);
    let all = kubectl.run(&["get", "all", "-o", "name"], &nothing).expect("a list");
    assert!(all.contains("widget.example.com/web"), "{all}");
    let scaled = kubectl.run(&["scale", "--replicas=2", "widget/web"], &nothing);
    assert_eq!(scaled, Ok("widget.example.com/web scaled\n".into()));
    let explained = kubectl.run(&["explain", "widget.spec.size"], &nothing).expect("a description");
    assert!(explained.contains("How large it is."), "{explained}");
    let deleted = kubectl.run(&["delete", "crd", "widgets.example.com"], &nothing).expect("it is deleted");
    assert!(deleted.contains("deleted"), "{deleted}");
    let gone = kubectl.run(&["get", "widgets"], &nothing).expect_err("the kind has gone");
    assert!(gone.contains("widgets"), "{gone}");
}
