//! Writes the table `kube-proxy` of one family. `layout.rs` decides its content.

mod layout;

use std::collections::BTreeMap;

use self::layout::Item;
pub use self::layout::Layout;
use super::model::{Change, Family};
use super::tally::{Step, Tally};
use super::{Error, nft, tool};

/// Tells our table from that of a stock kube-proxy, which has the same name.
const COMMENT: &str = "comment \"services of the cluster\"";

/// Fails if nft or the kernel lacks the kind of map that holds the endpoints. Changes nothing.
pub async fn probe() -> Result<(), Error> {
    let table = "ip balsa-probe";
    let items: String = layout::picker("ip", layout::Lookup::Address, "probe", 2)
        .iter()
        .map(|item| declaration(table, item))
        .collect();
    tool::load("nft", "--check -f -", &format!("add table {table}\n{items}")).await
}

/// Replaces the table in one transaction.
pub async fn rewrite(layout: Layout<'_>, tally: &mut Tally, change: &Change) -> Result<(), Error> {
    let table = table(layout.config.family);
    let mut script = format!("add table {table}\ndelete table {table}\nadd table {table} {{ {COMMENT}; }}\n");
    script.extend(layout.fixed().iter().map(|item| declaration(table, item)));
    write_change(&mut script, layout, tally, change);
    nft::apply(&script).await
}

pub async fn update(layout: Layout<'_>, tally: &mut Tally, change: &Change) -> Result<(), Error> {
    let mut script = String::new();
    write_change(&mut script, layout, tally, change);
    if script.is_empty() { Ok(()) } else { nft::apply(&script).await }
}

/// Looks at one rule, which any flush of the table takes away.
pub async fn is_in_place(family: Family) -> bool {
    // This dry run fails without the rule. `nft list chain` would read all elements, which takes seconds in a large cluster.
    let behind_it = format!("add rule {} nat-output index 0 continue\n", table(family));
    tool::load("nft", "--check -f -", &behind_it).await.is_ok()
}

pub async fn remove(family: Family) -> Result<(), Error> {
    let table = table(family);
    let listed = tool::run("nft", &format!("--terse list table {table}"), "").await.unwrap_or_default();
    // A stock kube-proxy that takes the table over keeps the comment and adds this set.
    if listed.contains(COMMENT) && !listed.contains("set nodeport-ips") {
        nft::apply(&format!("delete table {table}\n")).await?;
    }
    Ok(())
}

/// The order is: new chains and sets, old elements, new elements (which may reuse a key), old chains and sets.
pub fn write_change(script: &mut String, layout: Layout<'_>, tally: &mut Tally, change: &Change) {
    let table = table(layout.config.family);
    let (mut added, mut deleted) = (BTreeMap::<_, String>::new(), BTreeMap::<_, String>::new());
    let mut last = String::new();
    tally.apply(
        change,
        |route| layout.items(route),
        |step, item| match (step, item) {
            (Step::Add, Item::Element { set, key, value }) => {
                let colon = if value.is_empty() { "" } else { " : " };
                added.entry(set).or_default().extend(["  ", &key, colon, &value, ",\n"]);
            }
            (Step::Add, item) => script.push_str(&declaration(table, &item)),
            (Step::Delete, Item::Element { set, key, .. }) => {
                deleted.entry(set).or_default().extend(["  ", &key, ",\n"])
            }
            (Step::Delete, Item::Chain { name, .. }) => last += &format!("delete chain {table} {name}\n"),
            (Step::Delete, Item::Set { name, .. }) => last += &format!("delete set {table} {name}\n"),
        },
    );
    for (verb, sets) in [("delete", deleted), ("add", added)] {
        for (set, elements) in sets {
            script.extend([&format!("{verb} element {table} {set} {{\n"), &elements, "}\n"]);
        }
    }
    script.push_str(&last);
}

fn declaration(table: &str, item: &Item) -> String {
    match item {
        Item::Chain { name, rules } => {
            format!("table {table} {{ chain {name} {{\n  {}\n}}; }}\n", rules.join("\n  "))
        }
        Item::Set { name, content } => {
            let kind = if content.contains(" : ") { "map" } else { "set" };
            format!("add {kind} {table} {name} {{ {content}; }}\n")
        }
        // `write_change` gathers them by set.
        Item::Element { .. } => String::new(),
    }
}

fn table(family: Family) -> &'static str {
    family.pick("ip kube-proxy", "ip6 kube-proxy")
}
