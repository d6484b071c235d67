//! Pods of several namespaces ask for the same image. Each request is made by a new agent, which has only the files.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use balsa_client::ObjectKey;
use balsa_wire::cri::Image;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{Pod, Secret};
use serde_json::{Value, from_value, json};

use super::records::Records;
use super::{Access, Grant, Policy};
use crate::api_link::ApiLink;
use crate::config::NodeConfig;
use crate::runtime::Runtime;
use crate::runtime::fake::Fake;
use crate::worker::image::Images;
use crate::{event, kubelet_config, limits};

const IMAGE: &str = "reg.test/team/app:1";

/// Every Secret has this password.
struct Secrets(String);

#[async_trait]
impl ApiLink for Secrets {
    async fn secret(&self, key: &ObjectKey) -> Option<Arc<Secret>> {
        let config = json!({ "auths": { "reg.test": { "username": "u", "password": self.0 } } });
        Some(Arc::new(Secret {
            metadata: from_value(json!({ "namespace": key.namespace, "name": key.name })).unwrap(),
            data: Some([(".dockerconfigjson".to_owned(), ByteString(config.to_string().into()))].into()),
            ..Default::default()
        }))
    }
}

struct Node {
    folder: tempfile::TempDir,
    runtime: Fake,
    policy: Policy,
}

fn configured(mut fields: Value) -> Result<Policy, String> {
    fields["kind"] = json!("KubeletConfiguration");
    let mut config = NodeConfig::in_data_dir("/nowhere".as_ref());
    let mistakes = kubelet_config::apply_fields(fields.as_object().unwrap(), &mut config);
    if mistakes.is_empty() { Ok(config.pods.image_access) } else { Err(mistakes.join("\n")) }
}

impl Node {
    fn new(fields: Value) -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            runtime: Fake::default(),
            policy: configured(fields).unwrap(),
        }
    }

    async fn preload(&self) {
        self.runtime.pull_image(IMAGE, None, Default::default()).await.unwrap();
    }

    /// A pod with an empty `password` has no pull secret. Returns `pulled`, `present`, or the reason of the refusal.
    async fn ask(&self, namespace: &str, password: &str, pull_policy: &str) -> &'static str {
        let link = Arc::new(Secrets(password.to_owned()));
        let images =
            Images::new(Arc::new(self.runtime.clone()), link.clone(), event::recorder(link, "node").0)
                .with_access(Access::new(self.folder.path(), self.policy.clone()));
        let secrets = (!password.is_empty()).then(|| json!([{ "name": "pull" }]));
        let pod: Pod = from_value(
            json!({ "metadata": { "namespace": namespace }, "spec": { "imagePullSecrets": secrets } }),
        )
        .unwrap();
        let container = from_value(json!({ "image": IMAGE, "imagePullPolicy": pull_policy })).unwrap();
        let before = self.runtime.calls().len();
        match images.ensure(&pod, &container, &Default::default()).await {
            Ok(_) if self.runtime.calls().len() > before => "pulled",
            Ok(_) => "present",
            Err(refused) => refused.reason,
        }
    }
}

#[tokio::test]
async fn a_cached_private_image_needs_credentials_that_have_pulled_it() {
    let node = Node::new(json!({}));
    assert_eq!(node.ask("owner", "secret-word", "IfNotPresent").await, "pulled");
    // From now on the registry refuses everything.
    node.runtime.break_verb("PullImage");
    for (namespace, password, pull_policy, outcome) in [
        ("other", "", "IfNotPresent", "ErrImagePull"),
        ("other", "", "Never", "ErrImageNeverPull"),
        ("other", "guess", "IfNotPresent", "ErrImagePull"),
        ("other", "guess", "Never", "ErrImageNeverPull"),
        ("owner", "", "IfNotPresent", "ErrImagePull"),
        ("owner", "secret-word", "Never", "present"),
        ("owner", "rotated", "IfNotPresent", "present"),
        ("copy", "secret-word", "IfNotPresent", "present"),
        ("copy", "rotated-too", "IfNotPresent", "present"),
    ] {
        assert_eq!(node.ask(namespace, password, pull_policy).await, outcome, "{namespace} {password}");
    }
    let file = node.folder.path().join("image-pulls.json");
    assert!(!std::fs::read_to_string(&file).unwrap().contains("secret-word"));
    std::fs::write(file, "{").unwrap();
    assert_eq!(node.ask("other", "", "Never").await, "ImageInspectError");
}

