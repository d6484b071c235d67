//! The house rules that a compiler does not check: arrows between crates and between the store's modules, paths named in
//! ARCHITECTURE.md, file heads.

#[path = "tidy/imports.rs"]
mod imports;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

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

/// The layers of `store/src`, lowest first. A module may import its own layer and those below; the longest name that fits counts.
const STORE_LAYERS: &[&[&str]] = &[
    &["limits", "revision", "failpoint", "host", "error"],
    &["metrics"],
    &["config"],
    &["net"],
    &["backend"],
    // The applied state: keys, users and members.
    &[
        "mvcc",
        "auth::ROOT",
        "auth::state",
        "auth::record",
        "auth::user",
        "auth::role",
        "auth::ranges",
        "membership::table",
        "membership::level",
        "membership::witness",
    ],
    &["lease", "watch", "auth"],
    &["apply"],
    &["consensus"],
    &["context"],
    // A running member's work beside the log.
    &["membership", "lease::leader", "lease::revoker", "auth::authorizer", "maintenance", "overview"],
    &["snapshot_file", "data_dir"],
    &["middleware"],
    &["services"],
    &["gateway", "http"],
    &["flags", "args"],
    &["member", "run", "former"],
];

#[test]
fn arrows_between_the_stores_modules_go_down() {
    let layer = |path: &str| {
        let named =
            STORE_LAYERS.iter().enumerate().flat_map(|(at, names)| names.iter().map(move |name| (at, name)));
        let fitting = named.filter(|(_, name)| format!("{path}::").starts_with(&format!("{name}::")));
        fitting.max_by_key(|(_, name)| name.len()).unwrap_or_else(|| panic!("{path} is in no layer")).0
    };
    let imports = imports::of_crate(&Path::new(ROOT).join("store/src"), &sources());
    assert!(
        imports.len() > 500,
        "only {} imports were found: is the test reading them right?",
        imports.len()
    );
    let upward: Vec<_> = imports.iter().filter(|(from, to)| layer(from) < layer(to)).collect();
    assert!(upward.is_empty(), "modules that import a higher layer: {upward:#?}");
}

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
    let first = word.split('/').next().unwrap_or_default();
    let rooms = [
        "proto",
        "cel",
        "store",
        "balsactl",
        "apiserver",
        "controllers",
        "ingress",
        "nodeagent",
        "chaos-tests",
        "suites",
        "src",
        "tests",
        "docs",
        "examples",
    ];
    word.contains('/') && rooms.contains(&first) && !word.contains(['*', '{', ' ', '<'])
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

/// Every Rust file of ours.
fn sources() -> Vec<PathBuf> {
    let rooms = [
        "src",
        "tests",
        "proto",
        "cel",
        "store",
        "balsactl",
        "apiserver",
        "controllers",
        "ingress",
        "nodeagent",
        "chaos-tests",
        "suites",
    ];
    let mut found = Vec::new();
    let mut open: Vec<PathBuf> = rooms.iter().map(|room| Path::new(ROOT).join(room)).collect();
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
