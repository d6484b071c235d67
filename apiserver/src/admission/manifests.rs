//! Loads admission policies and webhook configurations from each plugin's `staticManifestsDir` (KEP-5793).
//!
//! An invalid directory stops the server at its start. Later, it leaves the last valid objects in force.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use balsa_base::reloading_cert::stamp;
use balsa_kinds::kinds::{self, Kind};
use balsa_kinds::policy::STATIC_SUFFIX;
use balsa_kinds::walk::{items, set_absent, text};
use balsa_schema::decode::{self, FieldValidation};
use futures::future::join_all;
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use crate::limits;

const GROUP: &str = "admissionregistration.k8s.io";

#[derive(Clone, Debug, Default)]
pub(crate) struct Manifests(Vec<Arc<Directory>>);

#[derive(Debug)]
struct Directory {
    path: PathBuf,
    /// The kind of its objects. Policies come with their bindings.
    kind: String,
    objects: ArcSwap<Vec<Value>>,
    reloads: AtomicU64,
}

impl Manifests {
    /// An empty path names no directory.
    pub(super) fn add(&mut self, plugin: &str, path: PathBuf) -> Result<(), Vec<String>> {
        if path.as_os_str().is_empty() {
            return Ok(());
        }
        if path.is_relative() {
            return Err(vec![format!(
                "staticManifestsDir: Invalid value: {path:?}: must be an absolute file path"
            )]);
        }
        let kind = plugin.replace("AdmissionWebhook", "WebhookConfiguration");
        let directory = Directory { path, kind, objects: ArcSwap::default(), reloads: AtomicU64::default() };
        directory.load().map_err(|why| vec![why])?;
        self.0.push(Arc::new(directory));
        Ok(())
    }

    /// Grows after each change of the objects.
    pub(super) fn version(&self) -> u64 {
        self.0.iter().map(|directory| directory.reloads.load(Ordering::Acquire)).sum()
    }

    pub(super) fn of(&self, kind: &Kind) -> Vec<Value> {
        let all = self.0.iter().flat_map(|directory| directory.objects.load().to_vec());
        all.filter(|object| object["kind"] == *kind.kind).collect()
    }

    pub(crate) async fn follow(self, shutdown: CancellationToken) {
        shutdown.run_until_cancelled(join_all(self.0.into_iter().map(Directory::follow))).await;
        shutdown.cancelled().await;
    }
}

impl Directory {
    async fn follow(self: Arc<Self>) {
        let mut seen = None;
        loop {
            tokio::time::sleep(limits::FILE_CHECK_INTERVAL).await;
            let directory = self.clone();
            let look = move || {
                let files = directory.files().map(|files| files.into_iter().map(|file| (stamp(&file), file)));
                let now = Some(files.map(Vec::from_iter));
                if now != seen
                    && let Err(why) = directory.load()
                {
                    tracing::error!("the previous admission manifests stay in force: {why}");
                }
                now
            };
            seen = balsa_base::task::spawn_blocking(look).await.unwrap_or_default();
        }
    }

    #[expect(clippy::disallowed_methods, reason = "runs before the server starts, or on a blocking thread")]
    fn files(&self) -> Result<BTreeSet<PathBuf>, String> {
        let listed = std::fs::read_dir(&self.path)
            .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut files: BTreeSet<PathBuf> =
            listed.map_err(|why| format!("cannot read {}: {why}", self.path.display()))?;
        files.retain(|file| {
            let extension = file.extension().unwrap_or_default();
            ["yaml", "yml", "json"].iter().any(|known| extension.eq_ignore_ascii_case(known))
                && !file.is_dir()
        });
        Ok(files)
    }

    fn load(&self) -> Result<(), String> {
        let mut objects = Vec::new();
        for file in self.files()? {
            objects.extend(self.read(&file).map_err(|why| format!("{}: {why}", file.display()))?);
        }
        objects.sort_by(|a, b| name_of(a).cmp(name_of(b)));
        self.check_names(&objects).map_err(|why| format!("{}: {why}", self.path.display()))?;
        self.objects.store(Arc::new(objects));
        self.reloads.fetch_add(1, Ordering::Release);
        Ok(())
    }

    #[expect(clippy::disallowed_methods, reason = "runs before the server starts, or on a blocking thread")]
    fn read(&self, file: &Path) -> Result<Vec<Value>, String> {
        let text = std::fs::read_to_string(file).map_err(|why| why.to_string())?;
        let documents: Vec<Value> =
            balsa_base::yaml::documents(text.as_bytes()).map_err(|why| why.to_string())?;
        let objects = documents.into_iter().filter(|document| !document.is_null()).flat_map(unpack_list);
        objects
            .map(|object| self.decode(&object).map_err(|why| format!("{:?}: {why}", name_of(&object))))
            .collect()
    }

    fn decode(&self, object: &Value) -> Result<Value, String> {
        let kind = kinds::lookup_kind(GROUP, "v1", text(object, "/kind"))
            .filter(|kind| kind.kind.starts_with(&self.kind) && object["apiVersion"] == kind.api_version())
            .ok_or_else(|| format!("this directory is for {GROUP}/v1 {}", self.kind))?;
        let decoded = decode::object(
            &**kind,
            object.to_string().as_bytes(),
            "application/json",
            FieldValidation::Strict,
        );
        let mut object = decoded.map_err(|why| why.to_string())?.object;
        kind.default(&mut object);
        let mut errors: Vec<String> = kind.validate(&object).iter().map(ToString::to_string).collect();
        if !name_of(&object).ends_with(STATIC_SUFFIX) {
            errors.push(format!("the name must end with {STATIC_SUFFIX:?}"));
        }
        // Whoever can change objects in the cluster must have no influence on these.
        for field in ["paramKind", "paramRef"].iter().filter(|field| !object["spec"][field].is_null()) {
            errors.push(format!("spec.{field} is not supported for static manifests"));
        }
        if items(&object, "/webhooks").iter().any(|hook| !hook["clientConfig"]["service"].is_null()) {
            errors.push(
                "clientConfig.service is not supported for static manifests; use clientConfig.url instead"
                    .to_owned(),
            );
        }
        if errors.is_empty() { Ok(object) } else { Err(errors.join("; ")) }
    }

    fn check_names(&self, objects: &[Value]) -> Result<(), String> {
        let mut names = BTreeSet::new();
        if let Some(second) =
            objects.iter().find(|object| !names.insert((text(object, "/kind"), name_of(object))))
        {
            return Err(format!("duplicate name {:?}", name_of(second)));
        }
        let mut bound = objects.iter().filter_map(|binding| binding["spec"]["policyName"].as_str());
        let missing = bound.find(|policy| !names.contains(&(&self.kind, policy)));
        missing.map_or(Ok(()), |policy| {
            Err(format!("a binding names the policy {policy:?}, which is not in this directory"))
        })
    }
}

fn name_of(object: &Value) -> &str {
    text(object, "/metadata/name")
}

/// The items of a typed list need not name their kind.
fn unpack_list(document: Value) -> Vec<Value> {
    let Some(kind) = text(&document, "/kind").strip_suffix("List") else { return vec![document] };
    let mut objects = items(&document, "/items").to_vec();
    for object in objects.iter_mut().filter(|object| object.is_object()) {
        set_absent(object, "apiVersion", text(&document, "/apiVersion"));
        set_absent(object, "kind", kind);
    }
    objects
}
