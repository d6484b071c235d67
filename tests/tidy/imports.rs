//! Finds which module of a crate names which other, from its text. Tests and comments do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use regex::Regex;

/// Returns pairs of a module and a path that it names, both from the crate's root. A re-exported item counts where it is defined.
pub fn of_crate(root: &Path, sources: &[PathBuf]) -> BTreeSet<(String, String)> {
    let path = Regex::new(r"\b(?:crate|super)::(?:\w+::)*(?:\w+|\{[^;]*\})").expect("a pattern");
    let export = Regex::new(r"(?m)^ *pub use ([^;]*);").expect("a pattern");
    let (mut named, mut exports) = (BTreeSet::new(), BTreeMap::new());
    for (module, code) in modules(root, sources).flat_map(|(module, text)| modules_in(module, &text)) {
        // `compat::pod` holds the released paths of `pod`, which re-exports it. An import of such a path counts as one of `compat`.
        let released = module.strip_prefix("compat").map(|rest| rest.trim_start_matches(':'));
        for tree in export.captures_iter(&code) {
            for origin in leaves(&tree[1]) {
                let name = origin.rsplit("::").next().unwrap_or_default();
                match released {
                    Some(former) => exports.insert(absolute(former, name), absolute(&module, name)),
                    None => exports.insert(absolute(&module, name), absolute(&module, &origin)),
                };
            }
        }
        for leaf in path.find_iter(&code).flat_map(|tree| leaves(tree.as_str())) {
            named.insert((module.clone(), absolute(&module, &leaf)));
        }
    }
    let defined = |path: String| {
        let mut origins =
            exports.iter().filter(|(name, _)| format!("{path}::").starts_with(&format!("{name}::")));
        origins.next().map_or(path.clone(), |(_, origin)| origin.clone())
    };
    named.into_iter().filter(|(from, _)| !from.is_empty()).map(|(from, to)| (from, defined(to))).collect()
}

/// Returns each file's module and text, unless the module or a parent of it is declared under `#[cfg(test)]`.
pub fn modules(root: &Path, sources: &[PathBuf]) -> impl Iterator<Item = (String, String)> {
    let files = sources
        .iter()
        .filter_map(|file| Some((module_of(file.strip_prefix(root).ok()?)?, super::read(file))));
    let files: Vec<_> = files.collect();
    let declared = Regex::new(r"#\[cfg\(test\)\]\n(?:pub\S* )?mod (\w+);").expect("a pattern");
    let mut tests = Vec::new();
    for (module, text) in &files {
        tests.extend(declared.captures_iter(text).map(|name| absolute(module, &name[1]) + "::"));
    }
    files
        .into_iter()
        .filter(move |(module, _)| !tests.iter().any(|test| format!("{module}::").starts_with(test)))
}

/// Returns the code of a file's own module, and that of each module written inside it.
pub fn modules_in(module: String, text: &str) -> Vec<(String, String)> {
    let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let (mut own, mut inner) = (String::new(), Vec::new());
    let mut lines = text
        .lines()
        .filter(|line| !line.trim_start().starts_with("//") && !line.starts_with("pub use crate::compat::"));
    while let Some(line) = lines.next() {
        match line
            .trim_start_matches("pub ")
            .trim_start_matches("pub(crate) ")
            .strip_prefix("mod ")
            .and_then(|rest| rest.strip_suffix(" {"))
        {
            Some(name) => {
                let code: Vec<_> = lines.by_ref().take_while(|line| *line != "}").collect();
                inner.push((absolute(&module, name), code.join("\n")));
            }
            None => own.extend([line, "\n"]),
        }
    }
    inner.push((module, own));
    inner
}

fn module_of(file: &Path) -> Option<String> {
    let name = file
        .to_str()?
        .strip_suffix(".rs")
        .filter(|name| !name.ends_with("_test") && !name.starts_with("bin/"))?;
    Some(if name == "lib" || name == "main" {
        String::new()
    } else {
        name.trim_end_matches("/mod").replace('/', "::")
    })
}

pub fn absolute(module: &str, path: &str) -> String {
    let mut parts: Vec<_> = module.split("::").filter(|part| !part.is_empty()).collect();
    for part in path.split("::") {
        match part {
            "crate" => parts.clear(),
            "super" => drop(parts.pop()),
            "self" => {}
            part => parts.push(part),
        }
    }
    parts.join("::")
}

/// `a::{b, c::{d as e}}` has the leaves `a::b` and `a::c::d`.
pub fn leaves(tree: &str) -> Vec<String> {
    let (mut found, mut prefixes) = (Vec::new(), Vec::new());
    for piece in tree.split_inclusive(['{', '}', ',']) {
        let name = piece.trim_end_matches(['{', '}', ',']).split_whitespace().next().unwrap_or_default();
        if piece.ends_with('{') {
            prefixes.push(name);
        } else if !name.is_empty() {
            found.push(prefixes.concat() + name);
        }
        if piece.ends_with('}') {
            prefixes.pop();
        }
    }
    found
}
