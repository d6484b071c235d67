//! The warnings about a ConfigMap, and the parser's properties. `resolver_test.rs` checks the answers.

use expect_test::expect;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::corefile::{Directive, parse};
use super::read::{Cluster, read};
use crate::limits::{DNS_CUSTOM_PARTS, DNS_CUSTOM_WARNING_BYTES, DNS_CUSTOM_WARNINGS};

fn cluster() -> Cluster {
    Cluster { domain: "cluster.local".to_owned(), address: [10, 96, 0, 10].into() }
}

fn warnings(data: &[(&str, &str)]) -> Vec<String> {
    read(&data.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned())).collect(), &cluster()).1
}

#[test]
fn each_ignored_part_has_a_warning() {
    let usual = "# A comment {\nts.net:53,\n dns://lan. {\n errors\n cache 30\n loop\n reload\n loadbalance\n forward . 192.0.2.1 }";
    let wildcard = r#"apps.test {
        template IN A {
            match "^.*\.apps\.test\.$"
            answer "{{ .Name }} 60 IN A 192.0.2.1"
        }
        cache 300
        hosts /etc/hosts {
            192.0.2.1 *.apps.test nas.other.test
            192.0.2.300 nas.apps.test
            ttl soon
        }
    }"#;
    let forwards = "log\nforward . tls://192.0.2.9 10.96.0.10 {\n tls_servername dns.test\n}\nforward .\nrewrite name regex (.*)a b";
    let zones = "svc.cluster.local lan:5353 lan {\n errors\n}\nforward . 192.0.2.1";
    let found = warnings(&[
        ("a.server", usual),
        ("b.server", wildcard),
        ("c.override", forwards),
        ("d.server", zones),
        ("e.server", "lan {\n hosts {\n}"),
        ("f.sever", "lan"),
    ]);
    expect![[r#"
        b.server, line 2: "template" is ignored: use hosts, forward or rewrite name, or install CoreDNS
        b.server, line 6: "cache" is ignored: answers are always cached for up to 30 s
        b.server, line 7: "/etc/hosts" is ignored: name a key of this ConfigMap as /etc/coredns/custom/KEY
        b.server, line 8: "*.apps.test" is ignored: it is not a domain name, and hosts has no wildcards
        b.server, line 8: "nas.other.test" is ignored: it is outside the zones of its block
        b.server, line 9: "192.0.2.300" is ignored: write an entry as ADDRESS NAME...
        b.server, line 10: "ttl" is ignored: give a number of seconds up to 65535
        c.override, line 1: "log" is ignored: use hosts, forward or rewrite name, or install CoreDNS
        c.override, line 3: "tls_servername" is ignored: forward has only the options except and policy sequential
        c.override, line 2: "tls://192.0.2.9" is ignored: give an IP address with an optional port; TLS needs CoreDNS
        c.override, line 2: "10.96.0.10" is ignored: it is the cluster DNS address, so queries would loop
        c.override, line 5: "forward" is ignored: use the form forward ZONE ADDRESS...
        c.override, line 6: "rewrite" is ignored: use the form rewrite name FROM TO, or install CoreDNS
        d.server, line 1: "svc.cluster.local" is ignored: the cluster's own domain cannot have a server block
        d.server, line 1: "lan:5353" is ignored: give a domain name, with port 53 or without a port
        d.server, line 1: "lan" is ignored: another server block has this zone: merge the two
        d.server, line 4: "forward" is ignored: write a server block as ZONE { DIRECTIVES }
        e.server, line 1: the whole key is ignored: this { is not closed
        f.sever is ignored: end the key with .server or .override"#]].assert_eq(&found.join("\n"));
}

#[test]
fn parts_and_warnings_are_bounded() {
    let text: String =
        (0..DNS_CUSTOM_PARTS + 100).map(|zone| format!("forward zone{zone} 192.0.2.1\n")).collect();
    let (rules, found) = read(&[("a.override".to_owned(), text)].into(), &cluster());
    assert_eq!(rules.root.forwards.len(), DNS_CUSTOM_PARTS);
    assert_eq!(found[DNS_CUSTOM_WARNINGS..], ["80 more parts are ignored"]);
    assert!(warnings(&[("a.override", &"é".repeat(5000))])[0].len() <= DNS_CUSTOM_WARNING_BYTES);
    assert!(warnings(&[("a.server", &"a { ".repeat(50_000))])[0].contains("nested too deeply"));
}

/// Appends random directives to `text` in a random layout, and returns them.
fn generate(random: &mut StdRng, depth: usize, text: &mut String) -> Vec<Directive> {
    let mut directives = Vec::new();
    for _ in 0..random.random_range(0..4) {
        *text += ["", "\n", "  ", "# a { \" comment\r\n"].choose(random).unwrap();
        let line = text.matches('\n').count() + 1;
        let mut words = Vec::new();
        for _ in 0..random.random_range(1..4) {
            let spelling =
                *["a", "{x}", "é.b:53", "\"{\"", "\"a #\nb\"", "\"\\\"a\""].choose(random).unwrap();
            *text += spelling;
            *text += [" ", "\t"].choose(random).unwrap();
            words.push(spelling.trim_matches('"').to_owned());
        }
        let mut block = Vec::new();
        if depth < 3 && random.random_bool(0.4) {
            *text += "{ ";
            block = generate(random, depth + 1, text);
            *text += "}";
        }
        *text += ["\n", "\r\n", "# comment\n"].choose(random).unwrap();
        directives.push(Directive { line, name: words.remove(0), arguments: words, block });
    }
    directives
}

#[test]
fn any_layout_gives_the_same_directives() {
    for seed in 0..300 {
        let mut text = String::new();
        let expected = generate(&mut StdRng::seed_from_u64(seed), 0, &mut text);
        assert_eq!(parse(&text), Ok(expected), "seed {seed}:\n{text}");
    }
}

#[test]
fn any_text_gives_rules_that_can_be_used() {
    let words = "\n \n \n { } \" \\ # é . .. a.test a, hosts forward rewrite name except fallthrough ttl 192.0.2.1 ::1";
    let words: Vec<&str> = words.split(' ').collect();
    for seed in 0..2000 {
        let mut random = StdRng::seed_from_u64(seed);
        let text: Vec<&str> = (0..seed % 16).map(|_| *words.choose(&mut random).unwrap()).collect();
        let data = ["a.server", "a.override"].map(|key| (key.to_owned(), text.join(" ")));
        let (rules, found) = read(&data.into(), &cluster());
        assert!(found.iter().all(|warning| !warning.contains('\n')), "seed {seed}: {found:?}");
        assert!(rules.blocks_for("other.test").rewritten("other.test").is_none(), "seed {seed}");
    }
}
