//! Checks the imports between the top-level modules of each crate: none points upward, and they form no cycle.
//!
//! `layers/PACKAGE.txt` has one layer a line, the highest first. A module may import its own line and those below. The modules of a
//! line that starts with `independent:` may not import each other. A small crate needs no such file.
//! A layer may name an inner module, such as `backup::restore`, which then counts apart from its parent.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::{ROOT, crates, imports, read, sources};

const FOLDER: &str = "tests/tidy/layers";

/// For each pair of top-level modules, the imports that connect them.
type Arrows = BTreeMap<(String, String), Vec<String>>;

#[test]
fn imports_inside_each_crate_point_down() {
    let (sources, mut faults, mut layered) = (sources(), Vec::new(), 0);
    for (package, folder) in crates() {
        let layers = of_package(&package);
        let mut arrows =
            arrows(imports::of_crate(&folder.join("src"), &sources), layers.as_deref().unwrap_or_default());
        let mut found = Vec::new();
        if let Some(layers) = layers {
            assert!(!arrows.is_empty(), "no imports were found in {package}");
            found = take_upward(&mut arrows, &layers);
            layered += 1;
        }
        found.extend(in_cycles(&arrows));
        faults.extend(found.iter().map(|fault| format!("{package}: {fault}")));
    }
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
    assert_eq!(
        layered,
        Path::new(ROOT).join(FOLDER).read_dir().unwrap().count(),
        "a file of layers names no package"
    );
}

#[test]
fn upward_imports_and_cycles_are_found() {
    let pairs = [("a::x", "b::Y"), ("b", "a"), ("b", "c"), ("c", "a"), ("c", "d"), ("a", "e")];
    let mut arrows = arrows(pairs.map(|(from, to)| (from.to_owned(), to.to_owned())).into(), "");
    let upward = take_upward(&mut arrows, "a b\nindependent: c d");
    assert_eq!(upward, ["in no layer: a -> e", "upward: c -> a", "sideways: c -> d"]);
    assert_eq!(in_cycles(&arrows), ["in a cycle: a::x -> b::Y", "in a cycle: b -> a"]);
}

pub fn of_package(package: &str) -> Option<String> {
    let file = Path::new(ROOT).join(format!("{FOLDER}/{package}.txt"));
    file.exists().then(|| read(&file))
}

/// The number of the module's line.
pub fn depth(layers: &str, module: &str) -> Option<usize> {
    layers
        .lines()
        .position(|line| !line.starts_with('#') && line.split_whitespace().any(|name| name == module))
}

/// The modules that `start` imports, directly or through others.
pub fn reachable<'a>(arrows: &'a Arrows, start: &'a String) -> BTreeSet<&'a String> {
    let (mut seen, mut open) = (BTreeSet::new(), vec![start]);
    while let Some(module) = open.pop() {
        open.extend(arrows.keys().filter(|(from, to)| from == module && seen.insert(to)).map(|(_, to)| to));
    }
    seen
}

pub fn arrows(imports: BTreeSet<(String, String)>, layers: &str) -> Arrows {
    let top = |path: &str| {
        let prefix = |count| path.split("::").take(count).collect::<Vec<_>>().join("::");
        if depth(layers, &prefix(2)).is_some() { prefix(2) } else { prefix(1) }
    };
    let mut arrows = Arrows::new();
    for (from, to) in imports.iter().filter(|(from, to)| top(from) != top(to)) {
        arrows.entry((top(from), top(to))).or_default().push(format!("{from} -> {to}"));
    }
    arrows
}

/// Removes the arrows that the layers forbid, and describes them.
fn take_upward(arrows: &mut Arrows, layers: &str) -> Vec<String> {
    let lines: Vec<_> = layers.lines().collect();
    let mut faults = Vec::new();
    arrows.retain(|(from, to), imports| {
        let fault = match depth(layers, from).zip(depth(layers, to)) {
            None => "in no layer",
            Some((from, to)) if from > to => "upward",
            Some((from, to)) if from == to && lines[from].starts_with("independent:") => "sideways",
            Some(_) => return true,
        };
        faults.push(format!("{fault}: {}", imports.join(", ")));
        false
    });
    faults
}

fn in_cycles(arrows: &Arrows) -> Vec<String> {
    let closing = arrows.iter().filter(|((from, to), _)| reachable(arrows, to).contains(from));
    closing.map(|(_, imports)| format!("in a cycle: {}", imports.join(", "))).collect()
}
