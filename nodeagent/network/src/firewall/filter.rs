//! One table of a firewall, and whether it is certain to drop a connection. Pure.

use std::collections::BTreeMap;

use super::rule::{Probe, Rule, Verdict};

#[derive(Default)]
pub struct Filter {
    pub chains: BTreeMap<String, Chain>,
}

#[derive(Default)]
pub struct Chain {
    /// Such as `forward`. Empty for a chain that is only jumped to.
    pub hook: String,
    pub has_drop_policy: bool,
    pub rules: Vec<Rule>,
}

/// The possible verdicts of a chain on a packet, apart from a drop.
#[derive(Clone, Copy, Default)]
struct Outcomes {
    accepted: bool,
    returns: bool,
}

impl Filter {
    pub fn of_iptables(listing: &str) -> Self {
        let mut filter = Self::default();
        for line in listing.lines() {
            let mut words = line.splitn(3, ' ');
            let [command, name, rest] = [(); 3].map(|()| words.next().unwrap_or_default());
            let chain = filter.chains.entry(name.to_owned()).or_default();
            match command {
                "-P" => (chain.hook, chain.has_drop_policy) = (name.to_lowercase(), rest == "DROP"),
                "-A" => chain.rules.push(Rule::parse(rest)),
                _ => {}
            }
        }
        filter
    }

    pub fn of_nftables(listing: &str) -> Self {
        let (mut filter, mut lines) = (Self::default(), listing.lines());
        while let Some(line) = lines.next().filter(|line| !line.starts_with("\tflags dormant")) {
            let Some(name) = line.strip_prefix("\tchain ") else { continue };
            let chain = filter.chains.entry(name.trim_end_matches(" {").to_owned()).or_default();
            for line in lines.by_ref().take_while(|line| *line != "\t}") {
                let mut rule = Rule::parse(line.trim());
                if let Some(rest) = line.trim().strip_prefix("type filter hook ") {
                    chain.hook = rest.split(' ').next().unwrap_or_default().to_owned();
                    chain.has_drop_policy = rest.contains("policy drop");
                } else if line.starts_with("\t\t\t") {
                    // It belongs to an anonymous chain.
                    rule.verdict = Verdict::Unknown;
                }
                chain.rules.push(rule);
            }
        }
        filter
    }

    /// The chains at `hook` that the connection cannot pass.
    pub fn blockers(&self, hook: &str, probe: Probe) -> Vec<&str> {
        let hooked = self.chains.iter().filter(|(_, chain)| chain.hook == hook);
        let blocking = hooked.filter(|(name, chain)| {
            let outcomes = self.walk(name, Some(probe), &mut BTreeMap::new());
            !outcomes.accepted && (chain.has_drop_policy || !outcomes.returns)
        });
        blocking.map(|(name, _)| name.as_str()).collect()
    }

    /// Whether no packet gets past this rule, and some may be dropped by it.
    pub fn is_catch_all(&self, rule: &Rule) -> bool {
        rule.is_unconditional()
            && match &rule.verdict {
                Verdict::Drop | Verdict::Return | Verdict::Goto(_) => true,
                Verdict::Jump(name) => !self.walk(name, None, &mut BTreeMap::new()).returns,
                Verdict::Accept | Verdict::Unknown | Verdict::Continue => false,
            }
    }

    /// `known` makes it visit each chain once. Without a probe, every rule may match.
    fn walk<'a>(
        &'a self,
        name: &'a str,
        probe: Option<Probe>,
        known: &mut BTreeMap<&'a str, Outcomes>,
    ) -> Outcomes {
        if let Some(outcomes) = known.get(name) {
            return *outcomes;
        }
        let (mut all, mut reaches_end) = (Outcomes::default(), true);
        known.insert(name, all);
        let rules = self.chains.get(name).into_iter().flat_map(|chain| &chain.rules);
        for rule in rules.filter(|rule| probe.is_none_or(|probe| rule.may_match(probe))) {
            let (accepted, returns, goes_on) = match &rule.verdict {
                Verdict::Accept => (true, false, false),
                Verdict::Drop => (false, false, false),
                Verdict::Return => (false, true, false),
                Verdict::Unknown => (true, true, true),
                Verdict::Continue => (false, false, true),
                Verdict::Jump(next) | Verdict::Goto(next) => {
                    let (inner, is_jump) =
                        (self.walk(next, probe, known), matches!(rule.verdict, Verdict::Jump(_)));
                    (inner.accepted, inner.returns && !is_jump, inner.returns && is_jump)
                }
            };
            all.accepted |= accepted;
            all.returns |= returns;
            if rule.is_unconditional() && !goes_on {
                reaches_end = false;
                break;
            }
        }
        all.returns |= reaches_end;
        known.insert(name, all);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::firewall::rule::Sender;

    /// Probes the rules with a DNS query from a pod, and a connection from another machine to port 6443.
    fn passing(filter: &Filter) -> [bool; 2] {
        [(Sender::Pod, "udp", 53), (Sender::Machine, "tcp", 6443)].map(|(sender, protocol, port)| {
            let probe = Probe { sender, pods: "10.244.0.0/16".parse().unwrap(), protocol, port };
            filter.blockers("input", probe).is_empty()
        })
    }

    #[test]
    fn only_a_certain_drop_is_reported() {
        for (iptables, nftables, expected) in [
            ("-i lo -j ACCEPT", "iif \"lo\" accept", [false, false]),
            ("! -i eth0 -j ACCEPT", "iifname != \"eth0\" accept", [true, true]),
            (
                "-m state --state RELATED -j ACCEPT",
                "ct state vmap { invalid : drop, related : accept }",
                [false, false],
            ),
            ("-p tcp -m tcp --dport 22 -j ACCEPT", "meta l4proto { icmp, ipv6-icmp } accept", [false, false]),
            (
                "-p tcp -m multiport --dports 22,6000:7000 -j ACCEPT",
                "tcp dport { 22, 6000-7000 } accept",
                [false, true],
            ),
            ("-s 10.244.1.0/24 -j ACCEPT", "ip saddr 10.244.0.0/16 accept", [true, false]),
            ("-s 192.0.2.1/32 -j ACCEPT", "ip saddr 192.0.2.1 accept", [false, true]),
            ("-m set --match-set x src -j ACCEPT", "ip saddr @x accept", [true, true]),
            ("-m comment --comment \"-j ACCEPT\" -j LOG", "log prefix \"accept\"", [false, false]),
            ("-m addrtype --dst-type LOCAL -j RETURN", "fib daddr type local return", [true, true]),
        ] {
            let listing = format!("-P INPUT ACCEPT\n-N a\n-A INPUT -j a\n-A a {iptables}\n-A a -j REJECT");
            assert_eq!(passing(&Filter::of_iptables(&listing)), expected, "{iptables}");
            let listing = format!(
                "\tchain in {{\ntype filter hook input priority 0; policy accept;\ngoto a\n\t}}\n\
                 \tchain a {{\n{nftables}\ncounter packets 1 bytes 2 drop\n\t}}"
            );
            assert_eq!(passing(&Filter::of_nftables(&listing)), expected, "{nftables}");
        }
    }
}
