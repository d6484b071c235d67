//! Turns the keys of the ConfigMap into [`Rules`], and warns about each part that it ignores. Pure.
//!
//! As in k3s, a key `*.server` holds server blocks, and a key `*.override` holds directives for all names.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};

use super::corefile::{self, Directive};
use super::hosts::Hosts;
use super::{Block, Forward, Rules, is_within};
use crate::dns::{Upstreams, records};
use crate::limits::{DNS_CUSTOM_PARTS, DNS_CUSTOM_SERVERS, DNS_CUSTOM_WARNING_BYTES, DNS_CUSTOM_WARNINGS};
use crate::proxy::DNS_PORT;

/// k3s mounts the ConfigMap here.
const FOLDER: &str = "/etc/coredns/custom/";

/// The built-in DNS server.
pub(crate) struct Cluster {
    pub domain: String,
    pub address: IpAddr,
}

struct Reader<'a> {
    cluster: &'a Cluster,
    data: &'a BTreeMap<String, String>,
    /// The key that is being read.
    key: &'a str,
    /// The keys that a `hosts` directive has read.
    hosts_files: BTreeSet<&'a str>,
    /// The number of zones and directives that each query may have to look at.
    parts: usize,
    warnings: Vec<String>,
    further_warnings: usize,
}

pub(in crate::dns) fn read(data: &BTreeMap<String, String>, cluster: &Cluster) -> (Rules, Vec<String>) {
    let mut reader = Reader {
        cluster,
        data,
        key: "",
        hosts_files: BTreeSet::new(),
        parts: 0,
        warnings: Vec::new(),
        further_warnings: 0,
    };
    let mut rules = Rules::default();
    let (corefiles, others): (Vec<_>, Vec<_>) =
        data.iter().partition(|(key, _)| key.ends_with(".server") || key.ends_with(".override"));
    for (key, text) in corefiles {
        reader.key = key;
        for directive in reader.parse(text) {
            if key.ends_with(".server") {
                reader.server(&directive, &mut rules);
            } else {
                reader.directive(&directive, &[String::new()], &mut rules.root);
            }
        }
    }
    for (key, _) in others {
        if !reader.hosts_files.contains(key.as_str()) {
            reader.add_warning(format!("{key} is ignored: end the key with .server or .override"));
        }
    }
    if reader.further_warnings > 0 {
        reader.warnings.push(format!("{} more parts are ignored", reader.further_warnings));
    }
    (rules, reader.warnings)
}

