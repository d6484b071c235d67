//! Writes the chains `BALSA-SVC-*` of one family with `iptables-restore`. `layout.rs` decides their content.
//!
//! The tables are shared with other programs, so only these chains and the jumps to them are ever touched.

pub(super) mod layout;

use std::collections::BTreeSet;

use self::layout::{Item, PREFIX, Table};
use super::model::{Change, Family};
use super::settings::RuleConfig;
use super::tally::{Step, Tally};
use super::{Error, tool};

/// The commands for the tables nat and filter. Each table is one transaction.
#[derive(Default)]
struct Script([Commands; 2]);

#[derive(Default)]
struct Commands {
    /// These are created, or emptied if they exist.
    declared: BTreeSet<String>,
    rules: String,
    deleted: BTreeSet<String>,
}

pub async fn probe() -> Result<(), Error> {
    tool::run("iptables", "-w 5 -t nat -S OUTPUT", "").await.map(drop)
}

pub async fn rewrite(config: &RuleConfig, tally: &mut Tally, change: &Change) -> Result<(), Error> {
    let mut script = Script::removing(&save(config.family).await?);
    layout::fixed(config).into_iter().for_each(|item| script.push(Step::Add, item));
    for (table, hook, jump) in layout::HOOKS {
        script.0[table as usize].rules += &format!("-I {hook} {jump}\n");
    }
    tally.apply(change, |route| layout::items(config, route), |step, item| script.push(step, item));
    script.load(config.family).await
}

pub async fn update(config: &RuleConfig, tally: &mut Tally, change: &Change) -> Result<(), Error> {
    let mut script = Script::default();
    tally.apply(change, |route| layout::items(config, route), |step, item| script.push(step, item));
    script.load(config.family).await
}

/// Looks at the jumps from the built-in chains.
pub async fn is_in_place(family: Family) -> bool {
    for (table, hook, jump) in layout::HOOKS {
        let check = format!("-w 5 -t {} -C {hook} {jump}", table.name());
        if tool::run(family.pick("iptables", "ip6tables"), &check, "").await.is_err() {
            return false;
        }
    }
    true
}

/// A machine whose iptables does not work has no such rules.
pub async fn remove(family: Family) -> Result<(), Error> {
    Script::removing(&save(family).await.unwrap_or_default()).load(family).await
}

async fn save(family: Family) -> Result<String, Error> {
    tool::run(family.pick("iptables-save", "ip6tables-save"), "", "").await
}

impl Script {
    /// Removes all of ours that `iptables-save` shows, unless it is added again.
    fn removing(saved: &str) -> Self {
        let (mut script, mut current) = (Self::default(), None);
        for line in saved.lines() {
            if let Some(name) = line.strip_prefix('*') {
                current = Table::ALL.into_iter().find(|table| table.name() == name);
            }
            let Some(table) = current else { continue };
            if let Some((name, _)) = line.strip_prefix(':').and_then(|rest| rest.split_once(' '))
                && name.starts_with(PREFIX)
            {
                script.push(Step::Delete, Item::Chain { table, name: name.into(), rules: Vec::new() });
            } else if let Some(rule) = line.strip_prefix("-A ")
                && !rule.starts_with(PREFIX)
                && rule.rsplit_once(" -j ").is_some_and(|(_, target)| target.starts_with(PREFIX))
            {
                script.push(Step::Delete, Item::Rule(table, rule.into()));
            }
        }
        script
    }

    fn push(&mut self, step: Step, item: Item) {
        let (Item::Chain { table, .. } | Item::Rule(table, _)) = item;
        let commands = &mut self.0[table as usize];
        match (step, item) {
            (Step::Add, Item::Rule(_, rule)) => commands.rules += &format!("-A {rule}\n"),
            (Step::Delete, Item::Rule(_, rule)) => commands.rules += &format!("-D {rule}\n"),
            (Step::Add, Item::Chain { name, rules, .. }) => {
                commands.rules.extend(rules.iter().map(|rule| format!("-A {name} {rule}\n")));
                commands.deleted.remove(&name);
                commands.declared.insert(name);
            }
            (Step::Delete, Item::Chain { name, .. }) => {
                commands.declared.insert(name.clone());
                commands.deleted.insert(name);
            }
        }
    }

    async fn load(self, family: Family) -> Result<(), Error> {
        let mut text = String::new();
        for (table, Commands { declared, rules, deleted }) in Table::ALL.into_iter().zip(self.0) {
            if declared.is_empty() && rules.is_empty() {
                continue;
            }
            text += &format!("*{}\n", table.name());
            text.extend(declared.iter().map(|name| format!(":{name} - [0:0]\n")));
            text += &rules;
            text.extend(deleted.iter().map(|name| format!("-X {name}\n")));
            text += "COMMIT\n";
        }
        tool::load(family.pick("iptables-restore", "ip6tables-restore"), "-w 5 --noflush", &text).await
    }
}
