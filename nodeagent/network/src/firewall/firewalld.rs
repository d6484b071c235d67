//! Gives firewalld two permanent policies, which outlast its reloads. Zones are left to the operator.
//!
//! firewalld learns of a policy only by a reload. The nodes are in sets, so that a new node needs none.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use balsa_base::atomic_file;
use tokio::fs;

use super::Openings;
use crate::proxy::{Error, tool};

const FOLDER: &str = "/etc/firewalld";
/// The policies refer to the sets, so they are written last and removed first.
const FILES: [&str; 4] = [
    "ipsets/balsa-nodes4.xml",
    "ipsets/balsa-nodes6.xml",
    "policies/balsa-pods.xml",
    "policies/balsa-host.xml",
];
/// Proves that a file is ours. Unlike a comment, it stays when firewalld rewrites the file.
const SIGNATURE: &str = "<description>Written by balsa, and removed by balsa down.</description>";

/// `listing` has the rules that firewalld has loaded.
pub async fn open(openings: &Openings, listing: &str) -> Result<(), Error> {
    let families = [(4, openings.of_family(false)), (6, openings.of_family(true))];
    for (name, text) in FILES.into_iter().zip(texts(&families)) {
        write(&Path::new(FOLDER).join(name), &text).await.map_err(|error| file_error(name, &error))?;
    }
    let ranges = openings.own.iter().chain(&openings.pods).map(ToString::to_string);
    let mut expected = ranges.chain(["balsa-pods".to_owned(), format!("dport {}", openings.tunnel_port)]);
    if !expected.all(|text| listing.contains(&text)) {
        return reload().await;
    }
    for (version, Openings { nodes, .. }) in &families {
        let set = format!("--ipset=balsa-nodes{version}");
        let listed = command(&format!("{set} --get-entries")).await?;
        let present = listed.lines().filter_map(|line| line.parse().ok()).collect();
        for (verb, addresses) in [("add", nodes - &present), ("remove", &present - nodes)] {
            let options: Vec<_> =
                addresses.iter().map(|address| format!("--{verb}-entry={address}")).collect();
            if !options.is_empty() {
                command(&format!("{set} {}", options.join(" "))).await?;
            }
        }
    }
    Ok(())
}

pub async fn remove(listing: &str) -> Result<(), Error> {
    // firewalld keeps a copy of each file that it rewrites.
    for name in
        FILES.iter().rev().flat_map(|name| [(*name).to_owned(), format!("{name}.old")]).collect::<Vec<_>>()
    {
        let path = Path::new(FOLDER).join(&name);
        if fs::read_to_string(&path).await.is_ok_and(|text| text.contains(SIGNATURE)) {
            fs::remove_file(path).await.map_err(|error| file_error(&name, &error))?;
        }
    }
    if listing.contains("balsa-pods") { reload().await } else { Ok(()) }
}

/// In the order of [`FILES`].
fn texts(families: &[(u8, Openings); 2]) -> [String; 4] {
    let (mut to_pods, mut to_host) = (String::new(), String::new());
    let [set4, set6] = families.each_ref().map(|(version, Openings { own, pods, nodes, tunnel_port })| {
        let rule = |source: &str, more: &str| {
            format!("<rule family='ipv{version}'><source {source}/>{more}<accept/></rule>\n")
        };
        let of_nodes = format!("ipset='balsa-nodes{version}'");
        for own in own {
            let from_own = rule(&format!("address='{own}'"), "");
            to_host += &from_own;
            to_pods += &from_own;
            let sources = pods.iter().map(|range| format!("address='{range}'")).chain([of_nodes.clone()]);
            to_pods.extend(sources.map(|source| rule(&source, &format!("<destination address='{own}'/>"))));
        }
        to_host += &rule(&of_nodes, &format!("<port port='{tunnel_port}' protocol='udp'/>"));
        let entries: Vec<_> = nodes.iter().map(|node| format!("<entry>{node}</entry>\n")).collect();
        let family = if *version == 6 { "inet6" } else { "inet" };
        format!(
            "<ipset type='hash:ip'>\n{SIGNATURE}\n<option name='family' value='{family}'/>\n{}</ipset>\n",
            entries.concat()
        )
    });
    // A positive priority places a policy after the rules of the zones, and before their targets.
    let policy = |egress: &str, rules: String| {
        format!(
            "<policy priority='20000' target='CONTINUE'>\n{SIGNATURE}\n\
             <ingress-zone name='ANY'/><egress-zone name='{egress}'/>\n{rules}</policy>\n"
        )
    };
    [set4, set6, policy("ANY", to_pods), policy("HOST", to_host)]
}

async fn write(path: &Path, text: &str) -> io::Result<()> {
    match fs::read_to_string(path).await {
        Ok(old) if old == text => return Ok(()),
        Ok(old) if !old.contains(SIGNATURE) => {
            return Err(io::Error::other("balsa did not write it: rename it"));
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(_) | Err(_) => {}
    }
    fs::create_dir_all(path.parent().unwrap_or(path)).await?;
    atomic_file::write_async(path, text.as_bytes(), 0o644).await
}

/// A reload replaces the runtime settings with the permanent ones, which could lock the operator out.
async fn reload() -> Result<(), Error> {
    let (runtime, permanent) =
        tokio::try_join!(command("--list-all-zones"), command("--permanent --list-all-zones"))?;
    if zone_settings(&runtime) != zone_settings(&permanent) {
        let advice =
            "its runtime and permanent zones differ: save what you need, then run firewall-cmd --reload";
        return Err(Error::Tool("reloading firewalld", advice.to_owned()));
    }
    command("--reload").await.map(drop)
}

/// Pairs of a zone and a word of its settings. Interfaces keep their zones in a reload.
fn zone_settings(listing: &str) -> BTreeSet<(&str, &str)> {
    let (mut zone, mut settings) = ("", BTreeSet::new());
    for line in listing.lines().filter(|line| !line.trim().starts_with("interfaces:")) {
        if line.starts_with(char::is_whitespace) {
            settings.extend(line.split_whitespace().map(|word| (zone, word)));
        } else {
            zone = line.split(' ').next().unwrap_or_default();
        }
    }
    settings
}

async fn command(arguments: &str) -> Result<String, Error> {
    tool::run("firewall-cmd", arguments, "").await
}

fn file_error(name: &str, error: &io::Error) -> Error {
    Error::Tool("configuring firewalld", format!("{FOLDER}/{name}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unsaved_port_prevents_a_reload_and_an_interface_does_not() {
        let saved = zone_settings("public\n  interfaces: \n  ports: 1/tcp 2/tcp\n");
        assert_eq!(saved, zone_settings("public (active)\n  interfaces: eth0\n  ports: 2/tcp 1/tcp\n"));
        assert_ne!(saved, zone_settings("public\n  interfaces: \n  ports: 1/tcp 2/tcp 22/tcp\n"));
    }

    #[tokio::test]
    async fn a_file_of_the_operator_is_not_overwritten() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(write(file.path(), SIGNATURE).await.unwrap_err().to_string().contains("rename it"));
    }
}
