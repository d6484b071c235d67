//! Rules that the compiler does not check: imports between crates and modules, paths named in the docs, and file headers.

#[path = "tidy/imports.rs"]
mod imports;
#[path = "tidy/layers.rs"]
mod layers;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const FOLDERS: &str =
    "apiserver benchmarks chaos-tests controllers docs examples nodeagent proto src store suites tests";

/// Crate folder, and the crates of ours that it may depend on.
const ARROWS: &[(&str, &[&str])] = &[
    ("proto/features", &[]),
    ("proto", &["balsa-features"]),
    ("cel", &["balsa-proto"]),
    ("store", &["balsa-proto"]),
    ("balsactl", &["balsa-proto", "balsa-store"]),
    ("apiserver", &["balsa-proto", "balsa-cel"]),
    ("controllers", &["balsa-proto", "balsa-cel"]),
    ("ingress", &["balsa-proto"]),
    ("nodeagent", &["balsa-proto"]),
    ("suites", &["balsa-proto"]),
    ("suites/fuzz", &["balsa-proto", "balsa-store"]),
];

#[test]
fn arrows_between_crates_go_one_way() {
    for (folder, allowed) in ARROWS {
        let manifest = read(&Path::new(ROOT).join(folder).join("Cargo.toml"));
        let used = manifest
            .lines()
            .filter_map(|line| line.split(['.', ' ', '=']).next())
            .filter(|word| word.starts_with("balsa"));
        for dependency in used {
            assert!(
                allowed.contains(&dependency),
                "{folder} must not depend on {dependency}: see the arrows in ARCHITECTURE.md"
            );
        }
    }
}

/// Cargo only warns when a newer openraft needs another version than the patch has.
#[test]
fn openraft_builds_no_histogram_tables() {
    let lock = read(&Path::new(ROOT).join("Cargo.lock"));
    let entries: Vec<_> =
        lock.split("\n\n").filter(|entry| entry.contains("name = \"base2histogram\"")).collect();
    assert!(entries.iter().all(|entry| !entry.contains("source = ")), "see store/no-histogram: {entries:?}");
}

#[test]
fn every_path_in_architecture_exists() {
    let text = read(&Path::new(ROOT).join("ARCHITECTURE.md"));
    let named: BTreeSet<&str> =
        text.split('`').skip(1).step_by(2).filter(|word| looks_like_a_path(word)).collect();
    assert!(
        named.len() > 30,
        "ARCHITECTURE.md names only {} paths: is the test reading it right?",
        named.len()
    );
    let missing: Vec<_> = named.into_iter().filter(|path| !Path::new(ROOT).join(path).exists()).collect();
    assert!(missing.is_empty(), "ARCHITECTURE.md names what is not there: {missing:?}");
}

fn looks_like_a_path(word: &str) -> bool {
    word.split_once('/').is_some_and(|(first, _)| FOLDERS.split(' ').any(|folder| folder == first))
        && !word.contains(['*', '{', ' ', '<'])
}

#[test]
fn every_source_file_says_what_it_is_for() {
    let mut silent = Vec::new();
    for path in sources() {
        let text = read(&path);
        if !text.starts_with("//!") {
            silent.push(path);
        }
    }
    assert!(silent.is_empty(), "files that do not open with //!: {silent:#?}");
}

/// The name and folder of each package in the workspace.
fn crates() -> Vec<(String, PathBuf)> {
    let workspace = read(&Path::new(ROOT).join("Cargo.toml"));
    let members =
        workspace.split("members = [").nth(1).and_then(|rest| rest.split(']').next()).expect("members");
    let folders =
        members.split('"').skip(1).step_by(2).chain([""]).map(|folder| Path::new(ROOT).join(folder));
    let name = |folder: &Path| {
        let manifest = read(&folder.join("Cargo.toml"));
        manifest.lines().find_map(|line| line.strip_prefix("name = ")).expect("a name").replace('"', "")
    };
    folders.map(|folder| (name(&folder), folder)).collect()
}

/// Every Rust file of ours.
fn sources() -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut open: Vec<PathBuf> = FOLDERS.split(' ').map(|folder| Path::new(ROOT).join(folder)).collect();
    while let Some(folder) = open.pop() {
        for entry in
            fs::read_dir(&folder).unwrap_or_else(|error| panic!("list {}: {error}", folder.display()))
        {
            let path = entry.expect("an entry of a folder that was just listed").path();
            if path.is_dir() && path.file_name().is_some_and(|name| name != "target") {
                open.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                found.push(path);
            }
        }
    }
    found
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("read {}: {error}", path.display()))
}
