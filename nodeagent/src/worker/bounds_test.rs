//! A pod cannot make the agent wait or allocate without bound, neither by its spec nor by the files that it can write.

use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::ObjectKey;
use balsa_wire::cri::{ContainerConfig, ContainerMetadata, Mount};
use k8s_openapi::api::core::v1::{ConfigMap, Container, Pod};
use serde_json::{Value, from_value, json};

use super::env::{self, EnvInput};
use super::env_file;
use super::inspect::observe;
use crate::api_link::ApiLink;
use crate::pod::paths::Paths;
use crate::pod::{expand, hosts, label};
use crate::runtime::Runtime;
use crate::runtime::fake::Fake;
use crate::volume::{Mounted, Volumes};

/// Every ConfigMap has the key `k` with 100 KiB.
struct Large;

#[async_trait]
impl ApiLink for Large {
    async fn config_map(&self, _: &ObjectKey) -> Option<Arc<ConfigMap>> {
        Some(Arc::new(ConfigMap { data: Some([("k".to_owned(), large())].into()), ..Default::default() }))
    }
}

fn large() -> String {
    "x".repeat(100 << 10)
}

fn many(count: usize, item: impl Fn(usize) -> Value) -> Value {
    (0..count).map(item).collect()
}

#[tokio::test]
async fn the_termination_message_comes_from_the_agents_own_file_alone() {
    let folder = tempfile::tempdir().unwrap();
    let paths = Paths { root_dir: folder.path().into(), pod_logs_dir: folder.path().into() };
    let [fifo, other, own] =
        [folder.path().join("fifo"), folder.path().join("other"), paths.termination_message("u1", "web", 0)];
    nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
    std::fs::write(&other, "of a volume").unwrap();
    std::fs::create_dir_all(own.parent().unwrap()).unwrap();
    std::fs::write(&own, "goodbye").unwrap();
    let mount = |source: &std::path::Path| Mount {
        container_path: "/message".to_owned(),
        host_path: source.display().to_string(),
        ..Default::default()
    };
    let config = ContainerConfig {
        metadata: Some(ContainerMetadata { name: "web".to_owned(), attempt: 0 }),
        labels: [(label::POD_UID.to_owned(), "u1".to_owned())].into(),
        annotations: [(label::TERMINATION_MESSAGE_PATH.to_owned(), "/message".to_owned())].into(),
        mounts: vec![mount(&other), mount(&fifo), mount(&own)],
        ..Default::default()
    };
    let runtime = Fake::default();
    let id = runtime.create_container("s1", config, Default::default()).await.unwrap();
    runtime.start_container(&id).await.unwrap();
    runtime.exit("web", 0);
    let message = async || observe(&runtime, "u1", false).await.unwrap().containers.remove(0).message;
    assert_eq!(message().await, "goodbye");
    std::fs::rename(&fifo, &own).unwrap();
    assert_eq!(message().await, "");
}

#[test]
fn a_huge_hosts_file_is_rewritten_in_place_without_being_read() {
    let file = tempfile::NamedTempFile::new().unwrap();
    // The file must fit into memory. Otherwise a reader fails to allocate and reads nothing.
    file.as_file().set_len(64 << 20).unwrap();
    let bytes_read = || -> u64 {
        let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        counters.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse().unwrap()
    };
    let before = bytes_read();
    hosts::write(file.path(), "new").unwrap();
    let read = bytes_read() - before;
    assert!(read < 1 << 20, "{read} bytes were read");
    let mounted = file.as_file().metadata().unwrap();
    assert_eq!((mounted.len(), mounted.nlink()), (3, 1));
}

#[tokio::test]
async fn no_source_of_variables_or_arguments_multiplies_without_bound() {
    let one = json!([{ "name": "V", "value": large() }]);
    let from_key = json!({ "configMapKeyRef": { "name": "m", "key": "k" } });
    let cases: [&dyn Fn(usize) -> Value; 6] = [
        &|count| json!({ "env": many(count, |at| json!({ "name": "V", "value": if at == 0 { "x" } else { "$(V)$(V)" } })) }),
        &|count| json!({ "env": [one[0], { "name": "W", "value": "$(V)".repeat(count) }] }),
        &|count| json!({ "env": one, "command": ["$(V)".repeat(count)] }),
        &|count| json!({ "env": one, "args": many(count, |_| json!("$(V)")) }),
        &|count| json!({ "env": many(count, |at| json!({ "name": format!("V{at}"), "valueFrom": from_key })) }),
        &|count| json!({ "envFrom": many(count, |at| json!({ "prefix": format!("P{at}"), "configMapRef": { "name": "m" } })) }),
    ];
    for (case, container) in cases.iter().enumerate() {
        for (count, fits) in [(10, true), (25, false)] {
            let (pod, container) = (Pod::default(), from_value(container(count)).unwrap());
            let input =
                EnvInput { pod: &pod, container: &container, facts: &Default::default(), pod_ips: &[] };
            let error = env::build(&Large, &input).await.err();
            assert_eq!(
                matches!(error, Some(env::BuildError::TooLarge(_))),
                !fits,
                "case {case} of {count}: {error:?}"
            );
            assert_eq!(env::environment(&Large, &input).await.is_ok(), fits, "case {case} of {count}");
        }
    }
    let probe = from_value(json!({ "command": ["$(V)".repeat(25)] })).unwrap();
    assert!(expand::probe_command(&probe, &from_value(json!({ "env": one })).unwrap()).is_err());
}

#[tokio::test]
async fn env_files_sub_paths_and_volumes_of_files_are_bounded() {
    let folder = tempfile::tempdir().unwrap();
    let paths = Paths { root_dir: folder.path().into(), pod_logs_dir: folder.path().into() };
    let volumes = Volumes::new(paths, Arc::new(Large), Default::default());
    let mounted =
        Mounted { paths: [("v".to_owned(), folder.path().to_owned())].into(), ..Default::default() };

    std::fs::write(folder.path().join("file"), format!("K='{}'", large())).unwrap();
    let from_file = json!({ "fileKeyRef": { "volumeName": "v", "path": "file", "key": "K" } });
    let container =
        json!({ "env": many(25, |at| json!({ "name": format!("V{at}"), "valueFrom": from_file })) });
    let error = env_file::resolved(from_value(container).unwrap(), &mounted).await.err().unwrap();
    assert!(error.contains("more than the kernel"), "{error}");

    let container: Container =
        from_value(json!({ "volumeMounts": [{ "name": "v", "subPathExpr": "$(V)" }] })).unwrap();
    let error = volumes.bind(&Pod::default(), &container, &mounted, &[("V".to_owned(), large())].into());
    assert!(error.unwrap_err().to_string().contains("subPathExpr expands"));

    // Each of the two volumes fits alone. The one path keeps the test's files small.
    let items = many(400, |_| json!({ "key": "k", "path": "k" }));
    let both =
        many(2, |at| json!({ "name": format!("v{at}"), "configMap": { "name": "m", "items": items } }));
    let pod = from_value(json!({ "metadata": { "uid": "u1" }, "spec": { "volumes": both } })).unwrap();
    let error = volumes.mount(&pod, &[]).await.unwrap_err();
    assert!(error.volume == "v1" && error.to_string().contains("more than 64 MiB"), "{error}");
}

/// With a search for the parenthesis from each `$(` this would take minutes.
#[test]
fn unclosed_references_take_linear_time() {
    let text = "$(".repeat(2 << 20);
    assert!(expand::expand(&text, &Default::default()) == text);
}
