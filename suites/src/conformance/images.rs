//! The images that specs ask for, under their names: one archive for the nodes to import at start.
//!
//! They differ in what they start and in a few files. The archive has the format of `docker save`, since that one needs no
//! digests but those of the layers.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use balsa_lab::process::{output, run};
use serde_json::{Value, json};

use super::suite::Suite;
use super::{registry, root};

/// An image by its name without registry and tag.
struct Recipe {
    name: &'static str,
    user: &'static str,
    entrypoint: &'static [&'static str],
    command: &'static [&'static str],
    /// Beside those of the common file system.
    files: &'static [(&'static str, &'static str)],
    links: &'static [(&'static str, &'static str)],
}

const fn recipe(name: &'static str, command: &'static [&'static str]) -> Recipe {
    Recipe { name, user: "", entrypoint: &[], command, files: &[], links: &[] }
}

/// Specs expect the members of a group that the image defines.
const AGNHOST_FILES: &[(&str, &str)] = &[
    ("etc/passwd", "root:x:0:0:root:/root:/bin/sh\nuser-defined-in-image:x:1000:1000::/:/bin/sh\n"),
    (
        "etc/group",
        "root:x:0:\nuser-defined-in-image:x:1000:\ngroup-defined-in-image:x:50000:user-defined-in-image\n",
    ),
];

const RECIPES: [Recipe; 18] = [
    Recipe { entrypoint: &["/agnhost"], files: AGNHOST_FILES, ..recipe("agnhost", &["pause"]) },
    // Specs expect the error texts of busybox from `/bin/sh`. `sh` stays bash, for the reason that `root::LINKS` gives.
    Recipe {
        links: &[("bin/sh", "busybox"), ("usr/local/bin/sh", "/bin/bash")],
        ..recipe("busybox", &["sh"])
    },
    Recipe { entrypoint: &["/hostpathplugin"], ..recipe("csi-node-driver-registrar", &[]) },
    // No chosen spec takes a snapshot.
    Recipe { entrypoint: &["/pause"], ..recipe("csi-snapshotter", &[]) },
    recipe("distroless-iptables", &["sh"]),
    recipe("etcd", &["/usr/local/bin/etcd"]),
    recipe("glibc-dns-testing", &["bash"]),
    Recipe { entrypoint: &["/hostpathplugin"], ..recipe("hostpathplugin", &[]) },
    Recipe {
        files: &[
            ("data.json", "{\"image\": \"kitten.jpg\"}\n"),
            ("etc/os-release", "NAME=\"stand-in for Alpine Linux\"\n"),
        ],
        ..recipe("kitten", &["/agnhost", "test-webserver"])
    },
    Recipe {
        files: &[("data.json", "{\"image\": \"nautilus.jpg\"}\n")],
        ..recipe("nautilus", &["/agnhost", "test-webserver"])
    },
    Recipe { entrypoint: &["/hostpathplugin"], ..recipe("livenessprobe", &[]) },
    recipe("nginx", &["nginx", "-g", "daemon off;"]),
    recipe("nonewprivs", &["nnp"]),
    Recipe { user: "1234", ..recipe("nonroot", &["sh"]) },
    Recipe { entrypoint: &["/pause"], ..recipe("pause", &[]) },
    Recipe { entrypoint: &["/regression-issue-74839"], ..recipe("regression-issue-74839", &[]) },
    Recipe { entrypoint: &["/consumer"], ..recipe("resource-consumer", &[]) },
    Recipe { entrypoint: &["/sample-apiserver"], ..recipe("sample-apiserver", &[]) },
];

/// Images of other registries are there to be missing.
pub(super) const REGISTRY: &str = "registry.k8s.io/";

/// The archive; made again when the suite or the way it is made has changed.
pub fn ensure(suite: &Suite) -> Result<PathBuf> {
    let (archive, stamp) = (suite.folder().join("images.tar"), suite.folder().join("images.stamp"));
    let names = suite.image_names()?;
    let made_by = [
        suite.version(),
        &names.join("\n"),
        include_str!("images.rs"),
        include_str!("root.rs"),
        include_str!("../../conformance/csi/main.go"),
        include_str!("../../conformance/csi/hostpath.go"),
    ];
    let made_by = made_by.join("\n");
    if archive.exists() && std::fs::read_to_string(&stamp).is_ok_and(|text| text == made_by) {
        return Ok(archive);
    }
    let work = tempfile::tempdir_in(suite.folder()).context("make a folder for images")?;
    make(suite, &names, work.path(), &archive)?;
    std::fs::write(&stamp, made_by).with_context(|| format!("write {}", stamp.display()))?;
    Ok(archive)
}

/// The same images, as the registry serves them.
pub(super) fn served_folder(suite: &Suite) -> PathBuf {
    suite.folder().join("registry")
}

fn make(suite: &Suite, names: &[String], work: &Path, archive: &Path) -> Result<()> {
    let (common, content) = (work.join("common"), work.join("content"));
    for folder in [&common, &content] {
        std::fs::create_dir(folder).with_context(|| format!("create {}", folder.display()))?;
    }
    root::make(suite, &common, &work.join("packages"))?;
    let served = served_folder(suite);
    let common = layer(&common, &content.join("common.tar"), &served)?;
    let mut images = Vec::new();
    for recipe in &RECIPES {
        let mut layers = vec![("common.tar".to_owned(), common.clone())];
        if !recipe.files.is_empty() || !recipe.links.is_empty() {
            let own = work.join(recipe.name);
            for (place, text) in recipe.files {
                root::write(&own.join(place), text.as_bytes(), 0o644)?;
            }
            for (place, target) in recipe.links {
                root::link(&own.join(place), target)?;
            }
            let file = format!("{}.tar", recipe.name);
            let descriptor = layer(&own, &content.join(&file), &served)?;
            layers.push((file, descriptor));
        }
        for name in names.iter().filter(|name| is_called(name, recipe.name)) {
            let file = format!("{}.json", name.replace(['/', ':'], "-"));
            let config = config(recipe, name, &layers).to_string();
            root::write(&content.join(&file), config.as_bytes(), 0o644)?;
            let (layers, descriptors): (Vec<_>, Vec<_>) =
                layers.iter().map(|(file, blob)| (file, blob)).unzip();
            registry::add_image(&served, name, &content.join(&file), &descriptors)?;
            images.push(json!({ "Config": file, "RepoTags": [name], "Layers": layers }));
        }
    }
    root::write(&content.join("manifest.json"), Value::from(images).to_string().as_bytes(), 0o644)?;
    pack(&content, archive)
}

/// Makes an archive of each folder in `parent`, from its files in `root/` and the name, user and entrypoint in `image.json`.
pub(crate) fn pack_folders(parent: &Path) -> Result<Vec<PathBuf>> {
    let mut archives = Vec::new();
    for entry in std::fs::read_dir(parent).with_context(|| format!("list {}", parent.display()))? {
        let entry = entry?;
        let folder = entry.path();
        // Nodes get all archives in one folder, so the names must differ.
        let (content, archive) =
            (folder.join("content"), folder.join(entry.file_name()).with_added_extension("tar"));
        let image: Value = serde_json::from_slice(&std::fs::read(folder.join("image.json"))?)?;
        let name = image["name"].as_str().context("an image has no name")?;
        let manifest = json!([{ "Config": "config.json", "RepoTags": [name], "Layers": ["root.tar"] }]);
        root::write(&content.join("manifest.json"), manifest.to_string().as_bytes(), 0o644)?;
        let layer = layer(&folder.join("root"), &content.join("root.tar"), &folder)?;
        let mut config = config(&recipe("", &[]), name, &[(String::new(), layer)]);
        config["config"]["User"] = image["user"].clone();
        config["config"]["Entrypoint"] = image["entrypoint"].clone();
        root::write(&content.join("config.json"), config.to_string().as_bytes(), 0o644)?;
        pack(&content, &archive)?;
        archives.push(archive);
    }
    Ok(archives)
}

/// Whether a spec expects this image to exist, and the archive does not have it.
pub(super) fn lacks(name: &str) -> bool {
    name.starts_with(REGISTRY) && !RECIPES.iter().any(|recipe| is_called(name, recipe.name))
}

pub(super) fn is_called(name: &str, short: &str) -> bool {
    let last = name.rsplit('/').next().and_then(|last| last.split(':').next());
    name.starts_with(REGISTRY) && last == Some(short)
}

fn config(recipe: &Recipe, name: &str, layers: &[(String, Value)]) -> Value {
    let digests: Vec<_> = layers.iter().map(|(_, descriptor)| &descriptor["digest"]).collect();
    json!({
        "architecture": if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" },
        "os": "linux",
        "config": {
            "User": recipe.user,
            "Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"],
            "Entrypoint": recipe.entrypoint,
            "Cmd": recipe.command,
            // Two versions of one image must differ, or a runtime takes one for the other.
            "Labels": { "name": name },
        },
        "rootfs": { "type": "layers", "diff_ids": digests },
    })
}

