//! Warnings about files of one volume whose paths overlap: the node can write only one of `a` and `a/b`.

use std::fmt;

use serde_json::Value;

use crate::kinds::cursor::Cursor;
use crate::limits;
use crate::walk::{items, text};

/// The comparison is quadratic, so it covers only the first files of a pod.
const COMPARED_FILES: usize = 256;

/// A file, and for a projected volume where it comes from.
struct File<'a> {
    path: &'a str,
    source: &'static str,
    name: &'a str,
}

impl fmt::Display for File<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.source {
            "" => write!(f, "{:?}", self.path),
            source => write!(f, "{:?} ({})", self.path, describe(source, self.name)),
        }
    }
}

/// The warnings name no field, so `object` is the root.
pub(super) fn warn(object: Cursor, volumes: Cursor) {
    let (mut files_left, mut warnings_left) = (COMPARED_FILES, limits::OBJECT_WARNINGS);
    for volume in volumes.items() {
        let name = volume.text_of("name");
        if volume.at("projected.sources").items().any(|source| source.is_empty()) {
            object.warn(&format!("volume {name:?} (Projected) has no sources provided"));
        }
        let (source, source_name, mut files) = files_of(volume.value);
        files.truncate(files_left);
        files_left -= files.len();
        let pairs = files
            .iter()
            .enumerate()
            .flat_map(|(index, file)| files[..index].iter().map(move |earlier| (file, earlier)));
        for (file, earlier) in pairs.filter(|(one, other)| overlap(one.path, other.path)).take(warnings_left)
        {
            warnings_left -= 1;
            object.warn(&format!(
                "volume {name:?} ({}): overlapping paths: {file} with {earlier}",
                describe(source, source_name)
            ));
        }
    }
}

fn describe(source: &str, name: &str) -> String {
    if name.is_empty() { source.to_owned() } else { format!("{source} {:?}", format!("{name:.253}")) }
}

fn overlap(one: &str, other: &str) -> bool {
    let contains = |outer: &str, inner: &str| {
        inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    contains(one, other) || contains(other, one)
}

/// Returns the type of a volume's source, the name of the object behind it, and its files.
fn files_of(volume: &Value) -> (&'static str, &str, Vec<File<'_>>) {
    for (member, source, name) in [
        ("configMap", "ConfigMap", "/name"),
        ("secret", "Secret", "/secretName"),
        ("downwardAPI", "DownwardAPI", "/name"),
    ] {
        if let Some(part) = volume.get(member) {
            return (
                source,
                text(part, name),
                items(part, "/items").iter().filter_map(|item| file(item, "/path", "", "")).collect(),
            );
        }
    }
    ("Projected", "", items(volume, "/projected/sources").iter().flat_map(projected_files).collect())
}

fn projected_files(projection: &Value) -> Vec<File<'_>> {
    let mut files = Vec::new();
    for (member, source) in [("configMap", "ConfigMap"), ("secret", "Secret"), ("downwardAPI", "DownwardAPI")]
    {
        let part = &projection[member];
        files.extend(
            items(part, "/items").iter().filter_map(|item| file(item, "/path", source, text(part, "/name"))),
        );
    }
    let bundle = &projection["clusterTrustBundle"];
    let bundle_name = bundle["name"].as_str().unwrap_or(text(bundle, "/signerName"));
    let single = [
        ("/serviceAccountToken/path", "ServiceAccountToken", ""),
        ("/clusterTrustBundle/path", "ClusterTrustBundle", bundle_name),
        ("/podCertificate/certificateChainPath", "PodCertificate chain", ""),
        ("/podCertificate/keyPath", "PodCertificate key", ""),
        ("/podCertificate/credentialBundlePath", "PodCertificate credential bundle", ""),
    ];
    files.extend(
        single.into_iter().filter_map(|(pointer, source, name)| file(projection, pointer, source, name)),
    );
    files
}

fn file<'a>(parent: &'a Value, pointer: &str, source: &'static str, name: &'a str) -> Option<File<'a>> {
    let path = text(parent, pointer).trim_end_matches('/');
    (!path.is_empty()).then_some(File { path, source, name })
}
