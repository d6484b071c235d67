//! Rules that the compiler does not check: imports between crates and modules, paths named in the docs, and file headers.

#[path = "tidy/code_map.rs"]
mod code_map;
#[path = "tidy/compat.rs"]
mod compat;
#[path = "tidy/deletions.rs"]
mod deletions;
#[path = "tidy/imports.rs"]
mod imports;
#[path = "tidy/layers.rs"]
mod layers;
#[path = "tidy/links.rs"]
mod links;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const FOLDERS: &str = "apiserver benchmarks chaos-tests console controllers docs examples nodeagent proto src store suites tests";

/// Each crate, and the crates that it may depend on besides `features`. The prefix `balsa-` is left out.
const ARROWS: &str = "
features:
wire:
base:
machinery: base
cel: base machinery
client: base machinery wire
proto: base client machinery wire
store: base wire
balsactl: base machinery store wire
schema: base machinery
kinds: base cel machinery schema
apiserver: base client machinery cel kinds schema wire
controller-runtime: base client machinery
controller-testing: base client machinery controller-runtime wire
scheduler: base client machinery cel controller-runtime
controllers: base client machinery cel controller-runtime scheduler
network: base client machinery
ingress: base client machinery
nodeagent: base client machinery network wire
history: base machinery
console: base history machinery
faults: base
experiments: base chaos-engine client faults history machinery wire workloads
balsa: experiments console history base client machinery wire store balsactl apiserver schema controller-runtime controllers scheduler ingress network nodeagent
chaos-engine: base
workloads: base chaos-engine wire
lab: base chaos-engine client faults wire workloads
suites: base lab machinery
compat: base
runner:
fuzz: cel machinery nodeagent schema store
benchmarks: apiserver base client lab scheduler store wire
chaos-tests: base benchmarks chaos-engine client controller-runtime controllers kinds lab machinery schema store suites wire
";

#[test]
fn arrows_between_crates_go_one_way() {
    for (package, folder) in crates() {
        let row = format!("{}:", package.trim_start_matches("balsa-"));
        let allowed = ARROWS
            .lines()
            .find_map(|line| line.strip_prefix(&row))
            .unwrap_or_else(|| panic!("ARROWS lacks {row}"));
        let manifest = read(&folder.join("Cargo.toml"));
        let lines =
            manifest.split("\n[").filter(|table| table.starts_with("dependencies]")).flat_map(str::lines);
        for used in
            lines.filter_map(|line| line.split(['.', ' ']).next()).filter(|name| name.starts_with("balsa"))
        {
            let is_allowed =
                allowed.split(' ').chain(["features"]).any(|name| name == used.trim_start_matches("balsa-"));
            assert!(is_allowed, "{package} must not depend on {used}: see ARCHITECTURE.md");
        }
    }
}

/// The binary composes the experiments with the servers. No server knows of them.
#[test]
fn no_server_may_import_a_crate_of_chaos_tests() {
    let in_folders = |folders: &[&str]| -> BTreeSet<String> {
        let is_inside =
            |path: &Path| folders.iter().any(|folder| path.starts_with(Path::new(ROOT).join(folder)));
        crates()
            .into_iter()
            .filter(|(_, path)| is_inside(path))
            .map(|(name, _)| name.replace("balsa-", ""))
            .collect()
    };
    let of_chaos = in_folders(&["chaos-tests"]);
    let servers = in_folders(&["apiserver", "console", "controllers", "nodeagent", "proto", "store"]);
    assert!(of_chaos.contains("faults") && servers.contains("apiserver"));
    for (name, allowed) in
        ARROWS.lines().filter_map(|row| row.split_once(':')).filter(|row| servers.contains(row.0))
    {
        assert!(!allowed.split(' ').any(|used| of_chaos.contains(used)), "{name} may import{allowed}");
    }
}

/// By default, h2 closes a connection on which 20 requests were cancelled while the server stalled.
#[test]
fn every_http2_server_sets_its_limit_of_cancelled_requests() {
    let is_product = |path: &PathBuf| {
        let name = path.strip_prefix(ROOT).expect("a source is below the root").to_string_lossy();
        !["test", "fake", "suites/"].iter().any(|word| name.contains(word))
    };
    let mut servers = 0;
    for path in sources().into_iter().filter(is_product) {
        let text = read(&path);
        if ["auto::Builder", "server::conn::http2", "Server::builder"].iter().any(|word| text.contains(word))
        {
            assert!(text.contains("max_pending_accept_reset_streams"), "{}", path.display());
            servers += 1;
        }
    }
    assert!(servers > 5, "only {servers} servers were found");
}

#[test]
fn every_path_in_the_developer_docs_exists() {
    let pages = ["ARCHITECTURE.md", "CONTRIBUTING.md", "docs/design/deletions.md", "docs/design/tests.md"];
    let text = pages.map(|page| read(&Path::new(ROOT).join(page))).concat();
    let named: BTreeSet<&str> =
        text.split('`').skip(1).step_by(2).filter(|word| looks_like_a_path(word)).collect();
    assert!(named.len() > 30, "the pages name only {} paths: is the test reading it right?", named.len());
    let missing: Vec<_> = named.into_iter().filter(|path| !Path::new(ROOT).join(path).exists()).collect();
    assert!(missing.is_empty(), "{pages:?} name paths that do not exist: {missing:?}");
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

/// The quick build has no debug assertions, and `./dev test` runs no doctests.
#[test]
fn no_check_is_written_where_it_never_runs() {
    let macro_name = ["debug", "assert"].join("_");
    for path in sources() {
        let text = read(&path);
        let has_macro = ["!", "_eq!", "_ne!"].iter().any(|end| text.contains(&format!("{macro_name}{end}")));
        assert!(!has_macro, "{}: use assert! instead of {macro_name}!", path.display());
        let docs = text
            .lines()
            .map(str::trim)
            .filter_map(|line| line.strip_prefix("///").or(line.strip_prefix("//!")));
        let mut opening_fences = docs.filter_map(|line| line.trim().strip_prefix("```")).step_by(2);
        assert!(
            opening_fences.all(|language| language == "text"),
            "{}: make the doctest a test",
            path.display()
        );
    }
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
