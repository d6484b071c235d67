//! Decides which images an archive gives this node, and under which names. It blocks, and changes nothing.
//!
//! Each name gets the one build that suits the node best. All other entries are skipped, each with its reason.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::Path;

use super::build::{Build, digest};
use super::members::Members;
use super::oci_format::Listed;
use super::{compression, docker_format, oci_format};
use crate::runtime::archive::architecture;
use crate::runtime::image_name::ImageName;

const NAMING: &str = "create it with docker save NAME:TAG, or copy it to oci-archive:FILE:NAME:TAG";

pub struct Contents {
    pub members: Members,
    /// Not empty.
    pub images: Vec<Image>,
    /// Each names an image, and says why it is left out.
    pub skipped: Vec<String>,
}

pub struct Image {
    /// In full, with the tag. It has a digest instead if the archive gives no tag.
    pub name: String,
    /// `REPOSITORY@DIGEST` for the manifest, and for the index that lists it.
    pub digest_names: Vec<String>,
    pub build: Build,
}

impl Contents {
    /// `input` is a file or a pipe, plain or compressed. `scratch` is a folder for a temporary copy.
    pub fn read(input: File, scratch: &Path) -> io::Result<Self> {
        let members = Members::scan(compression::plain_file(input, scratch)?)?;
        let mut skipped = Vec::new();
        // An index may repeat a name for each platform.
        let mut named: BTreeMap<String, (ImageName, Vec<Build>)> = BTreeMap::new();
        for Listed { name, builds } in list(&members)? {
            match name.as_deref().map(|text| (text, ImageName::parse(text))) {
                Some((_, Some(name))) => {
                    let key = name.with_tag().unwrap_or_else(|| name.key());
                    named.entry(key).or_insert((name, Vec::new())).1.extend(builds);
                }
                Some((text, None)) => skipped.push(format!("{text:?} is not a valid image name: {NAMING}")),
                None => skipped.push(format!("an entry names no image, or only a tag: {NAMING}")),
            }
        }
        let mut images = Vec::new();
        for (key, (name, builds)) in named {
            let suitable = builds.iter().filter_map(|build| Some((build.platform.rank()?, build)));
            match suitable.min_by_key(|(rank, _)| *rank) {
                Some((_, build)) => images.push(Image::new(&name, build.clone())),
                None => skipped.push(why_none_suits(&key, &builds)),
            }
        }
        skipped.dedup();
        if images.is_empty() {
            skipped.extend(skipped.is_empty().then(|| format!("it names no image: {NAMING}")));
            return Err(io::Error::other(skipped.join("; ")));
        }
        Ok(Self { members, images, skipped })
    }
}

impl Image {
    fn new(name: &ImageName, build: Build) -> Self {
        let digests = build.index_digest.iter().cloned().chain([digest(&build.manifest)]);
        let digest_names: Vec<_> = digests.map(|digest| name.with_digest(&digest)).collect();
        Self { name: name.with_tag().unwrap_or_else(|| digest_names[0].clone()), digest_names, build }
    }
}

/// Docker writes both formats from version 25 on. Only the OCI layout has the registry's digests.
fn list(members: &Members) -> io::Result<Vec<Listed>> {
    let index = members.find("oci-layout").and(members.find("index.json"));
    let listed = index.map(|index| oci_format::read(members, index)).transpose()?.unwrap_or_default();
    match members.find("manifest.json") {
        Some(manifest) if listed.iter().all(|entry| entry.name.is_none()) => {
            docker_format::read(members, manifest)
        }
        _ => Ok(listed),
    }
}

fn why_none_suits(name: &str, builds: &[Build]) -> String {
    let held = Vec::from_iter(builds.iter().map(|build| build.platform.name()).collect::<BTreeSet<_>>());
    let own = format!("linux/{}", architecture());
    if held.is_empty() {
        format!("{name} lacks some of its layers, or is not a container image: save it again for {own}")
    } else {
        format!("{name} is there only for {}: save it again for {own}", held.join(", "))
    }
}