/// Packs a folder as a layer, also for the registry, and returns its descriptor.
fn layer(folder: &Path, archive: &Path, served: &Path) -> Result<Value> {
    pack(folder, archive)?;
    registry::add_blob(served, archive, "application/vnd.oci.image.layer.v1.tar")
}

pub(super) fn digest(file: &Path) -> Result<String> {
    let printed = output(Command::new("sha256sum").arg(file))?;
    printed.split_whitespace().next().map(str::to_owned).context("sha256sum prints a digest")
}

fn pack(folder: &Path, archive: &Path) -> Result<()> {
    // By their names: readers look for `manifest.json` and not for `./manifest.json`.
    let mut names = std::fs::read_dir(folder)
        .and_then(|entries| entries.map(|entry| Ok(entry?.file_name())).collect::<std::io::Result<Vec<_>>>())
        .with_context(|| format!("list {}", folder.display()))?;
    names.sort();
    let mut tar = Command::new("tar");
    tar.args([
        "--create",
        "--sort=name",
        "--mtime=@0",
        "--owner=0",
        "--group=0",
        "--numeric-owner",
        "--file",
    ]);
    run(tar.arg(archive).arg("--directory").arg(folder).args(names))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_known_by_its_last_name_in_the_registry_of_the_suite() {
        let recipe = recipe("agnhost", &[]);
        assert!(is_called("registry.k8s.io/e2e-test-images/agnhost:2.66.1", recipe.name));
        assert!(!is_called("gcr.io/k8s-authenticated-test/agnhost:2.6", recipe.name));
        assert!(!is_called("registry.k8s.io/agnhost/other:1", recipe.name));
    }
}
