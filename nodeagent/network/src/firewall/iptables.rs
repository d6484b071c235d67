//! Plans the chains `BALSA-PODS-*` in the filter table of iptables, and the jumps to them. Pure.

use super::Openings;
use super::filter::Filter;
use super::rule::{Rule, SERVICE_MARK, Verdict};

const HOOKS: [&str; 3] = ["INPUT", "FORWARD", "OUTPUT"];
const REPLY: &str = "-m conntrack --ctstate RELATED,ESTABLISHED";
const TRANSLATED: &str = "-m conntrack --ctstate DNAT";

/// Input for `iptables-restore`, or nothing if all is in place. `is_written`: these openings were loaded before.
pub fn repair(filter: &Filter, openings: &Openings, is_written: bool) -> String {
    let mut script = String::new();
    for hook in HOOKS {
        let (name, accepted) = (format!("BALSA-PODS-{hook}"), accepted(hook, openings));
        let (Some(chain), present) = (filter.chains.get(hook), filter.chains.get(&name)) else { continue };
        let jumps = jumps(filter, hook, &name);
        let others: Vec<&Rule> = chain.rules.iter().filter(|rule| !is_jump(rule, &name)).collect();
        let drops = chain.has_drop_policy || others.iter().any(|rule| filter.is_catch_all(rule));
        if present.is_none() && (!drops || accepted.is_empty()) {
            continue;
        }
        if !is_written || present.is_none_or(|chain| chain.rules.len() != accepted.len()) {
            script += &format!(":{name} - [0:0]\n");
            script.extend(accepted.iter().map(|condition| format!("-A {name} {condition} -j ACCEPT\n")));
        }
        let place =
            others.iter().take_while(|rule| !filter.is_catch_all(rule) && !is_ufw_default(rule)).count();
        if jumps != [place] {
            script += &format!("-D {hook} -j {name}\n").repeat(jumps.len());
            script += &format!("-I {hook} {} -j {name}\n", place + 1);
        }
    }
    transaction(script)
}

pub fn removal(filter: &Filter) -> String {
    let mut script = String::new();
    for hook in HOOKS {
        let name = format!("BALSA-PODS-{hook}");
        if filter.chains.contains_key(&name) {
            script += &format!("-D {hook} -j {name}\n").repeat(jumps(filter, hook, &name).len());
            script += &format!("-F {name}\n-X {name}\n");
        }
    }
    transaction(script)
}

fn accepted(hook: &str, Openings { own, pods, nodes, tunnel_port }: &Openings) -> Vec<String> {
    let mut all = Vec::new();
    let tunnels = |side: &'static str| {
        nodes.iter().map(move |node| format!("{side} {node} -p udp --dport {tunnel_port}"))
    };
    // The endpoint of a Service need not be a pod, and IPVS takes its packets from INPUT.
    let service = format!("-m mark --mark {SERVICE_MARK}");
    match hook {
        "INPUT" => {
            all.extend(own.iter().flat_map(|own| [format!("-s {own}"), service.clone()]));
            all.extend(pods.iter().map(|range| format!("-s {range} {REPLY}")).chain(tunnels("-s")));
        }
        "OUTPUT" => all.extend(pods.iter().map(|range| format!("-d {range}")).chain(tunnels("-d"))),
        _ => {
            for own in own {
                all.extend([
                    format!("-s {own}"),
                    format!("-d {own} {REPLY}"),
                    format!("{TRANSLATED} {REPLY}"),
                ]);
                // Neighbour discovery between pods uses link-local addresses.
                all.extend([service.clone(), "-i balsa0 -o balsa0".to_owned()]);
                all.extend(
                    pods.iter().flat_map(|range| {
                        [format!("-s {range} -d {own}"), format!("-d {range} {TRANSLATED}")]
                    }),
                );
                all.extend(nodes.iter().map(|node| format!("-s {node} -d {own}")));
            }
        }
    }
    all
}

fn jumps(filter: &Filter, hook: &str, name: &str) -> Vec<usize> {
    let rules = filter.chains.get(hook).into_iter().flat_map(|chain| &chain.rules);
    rules.enumerate().filter(|(_, rule)| is_jump(rule, name)).map(|(index, _)| index).collect()
}

fn is_jump(rule: &Rule, name: &str) -> bool {
    rule.is_unconditional() && matches!(&rule.verdict, Verdict::Jump(target) if target == name)
}

/// From here on, ufw logs packets as blocked.
fn is_ufw_default(rule: &Rule) -> bool {
    matches!(&rule.verdict, Verdict::Jump(name) if name.starts_with("ufw") && name.contains("-after-logging-"))
}

fn transaction(script: String) -> String {
    if script.is_empty() { script } else { format!("*filter\n{script}COMMIT\n") }
}
