//! Checks that no crate imports a path that only a `compat` module keeps alive, whether its own or another crate's.
//!
//! It reads paths. Of the functions that `compat` adds to a type, it sees `Type::function()`, but not `value.method()`.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use super::imports::{absolute, leaves, modules, modules_in};
use super::{crates, sources};

/// The released field `Traits::gate` has the type of a facade. The server does not read it.
const ALLOWED: [&str; 1] = ["balsa_kinds::kinds -> balsa_base::flags::kubernetes::Feature"];

/// The text of each file, by the path of its module. A path begins with the crate's name.
type Files = BTreeMap<String, String>;

#[test]
fn product_code_imports_no_compat() {
    let sources = sources();
    let mut files = Files::new();
    // All of `balsa-proto` is released paths.
    for (package, folder) in crates().iter().filter(|(package, _)| package != "balsa-proto") {
        for (module, text) in modules(&folder.join("src"), &sources) {
            files.insert(
                format!("{}::{module}", package.replace('-', "_")).trim_end_matches(':').to_owned(),
                text,
            );
        }
    }
    assert_eq!(Vec::from_iter(imports_of_compat(&files)), ALLOWED);
}

#[test]
fn an_import_of_compat_is_found_under_each_of_its_paths() {
    let files = [
        ("balsa_a", "pub use compat::Old;"),
        (
            "balsa_a::compat",
            "pub struct Old;\npub(crate) mod x {\npub use crate::New as Former;\n}\nimpl New {\npub fn old() {}\n}",
        ),
        ("balsa_a::x", "pub use crate::compat::x::*;\nuse crate::compat::Old;"),
        ("balsa_b", "use balsa_a::{New, Old, x::Former};\nNew::old();"),
    ];
    let found = imports_of_compat(&files.map(|(module, text)| (module.to_owned(), text.to_owned())).into());
    assert_eq!(
        Vec::from_iter(found),
        [
            "balsa_a::x -> balsa_a::compat::Old",
            "balsa_b -> New::old",
            "balsa_b -> balsa_a::Old",
            "balsa_b -> balsa_a::x::Former"
        ]
    );
}

fn imports_of_compat(files: &Files) -> BTreeSet<String> {
    let code: Files = files.iter().flat_map(|(module, text)| modules_in(module.clone(), text)).collect();
    let released = released_paths(files, &code);
    let tree = Regex::new(r"\b(?:crate|super|balsa\w+)::(?:\w+::)*(?:\w+|\{[^;]*\})").expect("a pattern");
    // A released function may have the path of a module, as `run` does.
    let is_released = |path: &String| {
        released.contains(path)
            || released.iter().any(|old| {
                path.strip_prefix(old).is_some_and(|rest| rest.starts_with("::")) && !code.contains_key(old)
            })
    };
    let mut found = BTreeSet::new();
    for (module, text) in code.iter().filter(|(module, _)| !is_compat(module)) {
        let paths =
            tree.find_iter(text).flat_map(|tree| leaves(tree.as_str())).map(|path| resolve(module, &path));
        found.extend(
            paths
                .filter(|path| is_compat(path) || is_released(path))
                .map(|path| format!("{module} -> {path}")),
        );
    }
    found.extend(calls_of_compat(&code));
    found
}

fn is_compat(path: &str) -> bool {
    path.split("::").any(|segment| segment == "compat")
}

/// Types are known by their name alone, so a function counts only if no product type of that name has it.
fn calls_of_compat(code: &Files) -> Vec<String> {
    let block = Regex::new(r"(?s)^(?:<[^>]*>)? (\w+)(?:<[^>]*>)? \{(.*?)(?:\n\}|$)").expect("a pattern");
    let start = Regex::new("(?m)^ *impl").expect("a pattern");
    let function = Regex::new(r"fn (\w+)").expect("a pattern");
    let mut released = BTreeSet::new();
    let mut working = BTreeSet::new();
    for (module, text) in code {
        let defined = if is_compat(module) { &mut released } else { &mut working };
        for (_, [name, body]) in start.split(text).filter_map(|part| Some(block.captures(part)?.extract())) {
            defined.extend(function.captures_iter(body).map(|found| format!("{name}::{}", &found[1])));
        }
    }
    let call = Regex::new(r"[A-Z]\w*::[a-z_]\w*").expect("a pattern");
    let mut found = Vec::new();
    for (module, text) in code.iter().filter(|(module, _)| !is_compat(module)) {
        let calls = call.find_iter(text).map(|call| call.as_str());
        let of_compat = calls.filter(|call| released.contains(*call) && !working.contains(*call));
        found.extend(of_compat.map(|call| format!("{module} -> {call}")));
    }
    found
}

/// Returns the paths at which other modules re-export the items of `compat`.
fn released_paths(files: &Files, code: &Files) -> BTreeSet<String> {
    let export = Regex::new(r"(?m)^pub use (?:crate::)?(compat::[^;]*);").expect("a pattern");
    let mut paths = BTreeSet::new();
    for (module, text) in files {
        for tree in export.captures_iter(text) {
            let names = match tree[1].strip_suffix("::*") {
                Some(source) => public_names(&code[&resolve(module, &format!("crate::{source}"))]),
                None => public_names(&tree[0]),
            };
            paths.extend(names.iter().map(|name| format!("{module}::{name}")));
        }
    }
    paths
}

fn public_names(code: &str) -> Vec<String> {
    let name = Regex::new(
        r"(?m)^ *pub use ([^;]*;)|^pub (?:async )?(?:fn|struct|enum|type|const) (\w+)|pub mod (\w+)",
    )
    .expect("a pattern");
    let mut names = Vec::new();
    for (_, [found]) in name.captures_iter(code).map(|found| found.extract()) {
        let last_words =
            found.split([',', '}', ';']).filter_map(|part| part.rsplit([' ', ':', '{', '\n']).next());
        names.extend(last_words.filter(|word| !word.is_empty()).map(str::to_owned));
    }
    names
}

fn resolve(module: &str, path: &str) -> String {
    match path.strip_prefix("crate::") {
        Some(rest) => absolute(module.split("::").next().unwrap_or_default(), rest),
        None if path.starts_with("super") => absolute(module, path),
        None => absolute("", path),
    }
}
