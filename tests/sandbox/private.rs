//! `balsa sandbox`, with and without a command.

use std::fs;

use anyhow::Result;

use crate::user::{DELETIONS, PATIENCE, User};

const WIDGET: &str = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a, namespace: shop}}";
const DEFINITIONS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
";

#[test]
fn a_command_sees_the_manifests_and_its_output_is_the_only_one() -> Result<()> {
    let user = User::new()?;
    fs::create_dir(user.path("crds"))?;
    fs::write(user.path("crds/all.yaml"), DEFINITIONS)?;
    fs::write(user.path("widget.yaml"), WIDGET)?;
    let line = "balsa sandbox --apply widget.yaml --apply crds -- kubectl get widgets,serviceaccounts -A -o name 2>&1";
    assert_eq!(user.run(line)?, "widget.example.com/a\n");
    assert_eq!(user.temporary_files()?, 0);
    Ok(())
}

#[test]
fn every_failure_has_its_exit_code_and_leaves_nothing() -> Result<()> {
    let user = User::new()?;
    fs::write(user.path("widget.yaml"), WIDGET)?;
    for (arguments, code, message) in [
        ("-- sh -c 'exit 7'", 7, ""),
        ("-- sh -c 'kill -9 $$'", 137, ""),
        ("-- no-such-command", 127, "no-such-command"),
        ("-- ./widget.yaml", 126, "Permission denied"),
        ("--controllers garbage -- true", 2, "not in the list of known controllers"),
        ("--apply absent -- true", 1, "--apply absent: No such file"),
        ("--apply widget.yaml -- true", 1, "apply its CRD too"),
        ("--from widget.yaml -- true", 1, "not a usable backup"),
        ("--identity key -- true", 2, "--from"),
        ("--apiserver-arg etcd-servers=unix://other -- true", 1, "sets etcd-servers itself"),
        ("--apiserver-arg no-such-flag -- true", 1, "no-such-flag"),
        ("--temp-dir /etc -- true", 1, "--temp-dir chooses another"),
    ] {
        user.expect_failure(&format!("exec balsa sandbox {arguments}"), code, message)?;
        assert_eq!(user.temporary_files()?, 0, "{arguments}");
    }
    Ok(())
}

#[test]
fn a_command_cannot_find_the_cluster_that_runs_the_ci_job() -> Result<()> {
    let variables =
        User::new()?.run("KUBERNETES_SERVICE_HOST=outer KUBECONFIG=outer balsa sandbox -- env")?;
    assert!(variables.contains("KUBECONFIG=") && !variables.contains("=outer"), "{variables}");
    Ok(())
}

#[test]
fn a_command_gets_the_signal_while_the_api_still_answers() -> Result<()> {
    let user = User::new()?;
    let script = "mkfifo never; trap 'kubectl get namespace default && exit 5' TERM; echo trapped; while :; do read -t 1 <>never; done";
    let mut sandbox = user.start("sandbox", &format!("exec balsa sandbox -- bash -c \"{script}\""))?;
    sandbox.wait_for_log("trapped", PATIENCE)?;
    assert_eq!(sandbox.stop()?.code(), Some(5), "{}", sandbox.log());
    assert_eq!(user.temporary_files()?, 0);
    Ok(())
}

#[test]
fn controllers_run_on_request() -> Result<()> {
    let user = User::new()?;
    fs::write(user.path("deletions"), DELETIONS)?;
    user.run("balsa sandbox --controllers 'garbage-collector, namespace' -- sh -e deletions")?;
    user.run("BALSA_CONTROLLERS='*' balsa sandbox -- sh -e deletions").map(drop)
}

#[test]
fn twenty_are_apart_and_the_next_removes_only_a_killed_one() -> Result<()> {
    run_side_by_side(20)
}

#[test]
fn two_are_apart_and_the_next_removes_only_a_killed_one() -> Result<()> {
    run_side_by_side(2)
}

fn run_side_by_side(count: usize) -> Result<()> {
    let user = User::new()?;
    user.run("mkdir tmp/balsa-sandbox-notes")?;
    let started = (0..count).map(|number| user.start(&number.to_string(), "exec balsa sandbox"));
    let mut sandboxes = started.collect::<Result<Vec<_>>>()?;
    for sandbox in &mut sandboxes {
        sandbox.wait_for_log("kubeconfig\n", PATIENCE)?;
        let create = "kubectl create --raw /api/v1/namespaces -f -";
        user.run(&format!(
            r#"echo '{{"metadata":{{"name":"same"}}}}' | KUBECONFIG={} {create}"#,
            sandbox.log().trim()
        ))?;
    }
    sandboxes.remove(0).kill_nine()?;
    assert_eq!(user.temporary_files()?, count + 1);
    user.run("balsa sandbox -- true")?;
    assert_eq!(user.temporary_files()?, count);
    for mut sandbox in sandboxes {
        assert!(sandbox.stop()?.success(), "{}", sandbox.log());
    }
    assert_eq!(user.run("ls tmp")?, "balsa-sandbox-notes\n");
    Ok(())
}

#[test]
fn a_snapshot_brings_its_objects_without_its_webhooks() -> Result<()> {
    let user = User::new()?;
    let webhook = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: guard}
webhooks:
- name: guard.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {service: {namespace: shop, name: absent}}
  rules: [{apiGroups: [example.com], apiVersions: [v1], operations: [DELETE], resources: [widgets]}]
";
    fs::write(user.path("all.yaml"), [DEFINITIONS, WIDGET, webhook].join("\n---\n"))?;
    let save = "./etcdctl --endpoints unix://${KUBECONFIG%/*}/client.sock snapshot save saved.db";
    user.run(&format!("ln -s balsa etcdctl; balsa sandbox --apply all.yaml -- sh -c '{save}'"))?;
    // The first deletion does not reach the file.
    for _ in 0..2 {
        user.run("balsa sandbox --from saved.db -- kubectl -n shop delete widget a")?;
        let read_only = "balsa at --backup saved.db -- kubectl -n shop";
        assert_eq!(user.run(&format!("{read_only} get widgets,secrets -o name"))?, "widget.example.com/a\n");
        user.expect_failure(&format!("{read_only} delete widget a"), 1, "read-only")?;
    }
    Ok(())
}

#[test]
fn etcdctl_streams_a_range_and_names_an_empty_key() -> Result<()> {
    let user = User::new()?;
    let script = r#"ln -s balsa etcdctl
        ctl() { ./etcdctl --endpoints "unix://${KUBECONFIG%/*}/client.sock" "$@"; }
        for flag in --stream --stream=false; do
          ctl get --prefix /registry/clusterrolebindings/ --limit 30 -w fields $flag | grep -v '^"Revision' >./$flag
        done
        cmp ./--stream*; grep More ./--stream
        ctl role add r; ctl role grant-permission r read '' --from-key; ctl role revoke-permission r '' --from-key"#;
    fs::write(user.path("script"), script)?;
    let output = user.run("balsa sandbox -- sh -e script")?;
    assert!(output.contains(": true") && output.contains("range [, <open ended>"), "{output}");
    Ok(())
}
