//! Plays the YAML and JSON documents of a folder on both servers, as they are written.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use balsa_machinery::json::{flag, items, text};
use serde_json::{Value, json};

use super::catalog::NAMESPACE;
use super::client::Request;
use super::pair::Pair;
use super::report::Report;
use super::script::{Script, Step, Verb};
use super::server::Fixture;
use super::{limits, yaml};

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

pub(super) struct Manifests {
    definitions: Vec<Document>,
    others: Vec<Document>,
}

struct Document {
    file: PathBuf,
    text: String,
    object: Value,
}

impl Manifests {
    /// Leaves out what names no kind, such as a chart's values and most of its templates.
    pub fn read(folder: &Path) -> Result<Self> {
        let mut documents = Vec::new();
        for file in files(folder, limits::FOLDER_DEPTH)? {
            let content = std::fs::read(&file).with_context(|| format!("read {}", file.display()))?;
            for text in split(&String::from_utf8_lossy(&content)) {
                let options = serde_saphyr::options! { emit_comments: false };
                let object: Value = serde_saphyr::from_str_with_options(&text, options).unwrap_or_default();
                if object["apiVersion"].is_string() && object["kind"].is_string() {
                    documents.push(Document { file: file.clone(), text, object });
                }
            }
        }
        ensure!(!documents.is_empty(), "{} holds no manifests", folder.display());
        let (definitions, others) =
            documents.into_iter().partition(|document| document.object["kind"] == "CustomResourceDefinition");
        Ok(Self { definitions, others })
    }

    pub async fn play(&self, pair: &mut Pair) -> Result<Report> {
        let mut report = Report::default();
        play_all(&self.definitions, pair, &mut report).await?;
        self.prepare(pair).await?;
        play_all(&self.others, pair, &mut report).await?;
        Ok(report)
    }

    /// Creates the definitions and namespaces that the other documents need. The first definition of a name counts.
    pub async fn prepare(&self, pair: &mut Pair) -> Result<()> {
        for Document { object, .. } in &self.definitions {
            pair.install(definition(object)).await?;
        }
        let named =
            self.others.iter().filter_map(|document| document.object["metadata"]["namespace"].as_str());
        for name in named.collect::<BTreeSet<_>>() {
            let accounts = format!("/api/v1/namespaces/{name}/serviceaccounts");
            if is_label(name) {
                pair.install(Fixture::named("/api/v1/namespaces", name)).await?;
                pair.install(Fixture::named(&accounts, "default")).await?;
            }
        }
        Ok(())
    }
}

async fn play_all(documents: &[Document], pair: &mut Pair, report: &mut Report) -> Result<()> {
    let mut unserved = BTreeMap::<&str, usize>::new();
    for (document, number) in documents.iter().zip(1..) {
        if number % 100 == 0 {
            eprintln!("{number} of {} documents, {} causes", documents.len(), report.causes().len());
        }
        match collection(pair, &document.object).await? {
            Some(collection) => {
                let mut script = document.script(collection);
                let comparison = pair.play(&mut script).await?;
                report.add(&script, comparison);
            }
            None => *unserved.entry(text(&document.object, "/apiVersion")).or_default() += 1,
        }
    }
    for (version, count) in unserved {
        eprintln!("left out {count} documents of {version:?}: kube-apiserver does not serve their kinds");
    }
    Ok(())
}

impl Document {
    fn script(&self, collection: String) -> Script {
        let write = |verb| Step { yaml: yaml::VERBATIM.into(), ..Step::new(verb, self.text.as_str().into()) };
        let read = |verb| Step::new(verb, Value::Null);
        let steps = vec![
            write(Verb::Create),
            read(Verb::Get),
            Step { form: "table".into(), query: "includeObject=None".into(), ..read(Verb::Get) },
            Step { query: "fieldManager=two&dryRun=All".into(), ..write(Verb::Apply) },
        ];
        let comments = vec![self.file.display().to_string()];
        // Only a create that succeeds gives the script its name, so the servers' own objects are left alone.
        Script { comments, collection, name: "absent".to_owned(), steps }
    }
}

/// The path to which the object is sent, by upstream's discovery.
async fn collection(pair: &mut Pair, object: &Value) -> Result<Option<String>> {
    let version = text(object, "/apiVersion");
    if !version.split(['/', '.']).all(is_label) {
        return Ok(None);
    }
    let root = if version == "v1" { "/api/v1".to_owned() } else { format!("/apis/{version}") };
    let listed = pair.upstream.client.send(&Request::get(&root)).await?.json();
    let mut resources = items(&listed, "/resources").iter();
    let resource = resources.find(|one| one["kind"] == object["kind"] && !text(one, "/name").contains('/'));
    let namespace =
        Some(text(object, "/metadata/namespace")).filter(|name| is_label(name)).unwrap_or(NAMESPACE);
    Ok(resource.map(|resource| match flag(resource, "/namespaced") {
        true => format!("{root}/namespaces/{namespace}/{}", text(resource, "/name")),
        false => format!("{root}/{}", text(resource, "/name")),
    }))
}

/// Without its conversion webhook, because a server must call no address that a manifest names.
fn definition(object: &Value) -> Fixture {
    let mut object = object.clone();
    if let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) {
        spec.insert("conversion".into(), json!({ "strategy": "None" }));
    }
    let served = items(&object, "/spec/versions").iter().find(|version| flag(version, "/served"));
    let serves = served.map(|version| {
        let group = text(&object, "/spec/group");
        format!("/apis/{group}/{}/{}", text(version, "/name"), text(&object, "/spec/names/plural"))
    });
    Fixture { collection: DEFINITIONS.to_owned(), object, serves }
}

fn is_label(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

fn split(content: &str) -> Vec<String> {
    let mut documents = vec![String::new()];
    for line in content.split_inclusive('\n') {
        match documents.last_mut() {
            Some(last) if !line.starts_with("---") => last.push_str(line),
            _ => documents.push(String::new()),
        }
    }
    documents
}

fn files(path: &Path, depth: usize) -> Result<Vec<PathBuf>> {
    if path.is_file() {
        let is_manifest = path.extension().is_some_and(|end| end == "yaml" || end == "yml" || end == "json");
        return Ok(is_manifest.then(|| path.to_owned()).into_iter().collect());
    }
    ensure!(depth > 0, "{} is nested too deeply: is there a loop of links?", path.display());
    let mut found = Vec::new();
    for entry in std::fs::read_dir(path).with_context(|| format!("list {}", path.display()))? {
        found.extend(files(&entry?.path(), depth - 1)?);
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_keep_their_text_and_templates_are_left_out() {
        let folder = tempfile::tempdir().unwrap();
        let pod = "# A pod.\napiVersion: v1\nkind: Pod\n";
        let content =
            format!("{pod}---\n{{{{ if .x }}}}: [\n---\napiVersion: a/v1\nkind: CustomResourceDefinition");
        std::fs::write(folder.path().join("a.yaml"), content).unwrap();
        let manifests = Manifests::read(folder.path()).unwrap();
        assert_eq!(manifests.definitions.len(), 1);
        assert_eq!(manifests.others.iter().map(|document| &document.text).collect::<Vec<_>>(), [pod]);
    }
}
