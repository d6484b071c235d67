//! A bundle is useful without quorum and without a running Balsa, and has none of the machine's or the users' secrets.

use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::harness::{Machine, says, until};

const BUNDLE: &str = "/var/lib/balsa/bundle.tar.gz";

/// runc quotes the command of `command` and the variable of `nul`. The other pods print the secret.
const PLANTED: &str = r#"---
{ apiVersion: v1, kind: Secret, metadata: { name: planted }, stringData: { word: hunter2, nul: "hunter2\0" } }
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: planted, annotations: { note: hunter2 } }, data: { word: hunter2 } }
---
{ apiVersion: v1, kind: Service, metadata: { name: planted, annotations: { note: hunter2 } }, spec: { ports: [{ port: 80 }] } }
---
apiVersion: v1
kind: Event
metadata: { name: planted }
involvedObject: { apiVersion: v1, kind: ConfigMap, namespace: default, name: planted }
reason: Created
message: an operator has set the login to hunter2
---
apiVersion: v1
kind: Pod
metadata: { name: planted, annotations: { note: hunter2 } }
spec:
  nodeName: m1
  restartPolicy: Never
  containers:
    - &base
      name: command
      image: balsa.local/busybox
      imagePullPolicy: Never
      command: ["login $(WORD)"]
      env: [{ name: WORD, valueFrom: { secretKeyRef: { name: planted, key: word } } }]
    - <<: *base
      name: nul
      command: ["true"]
      env: [{ name: WORD, valueFrom: { secretKeyRef: { name: planted, key: nul } } }]
    - <<: *base
      name: output
      command: [sh, -c, "echo $WORD; exit 1"]
      terminationMessagePolicy: FallbackToLogsOnError
    - <<: *base
      name: probe
      command: [sleep, "600"]
      readinessProbe: { exec: { command: [sh, -c, "echo hunter2; exit 1"] }, periodSeconds: 1 }
    - <<: *base
      name: hook
      command: [sleep, "600"]
      lifecycle: { postStart: { exec: { command: [sh, -c, "echo hunter2; exit 1"] } } }
"#;
/// The API server quotes the value that it refuses.
const REFUSED: &str =
    "{ apiVersion: v1, kind: ConfigMap, metadata: { name: refused }, data: { 'hunter2 ': a } }";

/// Puts `hunter2` where users put secrets, and waits until it is quoted in the sources of the bundle.
pub fn plant(machine: &Machine) -> Result<()> {
    machine.apply(PLANTED)?;
    fs::write(machine.data_dir().join("apply/refused.yaml"), REFUSED)?;
    for container in ["command", "output"] {
        let status = format!(r#"{{.status.containerStatuses[?(@.name=="{container}")]}}"#);
        machine.kubectl_says(&format!("get pod planted -o jsonpath={status}"), "hunter2")?;
    }
    for reason in ["Unhealthy", "FailedPostStartHook"] {
        machine.kubectl_says(&format!("get events --field-selector reason={reason} -o yaml"), "hunter2")?;
    }
    until("the status quotes the manifest", || says(&machine.balsa_fails("status")?, "hunter2"))?;
    says(&machine.log(), "hunter2")?;
    says(&machine.sh("cat /var/lib/balsa/node/runtime/containerd/containerd.log")?, "hunter2")
}

/// The cluster has lost its quorum after [`plant`].
pub fn check(machine: &Machine, join_line: &str) -> Result<()> {
    let read = |name: &str| fs::read_to_string(machine.data_dir().join(name));
    let token = join_line.split(' ').skip_while(|word| *word != "--token").nth(1).context("no token")?;
    let (state, key) = (serde_json::from_str::<Value>(&read("machine.json")?)?, read("pki/ca.key")?);
    let secret = state["secret"].as_str().context("no secret")?;
    let secrets = ["hunter2", &token[7..23], secret, key.lines().nth(1).context("no key")?];
    let config = machine.etc_dir().join("config.yaml");
    fs::write(
        &config,
        format!("token: {token}\ntls-san: [kept.example] # hunter2\nnodeagent-arg: [dsn=hunter2]\n"),
    )?;
    fs::write(machine.etc_dir().join("environment"), "AWS_SECRET_ACCESS_KEY=hunter2-s3\n")?;
    machine.sh(&format!(
        "echo 'dial tcp 192.0.2.7 {token} {secret} hunter2-s3 {key}' >> /var/lib/balsa/node/runtime/containerd/containerd.log"
    ))?;

    let take = |flags: &str, wanted: &[&str]| {
        machine.balsa(&format!("support-bundle -o {BUNDLE} {flags}"))?;
        says(&machine.balsa_fails(&format!("support-bundle -o {BUNDLE} {flags}"))?, "exists")?;
        let text =
            machine.sh(&format!("test $(stat -c %a {BUNDLE}) = 600; tar -xzOf {BUNDLE}; rm {BUNDLE}"))?;
        let leak = text.lines().find(|line| secrets.iter().any(|secret| line.contains(secret)));
        ensure!(leak.is_none(), "the bundle has a secret: {leak:?}");
        let missing = wanted.iter().find(|wanted| !text.contains(**wanted));
        ensure!(missing.is_none(), "the bundle lacks {missing:?}");
        Ok(())
    };
    take(
        "",
        &[
            "dial tcp 192.0.2.7",
            "kept.example",
            "is_healthy",
            "containerStatuses",
            "executable file not found",
            "cannot apply a manifest",
            "hook prerouting",
            "runc version",
        ],
    )?;
    machine.kill()?;
    fs::write(machine.data_dir().join("piped.log"), "balsa: the named log: hunter2\n")?;
    fs::write(&config, "token: \"hunter2")?;
    take(
        "--data-dir /var/lib/balsa --timeout 5s --log /var/lib/balsa/piped.log",
        &["dial tcp 192.0.2.7", "the named log", "balsa does not run", "not valid YAML", "cluster/: "],
    )
}
