//! Parses a file into the objects that it describes.

use std::fmt;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_machinery::json::text;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_saphyr::DuplicateKeyPolicy;
use sha2::{Digest, Sha256};

use super::limits;

/// Identifies an object in all versions of its API.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key {
    pub group: String,
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

pub struct Manifest {
    pub file: String,
    /// The object's position in its file, from 1.
    pub number: usize,
    /// The namespace is as written, until discovery has told the kind's scope.
    pub key: Key,
    pub version: String,
    /// Its `metadata` is a map, and so are its annotations if it has any.
    pub json: String,
    pub digest: String,
}

impl Key {
    /// Objects are applied in this order, and pruned in the reverse one.
    pub fn rank(&self) -> u8 {
        match (self.group.as_str(), self.kind.as_str()) {
            ("", "Namespace") | ("apiextensions.k8s.io", _) => 0,
            ("", "Pod" | "ReplicationController" | "PersistentVolumeClaim") => 2,
            (
                "" | "rbac.authorization.k8s.io" | "scheduling.k8s.io" | "storage.k8s.io" | "node.k8s.io",
                _,
            ) => 1,
            // A webhook whose server does not run would refuse the other objects.
            ("admissionregistration.k8s.io" | "apiregistration.k8s.io", _) => 3,
            _ => 2,
        }
    }

    pub fn holds_data(&self) -> bool {
        holds_data(&self.group, &self.kind)
    }
}

/// Whether deleting such an object also deletes data, or objects that are in no file.
pub fn holds_data(group: &str, kind: &str) -> bool {
    matches!(
        (group, kind),
        ("", "Namespace" | "PersistentVolume" | "PersistentVolumeClaim")
            | ("snapshot.storage.k8s.io", "VolumeSnapshot" | "VolumeSnapshotContent")
            | ("apiextensions.k8s.io", _)
    )
}

impl Manifest {
    /// Whether it is a Job that the cluster deletes when it has finished.
    pub fn is_expiring_job(&self) -> bool {
        (self.key.group.as_str(), self.key.kind.as_str()) == ("batch", "Job")
            && serde_json::from_str::<serde_json::Value>(&self.json)
                .is_ok_and(|job| job["spec"]["ttlSecondsAfterFinished"].is_number())
    }
}

impl fmt::Display for Key {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.namespace.is_empty() { "" } else { "/" };
        write!(out, "{} {}{slash}{}", self.kind, self.namespace, self.name)
    }
}

/// One mistake fails the whole file. Errors quote no line, because it may belong to a Secret.
pub fn parse(file: &str, yaml: &[u8], repeated_keys: DuplicateKeyPolicy) -> Result<Vec<Manifest>> {
    let options = serde_saphyr::options! {
        duplicate_keys: repeated_keys,
        legacy_octal_numbers: true,
        with_snippet: false,
        // Otherwise more than 32 comment lines after a key are refused.
        emit_comments: false,
        budget: serde_saphyr::budget! {
            max_nodes: limits::YAML_NODES,
            max_events: 2 * limits::YAML_NODES,
            max_documents: limits::OBJECTS,
        },
    };
    let documents = serde_saphyr::from_bytes_multiple_with_options::<Value, Vec<Value>>(yaml, options)
        .map_err(syntax_error)?;
    let objects = documents.into_iter().filter(|document| !document.is_null()).flat_map(|mut document| {
        let is_list = text(&document, "/kind").ends_with("List");
        let items =
            document.get_mut("items").and_then(Value::as_array_mut).filter(|_| is_list).map(std::mem::take);
        items.unwrap_or_else(|| vec![document])
    });
    objects
        .zip(1..)
        .map(|(object, number)| manifest(file, number, object).with_context(|| format!("object {number}")))
        .collect()
}

fn syntax_error(error: serde_saphyr::Error) -> anyhow::Error {
    match error {
        serde_saphyr::Error::DuplicateMappingKey { location, .. } => {
            anyhow!("line {} repeats a key: remove it, or put --- between two objects", location.line())
        }
        other => anyhow!("{other}"),
    }
}