#[tokio::test]
async fn a_pull_without_credentials_opens_the_image_to_all() {
    let node = Node::new(json!({ Policy::MODE: "AlwaysVerify" }));
    for (namespace, password, outcome) in [("a", "p", "pulled"), ("b", "", "pulled"), ("c", "", "present")] {
        assert_eq!(node.ask(namespace, password, "IfNotPresent").await, outcome, "{namespace}");
    }
}

#[tokio::test]
async fn the_policy_decides_on_preloaded_and_private_images() {
    let listed =
        |pattern: &str| json!({ Policy::MODE: "NeverVerifyAllowlistedImages", Policy::ALLOWLIST: [pattern] });
    for (fields, preloaded, private) in [
        (json!({}), true, false),
        (json!({ Policy::MODE: "NeverVerifyPreloadedImages" }), true, false),
        (json!({ Policy::MODE: "NeverVerify" }), true, true),
        (json!({ Policy::MODE: "AlwaysVerify" }), false, false),
        (listed("reg.test/*"), true, true),
        (listed("reg.test/team/app"), true, true),
        (listed("reg.test/team"), false, false),
        (listed("reg.test/tea/*"), false, false),
    ] {
        let node = Node::new(fields.clone());
        node.preload().await;
        assert_eq!(node.ask("other", "", "Never").await == "present", preloaded, "{fields}");
        assert_eq!(node.ask("owner", "p", "Always").await, "pulled");
        assert_eq!(node.ask("other", "", "Never").await == "present", private, "{fields}");
    }
    for wrong in ["/*", "reg.test/a*", "*.test/*", " a", "reg.test/a:1", "a@sha256:00", ""] {
        assert!(configured(listed(wrong)).unwrap_err().contains(Policy::ALLOWLIST), "{wrong}");
    }
    assert!(configured(listed("reg.test:5000/a")).is_ok());
    assert!(configured(json!({ Policy::MODE: "Sometimes" })).unwrap_err().contains("AlwaysVerify"));
    assert!(configured(json!({ Policy::ALLOWLIST: ["a"] })).unwrap_err().contains("needs"));
}

#[tokio::test(start_paused = true)]
async fn the_image_of_an_interrupted_pull_does_not_count_as_preloaded() {
    let node = Node::new(json!({}));
    node.runtime.delay_changes(Duration::from_secs(60));
    assert!(tokio::time::timeout(Duration::from_secs(1), node.ask("owner", "p", "Always")).await.is_err());
    // The runtime finishes the pull.
    node.preload().await;
    assert_eq!(node.ask("other", "", "Never").await, "ErrImageNeverPull");
}

fn image(id: &str, name: &str) -> Image {
    Image { id: id.to_owned(), repo_tags: vec![name.to_owned()], ..Default::default() }
}

#[test]
fn an_interrupted_pull_protects_its_image_under_every_name_and_no_other() {
    let (mut records, now) = (Records::default(), Timestamp::UNIX_EPOCH);
    let (old, new) = (image("old", "docker.io/me/app:1"), image("new", "docker.io/me/app:1"));
    drop(records.begin("me/app:1", vec![old.clone()], true, now));
    for later in [0, 2] {
        records.settle(&[old.clone(), new.clone()], now + SignedDuration::from_hours(later));
        assert!(["me/app:1", "me/app@sha256:00", "new"].iter().all(|name| !records.is_preloaded(name, &new)));
        assert!(records.is_preloaded("me/app:1", &old));
    }
    records.settle(&[], now);
    assert!(records.is_preloaded("me/app:1", &new), "removed, and then imported");
}

#[test]
fn a_private_copy_of_an_imported_image_takes_it_from_no_pod_and_grants_are_bounded() {
    let (mut records, imported) = (Records::default(), image("id", "balsa.local/app:1"));
    let grant = |number: usize| [Grant::CredentialHash(number.to_string())];
    for number in 0..=limits::IMAGE_GRANTS {
        let pull = records.begin(IMAGE, vec![imported.clone()], true, Timestamp::UNIX_EPOCH);
        records.end(pull, Some(("id", &grant(number))));
    }
    assert!(records.is_preloaded("balsa.local/app:1", &imported) && !records.is_preloaded(IMAGE, &imported));
    assert_eq!([0, 1].map(|number| records.has_any(IMAGE, "id", &grant(number))), [false, true]);
}
