//! The content of the table `inet balsa-policy`, and the transactions of nft that lead to it.
//!
//! The table and its hooked chains are never replaced while they are needed, so that no packet slips between two versions.

use std::collections::{BTreeMap, BTreeSet};

use crate::proxy::{self, tool};

const TABLE: &str = "inet balsa-policy";

#[derive(Default, PartialEq)]
pub struct Table {
    pub sets: BTreeMap<String, Set>,
    /// The rules of each chain, one in a line.
    pub chains: BTreeMap<String, String>,
}

/// Sets of one name always have the same type.
#[derive(Default, PartialEq)]
pub struct Set {
    key_type: String,
    elements: BTreeSet<String>,
}

impl Set {
    pub fn of(key_type: String, elements: impl Iterator<Item = String>) -> Self {
        Self { key_type, elements: elements.collect() }
    }
}

impl Table {
    pub fn is_empty(&self) -> bool {
        self.chains.is_empty()
    }

    /// Returns the word by which a rule refers to the set.
    pub fn add_set(&mut self, name: String, set: Set) -> String {
        let reference = format!("@{name}");
        self.sets.insert(name, set);
        reference
    }

    /// Writes only the differences from the table that is in force, if that is known and nobody has changed it.
    pub async fn write(&self, in_force: Option<&Self>) -> Result<(), proxy::Error> {
        if self.is_empty() {
            return proxy::apply_rules(&format!("add table {TABLE}\ndelete table {TABLE}\n")).await;
        }
        if let Some(old) = in_force.filter(|old| !old.is_empty())
            && proxy::apply_rules(&self.changes_from(old)).await.is_ok()
        {
            return Ok(());
        }
        // The listing only finds what to clear away. Chains and sets that it misses are left unused.
        let listed = tool::run("nft", &format!("--terse list table {TABLE}"), "").await.unwrap_or_default();
        proxy::apply_rules(&self.rewrite(&listed)).await
    }

    pub fn changes_from(&self, old: &Self) -> String {
        let mut script = String::new();
        for (name, set) in &self.sets {
            let none = BTreeSet::new();
            let before = old.sets.get(name).map_or(&none, |old| &old.elements);
            if !old.sets.contains_key(name) {
                script += &declaration(name, set);
            }
            script += &elements("delete", name, before.difference(&set.elements));
            script += &elements("add", name, set.elements.difference(before));
        }
        let changed = self.chains.iter().filter(|(name, rules)| old.chains.get(*name) != Some(*rules));
        let changed: Vec<_> = changed.collect();
        let replaced = changed.iter().filter(|(name, _)| old.chains.contains_key(*name));
        script.extend(replaced.map(|(name, _)| format!("flush chain {TABLE} {name}\n")));
        script
            + &chains(changed)
            + &self.removals(old.chains.keys().map(String::as_str), old.sets.keys().map(String::as_str))
    }

    fn rewrite(&self, listed: &str) -> String {
        let mut script = format!("add table {TABLE}\nflush table {TABLE}\n");
        for (name, set) in &self.sets {
            script += &declaration(name, set);
            script += &format!("flush set {TABLE} {name}\n");
            script += &elements("add", name, set.elements.iter());
        }
        let names = |kind: &'static str| {
            listed.lines().filter_map(move |line| line.trim().strip_prefix(kind)?.strip_suffix(" {"))
        };
        script + &chains(self.chains.iter().collect()) + &self.removals(names("chain "), names("set "))
    }

    fn removals<'a>(
        &self,
        chains: impl Iterator<Item = &'a str>,
        sets: impl Iterator<Item = &'a str>,
    ) -> String {
        let chains = chains.filter(|name| !self.chains.contains_key(*name));
        let sets = sets.filter(|name| !self.sets.contains_key(*name));
        let chains = chains.map(|name| format!("flush chain {TABLE} {name}\ndelete chain {TABLE} {name}\n"));
        chains.chain(sets.map(|name| format!("delete set {TABLE} {name}\n"))).collect()
    }
}

/// Looks at one rule, which any flush of the table takes away.
pub async fn is_in_place() -> bool {
    let listed = tool::run("nft", &format!("--terse list chain {TABLE} arriving"), "").await;
    listed.is_ok_and(|chain| chain.contains("jump to-pods"))
}

fn declaration(name: &str, set: &Set) -> String {
    format!("add set {TABLE} {name} {{ type {}; }}\n", set.key_type)
}

fn elements<'a>(verb: &str, set: &str, elements: impl Iterator<Item = &'a String>) -> String {
    let list = elements.map(String::as_str).collect::<Vec<_>>().join(", ");
    if list.is_empty() { list } else { format!("{verb} element {TABLE} {set} {{ {list} }}\n") }
}

/// nft creates all chains of one block before their rules, so their order does not matter.
fn chains(chains: Vec<(&String, &String)>) -> String {
    let blocks: String =
        chains.iter().map(|(name, rules)| format!("chain {name} {{\n{rules}\n}}\n")).collect();
    if blocks.is_empty() { blocks } else { format!("table {TABLE} {{\n{blocks}}}\n") }
}