fn manifest(file: &str, number: usize, mut object: Value) -> Result<Manifest> {
    let [api_version, kind, name, namespace] =
        ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"]
            .map(|at| text(&object, at).to_owned());
    ensure!(
        !api_version.is_empty() && !kind.is_empty() && !name.is_empty(),
        "it needs apiVersion, kind and metadata.name"
    );
    // The API could not even confirm that such an object is absent, so it would stay in the ledger for good.
    for word in [&name, &namespace] {
        let is_segment =
            !word.contains(['/', '%']) && !word.contains(char::is_control) && word != "." && word != "..";
        ensure!(is_segment, "{word:?} is not a valid name");
    }
    let metadata = object["metadata"].as_object_mut().context("metadata must be a map")?;
    // The output of `kubectl get` has these.
    let assigned = ["uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"];
    metadata.retain(|field, value| !value.is_null() && !assigned.contains(&field.as_str()));
    ensure!(metadata.get("annotations").is_none_or(Value::is_object), "metadata.annotations must be a map");
    ensure!(
        metadata.remove("namespace").is_none_or(|it| it.is_string()),
        "metadata.namespace must be a string"
    );
    let (group, version) = api_version.split_once('/').unwrap_or(("", &api_version));
    let json = object.to_string();
    Ok(Manifest {
        file: file.to_owned(),
        number,
        key: Key { group: group.to_owned(), kind, namespace, name },
        version: version.to_owned(),
        digest: data_encoding::HEXLOWER.encode(&Sha256::digest(&json)[..8]),
        json,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(file: &str, yaml: &[u8]) -> Result<Vec<Manifest>> {
        super::parse(file, yaml, DuplicateKeyPolicy::Error)
    }

    #[test]
    fn a_forgotten_separator_is_an_error() {
        let object = |name| format!("apiVersion: v1\nkind: A\nmetadata: {{name: {name}}}\n");
        let error = parse("f", (object("a") + &object("b")).as_bytes()).err().unwrap();
        assert_eq!(error.to_string(), "line 4 repeats a key: remove it, or put --- between two objects");

        let json = r#"{"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}}"#;
        assert!(!parse("f", format!("{json}\n{json}").as_bytes()).is_ok_and(|found| found.len() < 2));
        let overridden = object("a") + "base: &base {size: 1}\nspec: {<<: *base, size: 2}";
        assert!(parse("f", overridden.as_bytes()).unwrap()[0].json.contains(r#""spec":{"size":2}"#));
    }

    #[test]
    fn any_number_of_comments_may_follow_a_key() {
        let comments = "  # an example\n".repeat(1000);
        let text =
            format!("apiVersion: v1\nkind: A\nmetadata:\n{comments}  name: a\nitems:\n{comments}- b\n");
        assert!(parse("f", text.as_bytes()).unwrap()[0].json.contains(r#""items":["b"]"#));
    }

    #[test]
    fn files_are_read_as_kubectl_reads_them() {
        let text = "---\n# none\n---\nkind: List\nitems:\n- {apiVersion: g/v1, kind: A, metadata: {name: a, uid: u}, mode: 0644}";
        let json = &parse("f", text.as_bytes()).unwrap()[0].json;
        assert!(json.contains(r#""mode":420"#) && !json.contains("uid"), "{json}");
    }

    #[test]
    fn one_mistake_fails_the_file_and_is_not_quoted() {
        for broken in [
            "hunter2",
            "[hunter2]",
            "{apiVersion: v1, kind: A, metadata: {name: a}, data: {hunter2: a, hunter2: b}}",
            "password: \"hunter2",
            "{apiVersion: v1, kind: A, metadata: {generateName: a}}",
            "{apiVersion: v1, kind: A, metadata: {name: a/b}}",
            "{apiVersion: v1, kind: A, metadata: {name: a, annotations: hunter2}}",
            "{apiVersion: v1, kind: A, metadata: {name: a, namespace: 7}}",
        ] {
            let text = format!("{{apiVersion: v1, kind: A, metadata: {{name: a}}}}\n---\n{broken}");
            let error = parse("f", text.as_bytes()).err().expect(broken);
            assert!(!format!("{error:#}").contains("hunter2"), "{error:#}");
        }
    }
}