impl Reader<'_> {
    fn parse(&mut self, text: &str) -> Vec<Directive> {
        corefile::parse(text).unwrap_or_else(|error| {
            self.add_warning(format!("{}, line {}: the whole key is ignored: {error}", self.key, error.line));
            Vec::new()
        })
    }

    fn server(&mut self, head: &Directive, rules: &mut Rules) {
        if head.block.is_empty() {
            return self.ignore(head, &head.name, "write a server block as ZONE { DIRECTIVES }");
        }
        let mut zones = Vec::new();
        for word in [&head.name].into_iter().chain(&head.arguments).map(|word| word.trim_end_matches(',')) {
            let name = word.strip_prefix("dns://").unwrap_or(word);
            match domain(name.strip_suffix(":53").unwrap_or(name)) {
                None => self.ignore(head, word, "give a domain name, with port 53 or without a port"),
                Some(zone) if is_within(&zone, &self.cluster.domain) => {
                    self.ignore(head, word, "the cluster's own domain cannot have a server block");
                }
                Some(zone) if rules.servers.iter().any(|(others, _)| others.contains(&zone)) => {
                    self.ignore(head, word, "another server block has this zone: merge the two");
                }
                Some(zone) if self.has_room(head, word) => zones.push(zone),
                Some(_) => {}
            }
        }
        if zones.iter().any(String::is_empty) {
            head.block.iter().for_each(|directive| self.directive(directive, &zones, &mut rules.root));
        } else if !zones.is_empty() {
            let mut block = Block::default();
            head.block.iter().for_each(|directive| self.directive(directive, &zones, &mut block));
            rules.servers.push((zones, block));
        }
    }

    fn directive(&mut self, directive: &Directive, zones: &[String], block: &mut Block) {
        let name = directive.name.as_str();
        match (name, words(directive).as_slice()) {
            ("hosts", _) => block.hosts.extend(self.hosts(directive, zones)),
            ("forward", _) => block.forwards.extend(self.forward(directive)),
            ("rewrite", _) => self.rewrite(directive, block),
            // The built-in server always caches, shuffles and reloads. `errors` and `loop` change no answer.
            ("cache", [] | ["30"])
            | ("loadbalance", [] | ["round_robin"])
            | ("reload" | "errors" | "loop", _)
                if directive.block.is_empty() => {}
            ("cache", _) => self.ignore(directive, name, "answers are always cached for up to 30 s"),
            _ => self.ignore(directive, name, "use hosts, forward or rewrite name, or install CoreDNS"),
        }
    }

    fn rewrite(&mut self, directive: &Directive, block: &mut Block) {
        let all = words(directive);
        let words = all.strip_prefix(&["stop"]).unwrap_or(&all);
        let names = match words.strip_suffix(&["answer", "auto"]).unwrap_or(words) {
            ["name", from, to] | ["name", "exact", from, to] if directive.block.is_empty() => {
                domain(from).zip(domain(to).and_then(|to| records::fully_qualified(&to)))
            }
            _ => None,
        };
        match names {
            Some((from, to)) => drop(block.rewrites.entry(from).or_insert(to)),
            None => {
                self.ignore(directive, "rewrite", "use the form rewrite name FROM TO, or install CoreDNS")
            }
        }
    }

    fn forward(&mut self, directive: &Directive) -> Option<Forward> {
        let all = words(directive);
        let parts = all.split_first().filter(|(_, servers)| !servers.is_empty());
        let Some((zone, servers)) = parts.and_then(|(zone, servers)| Some((domain(zone)?, servers))) else {
            self.ignore(directive, "forward", "use the form forward ZONE ADDRESS...");
            return None;
        };
        let mut exceptions = Vec::new();
        for option in &directive.block {
            match (option.name.as_str(), words(option).as_slice()) {
                ("except", zones) => exceptions.extend(self.zones(option, zones)),
                ("policy", ["sequential"]) => {}
                (name, _) => {
                    self.ignore(option, name, "forward has only the options except and policy sequential")
                }
            }
        }
        let servers = match servers {
            ["/etc/resolv.conf"] => None,
            _ => Some(self.servers(directive, servers)?),
        };
        self.has_room(directive, "forward").then_some(Forward { zone, exceptions, servers })
    }

    /// Returns `None` if no server can be used.
    fn servers(&mut self, directive: &Directive, words: &[&str]) -> Option<Upstreams> {
        let mut servers = Vec::new();
        for word in words {
            let text = word.strip_prefix("dns://").unwrap_or(word);
            match text.parse().or_else(|_| text.parse().map(|address| SocketAddr::new(address, DNS_PORT))) {
                Err(_) => self.ignore(
                    directive,
                    word,
                    "give an IP address with an optional port; TLS needs CoreDNS",
                ),
                Ok(server) if server.ip() == self.cluster.address => {
                    self.ignore(directive, word, "it is the cluster DNS address, so queries would loop");
                }
                Ok(_) if servers.len() == DNS_CUSTOM_SERVERS => {
                    self.ignore(
                        directive,
                        word,
                        format!("forward takes at most {DNS_CUSTOM_SERVERS} servers"),
                    );
                }
                Ok(server) => servers.push(server),
            }
        }
        (!servers.is_empty()).then(|| Upstreams::fixed(servers))
    }

    fn hosts(&mut self, directive: &Directive, block_zones: &[String]) -> Option<Hosts> {
        if !self.has_room(directive, "hosts") {
            return None;
        }
        let arguments = words(directive);
        let mut hosts = Hosts::new(match arguments.as_slice() {
            [] | [_] => block_zones.to_vec(),
            [_, zones @ ..] => self.zones(directive, zones),
        });
        if let Some(path) = arguments.first() {
            self.hosts_file(directive, path, &mut hosts);
        }
        for line in &directive.block {
            match (line.name.as_str(), words(line).as_slice()) {
                ("fallthrough", []) => hosts.fallthrough = vec![String::new()],
                ("fallthrough", zones) => hosts.fallthrough = self.zones(line, zones),
                ("no_reverse", []) => hosts.has_reverse = false,
                ("ttl", [seconds]) => match seconds.parse::<u16>() {
                    Ok(seconds) => hosts.ttl = seconds.into(),
                    Err(_) => self.ignore(line, "ttl", "give a number of seconds up to 65535"),
                },
                // Changes apply at once.
                ("reload", [_]) => {}
                _ => self.entry(line, &mut hosts),
            }
        }
        Some(hosts)
    }

    fn hosts_file(&mut self, directive: &Directive, path: &str, hosts: &mut Hosts) {
        let Some((key, text)) = path.strip_prefix(FOLDER).and_then(|key| self.data.get_key_value(key)) else {
            return self.ignore(directive, path, format!("name a key of this ConfigMap as {FOLDER}KEY"));
        };
        // Each further copy of a large file would take as much memory again.
        if !self.hosts_files.insert(key) {
            return self.ignore(directive, path, "another hosts directive reads this file: merge the two");
        }
        let outer = std::mem::replace(&mut self.key, key);
        for line in self.parse(text) {
            self.entry(&line, hosts);
        }
        self.key = outer;
    }

    fn entry(&mut self, line: &Directive, hosts: &mut Hosts) {
        let Some(address) = line.name.parse().ok().filter(|_| !line.arguments.is_empty()) else {
            return self.ignore(line, &line.name, "write an entry as ADDRESS NAME...");
        };
        for word in &line.arguments {
            match domain(word) {
                Some(name) if hosts.add(address, &name) => {}
                Some(_) => self.ignore(line, word, "it is outside the zones of its block"),
                None => self.ignore(line, word, "it is not a domain name, and hosts has no wildcards"),
            }
        }
    }

    fn zones(&mut self, directive: &Directive, words: &[&str]) -> Vec<String> {
        let mut zones = Vec::new();
        for word in words {
            match domain(word) {
                Some(zone) if self.has_room(directive, word) => zones.push(zone),
                Some(_) => {}
                None => self.ignore(directive, word, "it is not a domain name"),
            }
        }
        zones
    }

    /// Counts one part, or warns.
    fn has_room(&mut self, directive: &Directive, word: &str) -> bool {
        self.parts += 1;
        let has_room = self.parts <= DNS_CUSTOM_PARTS;
        if !has_room {
            let reason =
                format!("there are more than {DNS_CUSTOM_PARTS} zones, hosts and forward directives");
            self.ignore(directive, word, reason);
        }
        has_room
    }

    fn ignore(&mut self, directive: &Directive, word: &str, reason: impl Display) {
        self.add_warning(format!("{}, line {}: {word:?} is ignored: {reason}", self.key, directive.line));
    }

    fn add_warning(&mut self, mut warning: String) {
        if self.warnings.len() == DNS_CUSTOM_WARNINGS {
            self.further_warnings += 1;
        } else {
            warning.truncate(warning.floor_char_boundary(DNS_CUSTOM_WARNING_BYTES));
            self.warnings.push(warning);
        }
    }
}

fn words(directive: &Directive) -> Vec<&str> {
    directive.arguments.iter().map(String::as_str).collect()
}

/// Returns the name in lower case without the final dot, if `word` is one.
fn domain(word: &str) -> Option<String> {
    let name = word.strip_suffix('.').unwrap_or(word).to_ascii_lowercase();
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    (word == "." || (is_plain && !name.is_empty() && records::fully_qualified(&name).is_some()))
        .then_some(name)
}
