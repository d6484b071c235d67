//! Admission policies that the server loads from a directory.

use std::path::{Path, PathBuf};

use balsa_apiserver::admission::AdmissionConfig;
use serde_json::json;

use crate::harness::{Cluster, until};
use crate::{ADMISSION, MAPS, bare};

const POLICY: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: p.static.k8s.io}
spec:
  matchConstraints: {resourceRules: [{apiGroups: ['*'], apiVersions: [v1], operations: [CREATE], resources: ['*']}]}
  validations: [{expression: object.metadata.name != 'first'}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBindingList
items: [{metadata: {name: b.static.k8s.io}, spec: {policyName: p.static.k8s.io, validationActions: [Deny]}}]
";

/// Returns the admission configuration file.
#[expect(clippy::disallowed_methods, reason = "the files are small")]
fn configure(folder: &Path, manifest: &str) -> PathBuf {
    let (directory, file, version) =
        (folder.join("policies"), folder.join("admission.yaml"), "apiserver.config.k8s.io/v1");
    std::fs::create_dir_all(&directory).expect("a directory");
    std::fs::write(directory.join("policy.yaml"), manifest).expect("a manifest");
    let settings = json!({ "apiVersion": version, "kind": "ValidatingAdmissionPolicyConfiguration", "staticManifestsDir": directory });
    let plugins = json!([{ "name": "ValidatingAdmissionPolicy", "configuration": settings }]);
    let configuration =
        json!({ "apiVersion": version, "kind": "AdmissionConfiguration", "plugins": plugins });
    std::fs::write(&file, configuration.to_string()).expect("a configuration");
    file
}

#[tokio::test(flavor = "multi_thread")]
async fn manifests_guard_even_webhook_configurations_and_are_reloaded() {
    let folder = tempfile::tempdir().unwrap();
    let flag = format!("--admission-control-config-file={}", configure(folder.path(), POLICY).display());
    let cluster = Cluster::start_with(async |_, _| vec![flag]).await;
    let (admin, webhooks) = (cluster.admin(), format!("{ADMISSION}/validatingwebhookconfigurations"));
    for path in [MAPS, &webhooks] {
        admin
            .post(path, &bare("first"))
            .await
            .refused_with("'p.static.k8s.io' with binding 'b.static.k8s.io' denied");
    }
    admin.post(&webhooks, &bare("w.static.k8s.io")).await.refused_with("are reserved");
    configure(folder.path(), &POLICY.replace("first", "second"));
    let dry_run = format!("{MAPS}?dryRun=All");
    until("the reload", async || (admin.post(&dry_run, &bare("second")).await.code == 422).then_some(()))
        .await;
    admin.post(MAPS, &bare("first")).await.ok();
}

#[test]
fn a_wrong_manifest_stops_the_start() {
    let folder = tempfile::tempdir().unwrap();
    for (manifest, cause) in [
        (POLICY.replace("b.static.k8s.io", "b"), "must end with"),
        (POLICY.replace("policyName: p", "policyName: q"), "not in this directory"),
        (POLICY.replace("validations:", "valdiations:"), "unknown field"),
        (POLICY.replace("!=", "!!"), "compilation failed"),
        (
            POLICY.replace("spec:\n", "spec:\n  paramKind: {apiVersion: v1, kind: Secret}\n"),
            "paramKind is not supported",
        ),
        (POLICY.replace("Validating", "Mutating"), "this directory is for"),
        ([POLICY, POLICY].join("---"), "duplicate name"),
    ] {
        let refusal = AdmissionConfig::from_flags(&[], &[], Some(&configure(folder.path(), &manifest)))
            .unwrap_err()
            .concat();
        assert!(refusal.contains(cause), "{cause}: {refusal}");
    }
}
