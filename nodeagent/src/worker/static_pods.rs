//! Static pods: manifests in a folder, run without an API server.
//!
//! The folder is read at start and after every change that inotify tells. A pod's identity is a hash of its manifest, so
//! an edited manifest is another pod. Each gets a mirror pod on the API server, which only shows it.
//! A manifest that cannot be read or decoded is not taken for a deleted one.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_client::Error;
use futures::StreamExt;
use inotify::{Inotify, WatchMask};
use k8s_openapi::api::core::v1::{Pod, Toleration};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use sha2::{Digest, Sha256};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use crate::api_link::ApiLink;
use crate::pod::facts;
use crate::runtime::review::Review;
use crate::{blocking, limits, volume};

type Changes = inotify::EventStream<Vec<u8>>;

/// The folder as it was last read.
struct Manifests {
    folder: PathBuf,
    node_name: String,
    pods: BTreeMap<PathBuf, Arc<Pod>>,
    /// False: a read failed, and the pods concerned are those of the read before.
    is_complete: bool,
}

/// Sends the whole set at start and after each change.
pub async fn run(
    folder: PathBuf,
    node_name: String,
    sets: mpsc::Sender<Vec<Arc<Pod>>>,
    shutdown: CancellationToken,
) {
    let watched = folder.clone();
    let watch = blocking::run(move || watch(&watched)).await;
    let changes =
        watch.inspect_err(|error| warn!(folder = %folder.display(), %error, "static pods are not watched"));
    let manifests = Manifests { folder, node_name, pods: BTreeMap::new(), is_complete: true };
    shutdown.run_until_cancelled(follow(manifests, changes.ok(), sets)).await;
}

async fn follow(mut manifests: Manifests, mut changes: Option<Changes>, sets: mpsc::Sender<Vec<Arc<Pod>>>) {
    // The first set ends the running pods that it lacks. But no other pod is admitted before it, so the wait has an end.
    let mut tries_left = limits::STATIC_POD_TRIES;
    loop {
        manifests = blocking::run(move || manifests.read()).await;
        tries_left = if manifests.is_complete { 0 } else { tries_left.saturating_sub(1) };
        if tries_left == 0 && sets.send(manifests.pods.values().cloned().collect()).await.is_err() {
            return;
        }
        match changes.as_mut().filter(|_| manifests.is_complete) {
            Some(changes) => match changes.next().await {
                Some(Ok(_)) => {}
                Some(Err(error)) => {
                    warn!(%error, "watch of static pods");
                    tokio::time::sleep(limits::RELIST).await;
                }
                None => return,
            },
            None if manifests.is_complete => return,
            None => tokio::time::sleep(limits::RELIST).await,
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn watch(folder: &Path) -> io::Result<Changes> {
    std::fs::create_dir_all(folder)?;
    let inotify = Inotify::init()?;
    let mask = WatchMask::CLOSE_WRITE | WatchMask::MOVED_TO | WatchMask::MOVED_FROM | WatchMask::DELETE;
    inotify.watches().add(folder, mask)?;
    inotify.into_event_stream(vec![0; limits::LOG_CHUNKS * 4096])
}

impl Manifests {
    /// Blocks.
    fn read(mut self) -> Self {
        let was_complete = std::mem::replace(&mut self.is_complete, true);
        let unreadable = |path: &Path, error: io::Error| {
            if was_complete {
                warn!(path = %path.display(), %error, "static pod manifests not read; their pods stay, and it is tried again");
            }
        };
        let paths = match list(&self.folder) {
            Ok(paths) => paths,
            Err(error) => {
                unreadable(&self.folder, error);
                return Self { is_complete: false, ..self };
            }
        };
        let mut earlier = std::mem::take(&mut self.pods);
        for path in paths {
            match content(&path).map(|bytes| bytes.map(|bytes| decode(&bytes, &self.node_name))) {
                Ok(None) => {}
                Ok(Some(Ok(pod))) => drop(self.pods.insert(path, Arc::new(pod))),
                Ok(Some(Err(error))) => {
                    if was_complete {
                        warn!(path = %path.display(), error, "static pod manifest not read");
                    }
                    self.pods.extend(earlier.remove_entry(&path));
                }
                Err(error) => {
                    unreadable(&path, error);
                    self.is_complete = false;
                    self.pods.extend(earlier.remove_entry(&path));
                }
            }
        }
        self
    }
}

/// Finds the manifests that the agent does not use. Blocks.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
pub(crate) fn review(folder: &Path, node_name: &str) -> Review {
    let mistake = |path: &Path, error: String| {
        // The parser's further lines quote the file.
        let cause = error.lines().next().unwrap_or_default();
        format!("a static pod is not started or updated: correct or remove {}: {cause}", path.display())
    };
    let mut review = Review { problems: Vec::new(), folders: vec![folder.to_owned()] };
    if folder.is_file() {
        review.problems.push(mistake(folder, "it is not a folder".to_owned()));
    }
    let mut files_by_pod = BTreeMap::new();
    let listed = list(folder).map_err(|error| review.problems.push(mistake(folder, error.to_string())));
    let mut paths = listed.unwrap_or_default();
    paths.sort();
    for path in paths {
        review.folders.extend(path.read_link().map(|target| folder.join(target).with_file_name("")));
        let Some(bytes) = content(&path).map_err(|error| error.to_string()).transpose() else { continue };
        match bytes.and_then(|bytes| decode(&bytes, node_name)) {
            Ok(pod) => {
                if let Some(other) = files_by_pod.insert(facts::key(&pod).to_string(), path.clone()) {
                    let (one, other) = (path.display(), other.display());
                    let problem = "two static pods have the same name, and only one runs";
                    review.problems.push(format!("{problem}: remove {other} or {one}"));
                }
            }
            Err(error) => review.problems.push(mistake(&path, error)),
        }
    }
    review
}

/// The target may be on a disk that is not mounted, so such a link does not count as deleted.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn refuse_dangling_link(path: &Path) -> io::Result<()> {
    if path.is_symlink() && !path.try_exists()? {
        return Err(io::Error::other("the target of this link is missing"));
    }
    Ok(())
}

/// The entries that are not hidden.
fn list(folder: &Path) -> io::Result<Vec<PathBuf>> {
    refuse_dangling_link(folder)?;
    let mut paths = volume::entries(folder)?;
    paths.retain(|path| !path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".")));
    Ok(paths)
}

