//! Finds the firewalls of this host, and waits for them to change.

use std::time::Duration;

use futures::future::OptionFuture;
use tokio::time::sleep;

use super::filter::Filter;
use crate::proxy::{Error, RulesetWatch, tool};

/// Legacy iptables reports no changes.
const LEGACY_CHECK: Duration = Duration::from_secs(10);
/// A firewall loads its rules in several steps.
const SETTLE: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Iptables {
    pub program: &'static str,
    pub restore: &'static str,
    pub is_ipv6: bool,
}

/// By the name of the table in nftables.
const NFT: [(&str, Iptables); 2] = [
    ("ip filter", Iptables { program: "iptables-nft", restore: "iptables-nft-restore", is_ipv6: false }),
    ("ip6 filter", Iptables { program: "ip6tables-nft", restore: "ip6tables-nft-restore", is_ipv6: true }),
];
/// By the file that lists the tables in use. Running the program would create the table.
const LEGACY: [(&str, Iptables); 2] = [
    (
        "ip_tables_names",
        Iptables { program: "iptables-legacy", restore: "iptables-legacy-restore", is_ipv6: false },
    ),
    (
        "ip6_tables_names",
        Iptables { program: "ip6tables-legacy", restore: "ip6tables-legacy-restore", is_ipv6: true },
    ),
];

pub enum Kind {
    /// Also Docker and ufw.
    Iptables(Iptables),
    Firewalld,
    /// With the family and name of the table.
    Nftables(String),
}

pub struct Firewall {
    pub kind: Kind,
    /// `None` if it filters both families.
    pub is_ipv6: Option<bool>,
    pub filter: Filter,
    pub listing: String,
}

pub async fn firewalls() -> Result<Vec<Firewall>, Error> {
    let mut found = Vec::new();
    // `list tables` would read all set elements, which takes seconds in a large cluster.
    let chains = tool::run("nft", "list chains", "").await?;
    for table in chains.lines().filter_map(|line| line.strip_prefix("table ")?.split(" {").next()) {
        if let Some(("ip" | "ip6" | "inet", name)) = table.split_once(' ')
            && may_be_firewall(name)
        {
            found.push(of_nftables(table).await?);
        }
    }
    for tools in legacy_in_use().await {
        match of_iptables(tools).await {
            Err(Error::ToolMissing(_)) => {}
            listed => found.push(listed?),
        }
    }
    Ok(found)
}

fn may_be_firewall(table: &str) -> bool {
    !table.starts_with("balsa")
        && !["kube-proxy", "nat", "mangle", "raw", "firewalld_policy_drop"].contains(&table)
        && table.chars().all(|it| it.is_ascii_alphanumeric() || "-_./".contains(it))
}

async fn of_nftables(table: &str) -> Result<Firewall, Error> {
    let listing = tool::run("nft", &format!("--terse list table {table}"), "").await?;
    let filter = Filter::of_nftables(&listing);
    if let Some((_, tools)) = NFT.iter().find(|(name, _)| *name == table)
        && filter
            .chains
            .iter()
            .all(|(name, chain)| chain.hook.is_empty() || *name == chain.hook.to_uppercase())
        && let Ok(firewall) = of_iptables(*tools).await
    {
        return Ok(firewall);
    }
    let kind = if table == "inet firewalld" { Kind::Firewalld } else { Kind::Nftables(table.to_owned()) };
    Ok(Firewall {
        kind,
        is_ipv6: (!table.starts_with("inet")).then(|| table.starts_with("ip6")),
        filter,
        listing,
    })
}

async fn of_iptables(tools: Iptables) -> Result<Firewall, Error> {
    let listing = tool::run(tools.program, "-w 5 -S", "").await?;
    let filter = Filter::of_iptables(&listing);
    let kind =
        if filter.chains.contains_key("INPUT_direct") { Kind::Firewalld } else { Kind::Iptables(tools) };
    Ok(Firewall { kind, is_ipv6: Some(tools.is_ipv6), filter, listing })
}

async fn legacy_in_use() -> Vec<Iptables> {
    let mut used = Vec::new();
    for (file, tools) in LEGACY {
        let tables = tokio::fs::read_to_string(format!("/proc/thread-self/net/{file}")).await;
        used.extend(tables.is_ok_and(|names| names.contains("filter")).then_some(tools));
    }
    used
}

/// Starts no program while it waits.
pub struct Changes(Option<RulesetWatch>);

impl Changes {
    pub fn watch() -> Self {
        Self(RulesetWatch::open().ok())
    }

    /// Returns when a firewall may have changed since the last call.
    pub async fn next(&self) {
        loop {
            let notice = self.0.as_ref().map(|ruleset| ruleset.change_of(may_be_firewall));
            tokio::select! {
                Some(()) = OptionFuture::from(notice) => return sleep(SETTLE).await,
                () = sleep(LEGACY_CHECK) => if self.0.is_none() || !legacy_in_use().await.is_empty() { return },
            }
        }
    }
}
