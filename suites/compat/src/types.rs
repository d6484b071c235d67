//! Compares the types of fields, constants and signatures, which `cargo-semver-checks` does not see.
//!
//! Two types are the same if the released path of the old one leads to the new one. So a type may move, and a facade that
//! takes its path must also take its place in every released signature.

use std::collections::{BTreeMap, BTreeSet};

use balsa_base::json::{items, text};
use serde_json::Value;

use crate::api::{Api, inner, is_hidden, is_offered};
use crate::signature::{Names, Speller};

/// Types by the rest of their path, such as `.field` or `::method`.
type Members = BTreeMap<String, String>;

/// Returns one line for each difference.
pub fn changes(released: &Api, current: &Api) -> BTreeSet<String> {
    let mut old_paths = Vec::from_iter(released.public_paths());
    old_paths.sort_by_key(|((path, _), _)| path.len());
    let new_paths = current.public_paths();
    let mut old_names = Names::new();
    let mut new_names = Names::new();
    let mut pairs = Vec::new();
    let mut changes = BTreeSet::new();
    for (key @ (path, _), old) in &old_paths {
        let Some(new) = new_paths.get(key) else {
            changes.insert(format!("{path}: is gone"));
            continue;
        };
        let name = old_names.entry(&old["id"]).or_insert(path.clone());
        if !new_names.contains_key(&new["id"]) || name == path {
            new_names.entry(&new["id"]).or_insert(name.clone());
            pairs.push((path, old, new));
        }
    }
    let before = Speller::new(released, &old_names);
    let after = Speller::new(current, &new_names);
    for (path, old, new) in pairs {
        changes.extend(differences(path, members(before.clone(), old), members(after.clone(), new)));
    }
    changes.extend(differences("", trait_impls(&before), trait_impls(&after)));
    changes
}

fn differences(path: &str, old: Members, new: Members) -> impl Iterator<Item = String> {
    old.into_iter().filter_map(move |(member, was)| {
        let is = new.get(&member).map_or("gone", String::as_str);
        (is != was).then(|| format!("{path}{member}: was {was}, is {is}"))
    })
}

fn members(speller: Speller, item: &Value) -> Members {
    let api = speller.api;
    let (kind, details) = inner(item);
    let speller = speller.with_defaults(&details["generics"]);
    let mut found = Members::new();
    match kind {
        "module" => return found,
        "function" | "struct_field" => return Members::from([(String::new(), speller.spell(details))]),
        "constant" | "static" | "type_alias" | "assoc_const" | "assoc_type" => {
            return Members::from([(String::new(), speller.spell(&details["type"]))]);
        }
        _ => {}
    }
    let shape = &details["kind"];
    let fields = [&shape["plain"]["fields"], &shape["struct"]["fields"], &shape["tuple"]];
    for field in fields.into_iter().flat_map(items).map(|id| api.item(id)) {
        if kind == "variant" || is_offered(field) {
            add(&mut found, ".", &speller, field);
        }
    }
    for part in items(&details["variants"]).chain(items(&details["items"])).map(|id| api.item(id)) {
        if !is_hidden(part) {
            add(&mut found, "::", &speller, part);
        }
    }
    let blocks = items(&details["impls"]).map(|id| api.item(id)).filter(|block| !is_hidden(block));
    for (_, block) in blocks.map(inner) {
        let inside = speller.clone().with_argument("Self", speller.spell(&block["for"]));
        for item in items(&block["items"]).map(|id| api.item(id)).filter(|item| is_offered(item)) {
            add(&mut found, "::", &inside, item);
        }
    }
    found
}

/// These are not listed by type, since one crate may implement a trait for the type of another.
fn trait_impls(speller: &Speller) -> Members {
    let mut found = Members::new();
    for block in speller.api.trait_impls().filter(|block| speller.is_public(block)) {
        let target = speller.spell(&block["for"]);
        let inside = speller.clone().with_argument("Self", target.clone());
        let title = format!("<{target} as {}>", inside.spell(&block["trait"]));
        found.insert(title.clone(), "implemented".to_owned());
        let contents = items(&block["items"]).map(|id| speller.api.item(id));
        for item in contents.filter(|item| inner(item).0 == "assoc_type") {
            add(&mut found, &format!("{title}::"), &inside, item);
        }
    }
    found
}

fn add(found: &mut Members, prefix: &str, speller: &Speller, item: &Value) {
    for (rest, spelled) in members(speller.clone(), item) {
        found.insert(format!("{prefix}{}{rest}", text(&item["name"])), spelled);
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const RELEASED: &str = "
        pub const PORT: i32 = 1;
        pub struct Hook { pub server: u32, secret: u8 }
        impl Hook { pub fn new(name: &str) -> Option<Self> { None } }
        pub enum Event { Added(Hook) }
        impl From<u8> for Event { fn from(_: u8) -> Self { loop {} } }";

    fn api(source: &str) -> Api {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("balsa.rs"), source).unwrap();
        let mut rustdoc = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/rustdoc-json"));
        rustdoc.arg("--edition=2024").arg(folder.path().join("balsa.rs")).arg("-o").arg(folder.path());
        assert!(rustdoc.status().unwrap().success());
        crate::load(folder.path()).unwrap()
    }

    #[test]
    fn a_changed_type_is_found_wherever_a_program_meets_it() {
        let released = api(RELEASED);
        for (old, new, expected) in [
            ("server: u32", "server: Box<u32>", "balsa::Hook.server: was u32, is Box<u32>"),
            (
                "&str",
                "&mut str",
                "balsa::Hook::new: was fn(&str) -> Option<balsa::Hook>, is fn(&mut str) -> Option<balsa::Hook>",
            ),
            (
                "(Hook) }",
                "(next::Hook) } mod next { pub struct Hook; }",
                "balsa::Event::Added.0: was balsa::Hook, is Hook",
            ),
            ("u8", "u16", "<balsa::Event as From<u8>>: was implemented, is gone"),
            ("pub const", "const", "balsa::PORT: is gone"),
        ] {
            assert_eq!(Vec::from_iter(changes(&released, &api(&RELEASED.replace(old, new)))), [expected]);
        }
    }

    #[test]
    fn moves_aliases_and_private_changes_are_no_difference() {
        let current = "
            pub use inner::{Renamed as Hook, *};
            mod inner {
                pub const PORT: i32 = 2;
                pub type Maybe<T> = Option<T>;
                pub struct Renamed<S = u32> { pub server: S, secret: String }
                impl Renamed { pub fn new<'a>(other: &'a str) -> Maybe<Renamed<u32>> { None } }
                pub enum Event { Added(Renamed) }
                impl From<u8> for Event { fn from(_: u8) -> Event { loop {} } }
            }";
        assert_eq!(changes(&api(RELEASED), &api(current)), BTreeSet::new());
    }
}