/// `None`: the entry is gone, or is no file.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn content(path: &Path) -> io::Result<Option<Vec<u8>>> {
    let read = || {
        if !std::fs::metadata(path)?.is_file() {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        std::fs::File::open(path)?.take(limits::MANIFEST_BYTES + 1).read_to_end(&mut bytes)?;
        io::Result::Ok(Some(bytes))
    };
    match read() {
        Err(error) if error.kind() == ErrorKind::NotFound => refuse_dangling_link(path).map(|()| None),
        read => read,
    }
}

fn decode(bytes: &[u8], node_name: &str) -> Result<Pod, String> {
    if bytes.len() as u64 > limits::MANIFEST_BYTES {
        return Err(format!("a manifest has at most {} bytes", limits::MANIFEST_BYTES));
    }
    parse(str::from_utf8(bytes).map_err(|error| error.to_string())?, node_name)
}

fn parse(text: &str, node_name: &str) -> Result<Pod, String> {
    let mut pod: Pod = super::yaml::decode(text).map_err(|error| error.to_string())?;
    let hash = format!("{:x}", Sha256::digest(format!("{node_name}\n{text}")))[..32].to_owned();
    let metadata = &mut pod.metadata;
    metadata.name = metadata.name.take().map(|name| format!("{name}-{node_name}"));
    metadata.namespace.get_or_insert_with(|| "default".to_owned());
    metadata.uid = Some(hash.clone());
    let annotations = metadata.annotations.get_or_insert_default();
    // A manifest that was copied from a mirror would take the identity of that pod.
    annotations.remove(facts::CONFIG_MIRROR);
    annotations.insert(facts::CONFIG_SOURCE.to_owned(), "file".to_owned());
    annotations.insert(facts::CONFIG_HASH.to_owned(), hash);
    if metadata.name.is_none() {
        return Err("metadata.name is missing".to_owned());
    }
    let spec = pod.spec.as_mut().ok_or("spec is missing")?;
    if spec.containers.is_empty() {
        return Err("spec.containers is missing".to_owned());
    }
    spec.node_name = Some(node_name.to_owned());
    let everything = Toleration {
        operator: Some("Exists".to_owned()),
        effect: Some("NoExecute".to_owned()),
        ..Toleration::default()
    };
    spec.tolerations.get_or_insert_default().push(everything);
    Ok(pod)
}

