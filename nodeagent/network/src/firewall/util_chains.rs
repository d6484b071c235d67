//! `makeIPTablesUtilChains`: guards loopback addresses against `route_localnet`, and shows pods which iptables the host uses.

use crate::proxy::{Error, apply_rules, tool};

const TABLE: &str = "ip balsa-localnet";

pub async fn ensure() -> Result<(), Error> {
    apply_rules(&format!(
        "add table {TABLE}\nadd chain {TABLE} input {{ type filter hook input priority 0; }}\nflush chain {TABLE} input\n\
         add rule {TABLE} input ct state established,related accept\nadd rule {TABLE} input ct status dnat accept\n\
         add rule {TABLE} input ip daddr 127.0.0.0/8 iifname != \"lo\" drop\n"
    ))
    .await?;
    if hint("-S").await.is_err() {
        hint("-N").await?;
        // This records that the hint is ours.
        apply_rules(&format!("add chain {TABLE} made-hint\n")).await?;
    }
    Ok(())
}

pub(super) async fn remove() -> Result<(), Error> {
    let Ok(listing) = tool::run("nft", &format!("list table {TABLE}"), "").await else { return Ok(()) };
    if listing.contains("made-hint") && hint("-S").await.is_ok() {
        hint("-X").await?;
    }
    apply_rules(&format!("delete table {TABLE}\n")).await
}

async fn hint(command: &str) -> Result<String, Error> {
    tool::run("iptables", &format!("-w 5 -t mangle {command} KUBE-IPTABLES-HINT"), "").await
}
