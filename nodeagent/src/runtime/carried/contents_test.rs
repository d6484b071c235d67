//! Tests the reader with the layouts of skopeo 1.9, buildah 1.28, Podman 4.3 and Docker.

use std::fs::{self, File};
use std::io::{Seek, SeekFrom, Write};

use expect_test::expect;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::build::{blob_path, digest};
use super::contents::Contents;
use super::{Importer, PAUSE_IMAGE, feed, folder, pause_archive};
use crate::runtime::archive::{architecture, file, header};

const LAYER: &[u8] = b"the bytes of a layer";
const FOREIGN: &str = "s390x";

#[derive(Default)]
struct Layout {
    files: Vec<(String, Vec<u8>)>,
}

impl Layout {
    fn blob(&mut self, content: impl Into<Vec<u8>>) -> Value {
        let content = content.into();
        let descriptor = json!({ "mediaType": "any", "digest": digest(&content), "size": content.len() });
        self.files.push((blob_path(&digest(&content)), content));
        descriptor
    }

    fn manifest(&mut self, architecture: &str) -> Value {
        let config = self.blob(config(architecture));
        let layer = self.blob(LAYER);
        self.blob(json!({ "config": config, "layers": [layer] }).to_string())
    }

    fn index(&mut self, manifests: &[Value]) -> Value {
        self.blob(json!({ "manifests": manifests }).to_string())
    }