/// Shows a static pod to the API server; returns when it is there, or refused for good.
pub async fn make_mirror(link: &dyn ApiLink, pod: &Pod, node_name: &str) {
    let mut pause = limits::REGISTER_RETRY;
    loop {
        let error = match create_mirror(link, pod, node_name).await {
            Ok(()) => return,
            Err(error) => error,
        };
        if error.is_already_exists() {
            return;
        }
        // Before the API server is up, before our Node is registered, or while the name is still taken.
        debug!(pod = %facts::key(pod), %error, "mirror pod not created; tried again");
        tokio::time::sleep(pause).await;
        pause = limits::STATUS_BACKOFF.after(pause);
    }
}

async fn create_mirror(link: &dyn ApiLink, pod: &Pod, node_name: &str) -> Result<(), Error> {
    let node = link.node(node_name).await?;
    link.create_pod(&mirror(pod, node.metadata.uid.unwrap_or_default())).await.map(drop)
}

/// Owned by the Node, as API servers demand of a pod that a node creates.
fn mirror(pod: &Pod, node_uid: String) -> Pod {
    let mut mirror = pod.clone();
    mirror.metadata.owner_references = Some(vec![OwnerReference {
        api_version: "v1".to_owned(),
        kind: "Node".to_owned(),
        name: facts::spec(pod).node_name.clone().unwrap_or_default(),
        uid: node_uid,
        controller: Some(true),
        ..OwnerReference::default()
    }]);
    mirror.metadata.uid = None;
    let hash = facts::annotation(pod, facts::CONFIG_HASH).unwrap_or_default().to_owned();
    mirror.metadata.annotations.get_or_insert_default().insert(facts::CONFIG_MIRROR.to_owned(), hash);
    mirror.status = None;
    mirror
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unquoted_scalars_keep_their_spelling_in_string_fields() {
        let text = "{metadata: {name: a}, spec: {containers: [{args: [3600, 1.10, true, yes, 0644]}]}}";
        let args = parse(text, "n").unwrap().spec.unwrap().containers.remove(0).args;
        assert_eq!(args.unwrap(), ["3600", "1.10", "true", "yes", "0644"]);
    }

    #[test]
    fn the_review_names_each_manifest_that_is_not_used() {
        let folder = tempfile::tempdir().unwrap();
        let good = "{metadata: {name: a}, spec: {containers: [{name: a}]}}";
        for (name, text) in [
            ("a.yaml", good),
            ("a.yaml~", good),
            (".hidden", "["),
            ("b.yaml", "{metadata: {name: b}, spec: {container: [{name: b}]}}"),
            ("c.yaml", "password: hunter2\nspec: [\n"),
        ] {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        std::os::unix::fs::symlink("/unmounted/d.yaml", folder.path().join("d.yaml")).unwrap();
        let Review { problems, folders } = review(folder.path(), "n");
        let wanted = ["a.yaml or", "b.yaml: spec.containers is missing", "c.yaml: ", "d.yaml: the target of"];
        assert_eq!(problems.len(), wanted.len(), "{problems:#?}");
        for (problem, wanted) in problems.iter().zip(wanted) {
            assert!(problem.contains(wanted) && !problem.contains("hunter2"), "{problem}");
        }
        assert_eq!(folders, [folder.path(), Path::new("/unmounted")]);
    }

    #[test]
    fn a_file_mode_may_be_octal() {
        let text = "{metadata: {name: a}, spec: {containers: [{name: a}], volumes: [{name: v, downwardAPI: {defaultMode: 0644}}]}}";
        let volume = parse(text, "n").unwrap().spec.unwrap().volumes.unwrap().remove(0);
        assert_eq!(volume.downward_api.unwrap().default_mode, Some(0o644));
    }
}
