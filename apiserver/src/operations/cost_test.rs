//! Counts what a pod's writes and lists cost, in units that do not depend on the machine.

use balsa_schema::FieldValidation;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::list::{ListOptions, list};
use super::patch::{Patch, PatchType, patch};
use super::select::Selection;
use super::{binding, create, delete};
use crate::cache::Reflector;
use crate::pipeline::{SharedApi, Target, Writer};
use crate::request::RequestInfo;
use crate::storage::fake::FakeEtcd;

pub(super) fn target(path: &str) -> Target {
    let info = RequestInfo::parse("POST", &format!("/api/v1/namespaces{path}"), "");
    Target::from_info(balsa_kinds::kinds::lookup("", "v1", &info.resource).unwrap().clone(), &info)
}

struct Server {
    api: SharedApi,
    runtime: Runtime,
    _directory: tempfile::TempDir,
}

impl Server {
    fn start() -> Self {
        let (runtime, directory) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
        let api = runtime
            .block_on(async { crate::without_store::api_on(directory.path(), (FakeEtcd::start().await)()) });
        runtime.spawn(Reflector::new(api.cache.clone(), api.store.clone()).run(Default::default()));
        let server = Self { api, runtime, _directory: directory };
        server.create("", json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}));
        server.create(
            "/a/serviceaccounts",
            json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}}),
        );
        server
    }

    /// Returns the allocations of the request's own task.
    fn count<T>(&self, request: impl Future<Output = Result<T, balsa_schema::error::ApiError>>) -> u64 {
        self.runtime.block_on(self.api.catch_up(&target(""))).unwrap();
        allocation_counter::measure(|| drop(self.runtime.block_on(request).unwrap())).count_total
    }

    fn create(&self, path: &str, object: Value) -> u64 {
        self.count(create::create(&self.api, &target(path), &Writer::apiserver(), object))
    }

    fn start_pod(&self, name: &str) -> [u64; 3] {
        let container = json!({"name": "web", "image": "web:1", "env": [{"name": "A", "value": "b"}], "ports": [{"containerPort": 80}], "resources": {"requests": {"cpu": "1"}}});
        let node = json!({"metadata": {"name": name}, "target": {"name": "node"}});
        [
   self.create("/a/pods", json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": [container]}})),
   self.count(binding::bind(&self.api, &target(&format!("/a/pods/{name}/binding")), &Writer::apiserver(), &node)),
   self.set_ready(name, "True"),
  ]
    }

    fn set_ready(&self, name: &str, status: &str) -> u64 {
        let body =
            json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": status}]}})
                .to_string();
        let wish = Patch {
            patch_type: PatchType::Strategic,
            body: body.as_bytes(),
            validation: FieldValidation::Strict,
        };
        self.count(patch(&self.api, &target(&format!("/a/pods/{name}/status")), &Writer::apiserver(), &wish))
    }

    fn list(&self, limit: usize, continue_token: &str) -> super::list::Listed {
        let options = ListOptions { limit, continue_token: continue_token.to_owned(), ..Default::default() };
        self.runtime
            .block_on(list(&self.api, &target("/a/pods"), &Selection::everything("a"), &options))
            .unwrap()
    }

    fn store_calls(&self) -> u64 {
        let mut registry = Default::default();
        self.api.store.metrics.register(&mut registry);
        let mut page = String::new();
        prometheus_client::encoding::text::encode(&mut page, &registry).unwrap();
        let counts = page
            .lines()
            .filter(|line| line.contains("request_duration_seconds_count") && line.contains("pods"));
        counts.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    }
}

#[test]
fn each_write_of_a_pod_takes_one_store_call_and_few_allocations() {
    let server = Server::start();
    server.start_pod("first");
    let before = server.store_calls();
    let (allocations, most) = (server.start_pod("second"), [630, 600, 1030]);
    assert_eq!(server.store_calls() - before, 3);
    assert!(
        allocations.iter().zip(most).all(|(count, most)| *count <= most),
        "create, bind, status: {allocations:?}"
    );
}

#[test]
fn similar_pods_are_packed_and_a_later_page_comes_from_the_cache() {
    let server = Server::start();
    for name in ["a", "b", "c", "d"] {
        server.start_pod(name);
    }
    let (all, first) = (server.list(0, "").items, server.list(1, ""));
    assert!(all[1..].iter().all(|pod| matches!(pod.content, crate::cache::object::Content::Packed(_))));
    for pod in &all {
        let stored = server
            .runtime
            .block_on(server.api.store.get(&format!("/registry/pods/{}", pod.key())))
            .unwrap()
            .unwrap();
        assert!(pod.is_stored_as(&stored.bytes));
    }
    let at_once = delete::DeleteOptions::parse(br#"{"gracePeriodSeconds":0}"#).unwrap();
    server.set_ready("b", "False");
    server.count(delete::delete(&server.api, &target("/a/pods/c"), &Writer::apiserver(), &at_once));
    server.start_pod("e");
    assert_eq!(server.list(0, "").items.len(), 4);
    let rest = server.list(0, &first.continue_token).items;
    assert!(rest.iter().map(std::sync::Arc::as_ptr).eq(all[1..].iter().map(std::sync::Arc::as_ptr)));
}

#[test]
fn the_released_form_of_a_packed_object_has_its_bytes() {
    let server = Server::start();
    for name in ["a", "b"] {
        server.start_pod(name);
    }
    let packed = server.list(0, "").items.remove(1);
    assert!(matches!(packed.content, crate::cache::object::Content::Packed(_)));

    let released =
        server.runtime.block_on(crate::verbs::get::get(&server.api, &target("/a/pods/b"), Some(0))).unwrap();

    assert!(packed.is_stored_as(&released.bytes));
    assert_eq!(released.json(), packed.json());
    assert!(released.metadata_text().contains(r#""name":"b""#));
}