    fn oci(mut self, entries: &[Value]) -> Self {
        self.files.push(("./index.json".to_owned(), json!({ "manifests": entries }).to_string().into()));
        self.files.push(("./oci-layout".to_owned(), br#"{"imageLayoutVersion": "1.0.0"}"#.into()));
        self
    }

    /// The manifest reaches the layer through a link, as in the second image that shares it.
    fn docker(mut self, images: &[(&str, Value)]) -> Self {
        let mut entries = Vec::new();
        for (architecture, tags) in images {
            self.files.push((format!("{architecture}.json"), config(architecture).into()));
            let config = format!("{architecture}.json");
            entries.push(json!({ "Config": config, "RepoTags": tags, "Layers": ["second/layer.tar"] }));
        }
        self.files.push(("layer.tar".to_owned(), LAYER.into()));
        self.files.push(("manifest.json".to_owned(), Value::from(entries).to_string().into()));
        self
    }

    fn tar(self) -> Vec<u8> {
        let mut tar = tar::Builder::new(Vec::new());
        tar.append_link(&mut header(tar::EntryType::Symlink, 0o777, 0), "second/layer.tar", "../layer.tar")
            .unwrap();
        for (path, content) in self.files {
            file(&mut tar, &path, 0o644, &content).unwrap();
        }
        tar.into_inner().unwrap()
    }
}

fn config(architecture: &str) -> String {
    json!({ "os": "linux", "architecture": architecture, "rootfs": { "diff_ids": [digest(LAYER)] } })
        .to_string()
}

fn named(mut descriptor: Value, reference: &str) -> Value {
    descriptor["annotations"] = json!({ "org.opencontainers.image.ref.name": reference });
    descriptor
}

fn skopeo(reference: &str, architecture: &str) -> Layout {
    let mut layout = Layout::default();
    let manifest = layout.manifest(architecture);
    layout.oci(&[named(manifest, reference)])
}

fn read(bytes: &[u8]) -> std::io::Result<Contents> {
    let mut input = tempfile::tempfile().unwrap();
    input.write_all(bytes).unwrap();
    input.rewind().unwrap();
    Contents::read(input, &std::env::temp_dir())
}

fn shown(bytes: &[u8]) -> String {
    let text = match read(bytes) {
        Ok(Contents { images, skipped, .. }) => {
            let images = images.iter().map(|image| format!("{} {}", image.name, image.build.platform.name()));
            images
                .chain(skipped.iter().map(|reason| format!("skipped: {reason}")))
                .collect::<Vec<_>>()
                .join(" | ")
        }
        Err(error) => format!("refused: {error}"),
    };
    text.replace(architecture(), "OWN")
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    let mut packed = Vec::with_capacity(zstd_safe::compress_bound(bytes.len()));
    zstd_safe::compress(&mut packed, bytes, 1).unwrap();
    packed
}

#[test]
fn each_name_gets_the_build_for_this_node_or_a_reason() {
    let own = architecture();
    let small = if own == "arm64" { "arm" } else { "386" };
    let multi = |held: &[&str], only_listed: &[&str]| {
        let mut layout = Layout::default();
        let mut manifests: Vec<_> = only_listed.iter().map(|it| Layout::default().manifest(it)).collect();
        manifests.extend(held.iter().map(|architecture| layout.manifest(architecture)));
        let index = layout.index(&manifests);
        layout.oci(&[named(index, "multi:1")])
    };
    let mut flat = Layout::default();
    let entries = [own, FOREIGN].map(|architecture| named(flat.manifest(architecture), "flat:1"));
    let mut docker_25 = Layout::default();
    let mut entry = named(docker_25.manifest(own), "1");
    entry["annotations"]["io.containerd.image.name"] = "docker.io/library/new:1".into();
    let mut attestation = docker_25.manifest("unknown");
    attestation["annotations"] = json!({ "io.containerd.manifest.subject": entry["digest"] });
    let mut thin = skopeo("thin:1", own);
    thin.files.retain(|(_, content)| content != LAYER);

    let cases = [
        ("skopeo", skopeo("app:3", own)),
        ("skopeo", skopeo("myorg/app:4", own)),
        ("podman oci", skopeo("localhost/app:1", own)),
        ("only a tag", skopeo("v1.2", own)),
        ("bad name", skopeo("App:1", own)),
        ("foreign", skopeo("app:1", FOREIGN)),
        ("thin", thin),
        ("buildah --all", multi(&[FOREIGN, small, own, "unknown"], &[])),
        ("lists more", multi(&[own], &[small, FOREIGN])),
        ("foreign index", multi(&[FOREIGN], &[own])),
        ("flat index", flat.oci(&entries)),
        ("docker 25", docker_25.oci(&[entry, attestation]).docker(&[(own, json!(["new:1"]))])),
        ("empty index", Layout::default().oci(&[]).docker(&[(own, json!(["old"]))])),
        ("podman -m", Layout::default().docker(&[(own, json!(["a:1", "b:2"])), (FOREIGN, json!(["c:3"]))])),
        ("saved by id", Layout::default().docker(&[(own, Value::Null)])),
        ("other tar", Layout::default()),
    ];
    let lines: String =
        cases.into_iter().map(|(case, it)| format!("{case}: {}\n", shown(&it.tar()))).collect();
    expect![[r#"
        skopeo: docker.io/library/app:3 linux/OWN
        skopeo: docker.io/myorg/app:4 linux/OWN
        podman oci: localhost/app:1 linux/OWN
        only a tag: refused: an entry names no image, or only a tag: create it with docker save NAME:TAG, or copy it to oci-archive:FILE:NAME:TAG
        bad name: refused: "App:1" is not a valid image name: create it with docker save NAME:TAG, or copy it to oci-archive:FILE:NAME:TAG
        foreign: refused: docker.io/library/app:1 is there only for linux/s390x: save it again for linux/OWN
        thin: refused: docker.io/library/thin:1 lacks some of its layers, or is not a container image: save it again for linux/OWN
        buildah --all: docker.io/library/multi:1 linux/OWN
        lists more: docker.io/library/multi:1 linux/OWN
        foreign index: refused: docker.io/library/multi:1 is there only for linux/s390x: save it again for linux/OWN
        flat index: docker.io/library/flat:1 linux/OWN
        docker 25: docker.io/library/new:1 linux/OWN
        empty index: docker.io/library/old:latest linux/OWN
        podman -m: docker.io/library/a:1 linux/OWN | docker.io/library/b:2 linux/OWN | skipped: docker.io/library/c:3 is there only for linux/s390x: save it again for linux/OWN
        saved by id: refused: an entry names no image, or only a tag: create it with docker save NAME:TAG, or copy it to oci-archive:FILE:NAME:TAG
        other tar: refused: it names no image: create it with docker save NAME:TAG, or copy it to oci-archive:FILE:NAME:TAG
    "#]]
    .assert_eq(&lines);
}

#[test]
fn an_image_has_the_digests_of_its_index_and_its_manifest() {
    let mut layout = Layout::default();
    let manifest = layout.manifest(architecture());
    let index = layout.index(std::slice::from_ref(&manifest));
    let wanted = [&index, &manifest].map(|it| format!("r.io/app@{}", it["digest"].as_str().unwrap()));
    let contents = read(&layout.oci(&[named(index, "r.io/app:1")]).tar()).unwrap();
    assert_eq!(contents.images[0].digest_names, wanted);
}

#[test]
fn gzip_and_zstd_are_read_to_their_end() {
    let mut layout = skopeo("app:1", architecture());
    layout.blob(vec![7; 300_000]);
    let tar = layout.tar();
    let (head, tail) = tar.split_at(1000);
    let skippable = [0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 9].to_vec();
    for packed in [
        gzip(&tar),
        [gzip(head), gzip(tail)].concat(),
        zstd(&tar),
        [skippable, zstd(head), zstd(tail)].concat(),
    ] {
        assert_eq!(shown(&packed), "docker.io/library/app:1 linux/OWN");
        assert!(read(&packed[..packed.len() - 2]).is_err());
    }
    assert!(shown(b"BZh9").contains("decompress it"));
}

#[test]
fn a_compressed_layer_of_dockers_format_keeps_its_own_digest() {
    let mut layout = Layout::default().docker(&[(architecture(), json!(["app:1"]))]);
    layout.files.push(("layer.tar".to_owned(), gzip(LAYER)));
    let manifest: Value =
        serde_json::from_slice(&read(&layout.tar()).unwrap().images[0].build.manifest).unwrap();
    assert_eq!(manifest["layers"][0]["digest"], digest(&gzip(LAYER)));
    assert_eq!(manifest["layers"][0]["mediaType"], "application/vnd.oci.image.layer.v1.tar+gzip");
}

/// Whichever byte is damaged, containerd gets the true image or no index.
#[test]
fn damage_never_reaches_a_name() {
    let whole = skopeo("app:1", architecture()).tar();
    let id = read(&whole).unwrap().images[0].build.id.clone();
    let used: Vec<_> = (0..whole.len()).filter(|at| whole[*at] != 0).collect();
    let mut random = StdRng::seed_from_u64(1);
    let mut stopped_feeds = 0;
    for _ in 0..500 {
        let mut damaged = whole.clone();
        let at = used[random.random_range(0..used.len())];
        damaged[at] ^= 1;
        let Ok(Contents { members, images, .. }) = read(&damaged) else { continue };
        let names = images.into_iter().map(|image| (image.name, image.build)).collect();
        let mut fed = Vec::new();
        if feed::write(&mut fed, &names, Some(&members)).is_ok() {
            assert_eq!(read(&fed).unwrap().images[0].build.id, id, "byte {at}");
            assert!(fed.windows(LAYER.len()).any(|bytes| bytes == LAYER), "byte {at}");
        } else {
            assert!(shown(&fed).starts_with("refused: it names no image"), "byte {at}");
            stopped_feeds += 1;
        }
    }
    assert!(stopped_feeds > 0);
}

#[test]
fn an_archive_is_not_read_into_memory() {
    let mut input = tempfile::tempfile().unwrap();
    let mut huge = header(tar::EntryType::Regular, 0o644, 1 << 40);
    huge.set_path("blobs/sha256/huge").unwrap();
    huge.set_cksum();
    input.write_all(huge.as_bytes()).unwrap();
    input.seek(SeekFrom::Current(1 << 40)).unwrap();
    input.write_all(&pause_archive().unwrap().tar).unwrap();
    input.rewind().unwrap();
    assert_eq!(Contents::read(input, &std::env::temp_dir()).unwrap().images[0].name, PAUSE_IMAGE);
}

#[tokio::test]
async fn each_damaged_archive_of_the_folder_is_rejected_with_its_cause() {
    let images = tempfile::tempdir().unwrap();
    let path = |name: &str| images.path().join(name);
    let whole = pause_archive().unwrap().tar;
    fs::write(path("a.tar"), &whole[..2600]).unwrap();
    fs::write(path("b.tar.gz"), gzip(&whole[..100])).unwrap();
    fs::write(path("c.tar.zst"), zstd("no archive\n".repeat(100).as_bytes())).unwrap();
    fs::write(path("d.tar.bz2"), "BZh9").unwrap();
    fs::create_dir(path("e.tar")).unwrap();
    nix::unistd::mkfifo(&path("f.tar"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    File::create(path("sha256sum.txt")).unwrap();
    let outcome = folder::import(&Importer::new(&path("no.sock"), "native"), images.path()).await;
    let causes =
        ["truncated", "not a complete tar", "not a complete tar", "decompress", "regular", "regular"];
    assert_eq!(outcome.imported, 0);
    assert_eq!(outcome.rejections.len(), causes.len());
    for (rejection, cause) in outcome.rejections.iter().zip(causes) {
        assert!(rejection.message.contains(cause), "{}", rejection.message);
    }
}
