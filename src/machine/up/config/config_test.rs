//! Files and command lines, and the flags that result. Each result must pass the program's real parser.

use std::collections::BTreeMap;
use std::ffi::OsString;

use clap::Command;
use expect_test::{Expect, expect};
use serde_json::{Value, json};

use crate::cluster::machines::State;
use crate::host::layout::Layout;

/// The file is the default one, and `FILE` stands for its path.
fn check(line: &str, text: &str, expected: Expect) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let path = file.path().to_str().unwrap();
    let words = format!("balsa {line}").split(' ').map(|word| word.replace("FILE", path).into()).collect();
    let result = match super::expand(&crate::command(), words, file.path()) {
        Ok(words) => {
            crate::command().try_get_matches_from(&words).unwrap();
            let words: Vec<_> = words[1..].iter().map(|word| word.to_str().unwrap()).collect();
            words.join(if words.len() > 5 { "\n" } else { " " })
        }
        Err(error) => format!("{error:#}"),
    };
    expected.assert_eq(&result.replace(path, "FILE"));
}

#[test]
fn the_command_line_wins() {
    let text = "{node-name: file, secure-port: 7443, local-storage: false, tls-san: [a, b], node-ip: null, \
                etcd-servers: ['http://a:1', 'http://b:1'], apiserver-arg: {v: 2, event-ttl: 2h}}";
    check(
        "up --node-name=line --tls-san=c --apiserver-arg=v=4",
        text,
        expect![[r#"
        up
        --apiserver-arg=event-ttl=2h
        --etcd-servers=http://a:1,http://b:1
        --local-storage=false
        --secure-port=7443
        --node-name=line
        --tls-san=c
        --apiserver-arg=v=4"#]],
    );
}

#[test]
fn each_verb_takes_its_share() {
    let text = "{data-dir: /srv/b, node-name: m1, server: m0, token: t, witness: true, no-start: false}";
    check(
        "join",
        text,
        expect![[r#"
        join
        --data-dir=/srv/b
        --node-name=m1
        m0
        --token=t
        --witness"#]],
    );
    check(
        "join m9 --token=u",
        text,
        expect![[r#"
        join
        --data-dir=/srv/b
        --node-name=m1
        --witness
        m9
        --token=u"#]],
    );
    check("up", "{data-dir: /srv/b, server: m0, token: t}", expect!["join --data-dir=/srv/b m0 --token=t"]);
    for half in ["server: m0", "token: t", "---\nkind: JoinConfiguration"] {
        check(
            "up",
            &format!("data-dir: /srv/b\n{half}"),
            expect![
                "FILE: to join a cluster, set both server and token, as balsa token create prints them; to create one, remove them and any JoinConfiguration"
            ],
        );
    }
    let text = "{data-dir: /srv/b, node-name: m1, witness: true}";
    check("up", text, expect!["up --data-dir=/srv/b --node-name=m1"]);
    check("down", text, expect!["down --data-dir=/srv/b"]);
    check("token create", text, expect!["token --data-dir=/srv/b create"]);
    check("token create --data-dir=/other", "broken: [", expect!["token create --data-dir=/other"]);
    check("up --data-dir=/srv/b/", text, expect!["up --node-name=m1 --data-dir=/srv/b/"]);
    check("up --data-dir=/other", text, expect!["up --data-dir=/other"]);
    check(
        "up --data-dir=/other --config=FILE",
        text,
        expect!["up --node-name=m1 --data-dir=/other --config=FILE"],
    );
    check("store", text, expect!["store"]);
}

#[test]
fn an_enrolled_machine_starts_with_its_saved_flags_and_does_not_join() {
    let folder = tempfile::tempdir().unwrap();
    let layout = Layout::under(folder.path()).unwrap();
    State::first("m1").save(&layout).unwrap();
    let line = "balsa join --store-arg a=1 --store-arg=b=1 --store-arg --log-level=x --token t";
    super::saved::write(&layout, &Vec::from_iter(line.split(' ').map(Into::into))).unwrap();
    let (file, place) = (folder.path().join("config"), folder.path().display());
    std::fs::write(&file, format!("{{data-dir: {place}, server: m0, token: t, store-arg: [b=2]}}")).unwrap();
    let words = super::expand(&crate::command(), vec!["balsa".into(), "up".into()], &file).unwrap();
    assert_eq!(words[1], "up");
    assert_eq!(words[3..], ["--store-arg=b=2", "--store-arg=a=1", "--store-arg=--log-level=x"]);
}

/// Every key of any subcommand, with a value that its parser takes.
fn all_keys(command: &Command) -> BTreeMap<String, Value> {
    let verbs = command.get_subcommands().filter(|verb| super::runs_machine(verb));
    let args = verbs
        .flat_map(|verb| verb.get_arguments().filter(|arg| super::flag(verb, super::key(arg)).is_some()));
    let sample = |arg: &clap::Arg| {
        let named = arg.get_possible_values().into_iter().map(|value| value.get_name().to_owned());
        let others = ["1h", "1", "198.51.100.1", "10.1.0.0/16", ""].map(str::to_owned);
        let value = named.chain(others).find(|value| super::words::check(arg, value).is_ok());
        json!(value.unwrap_or_else(|| panic!("add a value for {arg:?}")))
    };
    args.map(|arg| {
        (super::key(arg).to_owned(), if arg.get_action().takes_values() { sample(arg) } else { json!(true) })
    })
    .collect()
}

/// The shortest line of each subcommand that reads the file.
fn readers(command: &Command, line: &str, reads: bool) -> Vec<String> {
    let mut line = format!("{line} {}", command.get_name());
    let reads = reads || command.get_arguments().any(|arg| arg.get_id() == super::CONFIG);
    let mut lines: Vec<_> =
        command.get_subcommands().flat_map(|inner| readers(inner, &line, reads)).collect();
    for arg in command.get_arguments().filter(|arg| arg.is_required_set()) {
        line += &arg.get_long().map_or(" a".to_owned(), |long| format!(" --{long}=a"));
    }
    lines.extend((reads && !command.is_subcommand_required_set()).then_some(line));
    lines
}

#[test]
fn no_key_breaks_any_subcommand() {
    let whole = crate::command();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("config.yaml");
    let mut keys = all_keys(&whole);
    keys.insert("data-dir".into(), json!(folder.path()));
    let mut lines = readers(&whole, "", false);
    assert!(lines.len() > 25 && keys.len() > 50, "{lines:?} {keys:?}");
    lines.extend(
        [
            "balsa restore a --rehearse",
            "balsa restore a --no-start",
            "balsa recover --keys-from=a",
            "balsa join a --token=a --control-plane",
            "balsa join a --token=a --witness",
            "balsa join a --token=a --external-store",
        ]
        .map(str::to_owned),
    );
    for line in lines {
        let line: Vec<OsString> = line.split_whitespace().map(Into::into).collect();
        // The other subcommands would make each copy of the parser slow.
        let needed = |verb: &&Command| line[1] == verb.get_name() || super::runs_machine(verb);
        let verbs = whole.get_subcommands().filter(needed).cloned();
        let mut command = Command::new("balsa").args_override_self(true).subcommands(verbs);
        let pristine = command.clone();
        let mut complaint =
            |line: &[OsString]| command.try_get_matches_from_mut(line).err().map(|error| error.to_string());
        let usual = complaint(&line);
        let runs_machine = super::runs_machine(whole.find_subcommand(&line[1]).unwrap());
        let files: Vec<Vec<&str>> = match runs_machine {
            true => keys.keys().map(|key| with_companions(key)).collect(),
            false => vec![keys.keys().map(String::as_str).collect()],
        };
        for names in files {
            let content: BTreeMap<_, _> = names.iter().map(|name| (name, &keys[*name])).collect();
            std::fs::write(&file, serde_json::to_string(&content).unwrap()).unwrap();
            let restores = line[1] == "restore" || line[1] == "recover";
            match super::expand(&pristine, line.clone(), &file) {
                Ok(words) => {
                    assert_eq!(complaint(&words), usual, "{line:?} with {names:?}");
                    let is_refused =
                        |word: &OsString| word == "--external-store" || word == "--print-flags=store";
                    assert!(!(restores && words.iter().any(is_refused)), "{words:?}");
                }
                Err(error) => assert!(
                    restores
                        && names.contains(&"etcd-servers")
                        && error.to_string() == file.to_str().unwrap(),
                    "{line:?} with {names:?}: {error:#}"
                ),
            }
        }
    }
}

/// Some keys are valid only in pairs.
fn with_companions(key: &str) -> Vec<&str> {
    let pair =
        [["server", "token"], ["etcd-certfile", "etcd-keyfile"]].into_iter().find(|pair| pair.contains(&key));
    pair.into_iter().flatten().chain([key, "data-dir"]).collect()
}

#[test]
fn a_key_yields_to_the_line_or_is_named_with_its_file() {
    let text = "{data-dir: /srv/b, external-store: true, only: [store]}";
    check("restore f --rehearse", text, expect!["restore --data-dir=/srv/b f --rehearse"]);
    check("recover", text, expect!["recover --data-dir=/srv/b --only=store"]);
    let text = "{data-dir: /srv/b, etcd-servers: 'http://e:1'}";
    check(
        "restore f --rehearse",
        text,
        expect!["restore --data-dir=/srv/b --etcd-servers=http://e:1 f --rehearse"],
    );
    check(
        "restore f",
        text,
        expect![
            "FILE: balsa restore writes a store on this machine, and the file names an external etcd: remove the etcd-* keys or etcd.external first"
        ],
    );
    check(
        "join a --token=t",
        "{data-dir: /srv/b, control-plane: false, drop-unreadable: true, store-only: true, witness: true}",
        expect![[r#"
        FILE:
          drop-unreadable: unknown key; the keys are the flags of balsa up --help, without --
          witness: it excludes the key store-only; remove one"#]],
    );
}

#[test]
fn a_restored_machine_keeps_its_member_until_the_store_has_others() {
    let folder = tempfile::tempdir().unwrap();
    let layout = Layout::under(folder.path()).unwrap();
    let file = folder.path().join("config");
    std::fs::write(&file, json!({"data-dir": folder.path(), "external-store": true}).to_string()).unwrap();
    for (epoch, members, applies) in [(0, 1, true), (7, 0, false), (7, 1, false), (7, 2, true)] {
        let mut state = State::first("m1");
        state.cluster.epoch = epoch;
        state.view.store_endpoints = (0..members).map(|at| format!("https://192.0.2.{at}:2379")).collect();
        state.save(&layout).unwrap();
        let words = super::expand(&crate::command(), vec!["balsa".into(), "up".into()], &file).unwrap();
        assert_eq!(words.contains(&"--external-store".into()), applies, "{epoch} {members}");
    }
}

#[test]
fn the_data_directory_is_found_in_a_line_of_any_version() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "{data-dir: /srv/b, newer-key: 1}").unwrap();
    for (line, expected) in [
        ("balsa up --newer-flag --store-arg --data-dir=/s", Some("/srv/b")),
        ("balsa newer-subcommand", Some("/srv/b")),
        ("balsa node list --data-dir /other", Some("/other")),
        ("balsa store --data-dir /other", None),
        ("balsa nodeagent", None),
        ("balsa --version", None),
    ] {
        let words = Vec::from_iter(line.split(' ').map(Into::into));
        let found = super::line::machine_of(&crate::command(), &words, file.path());
        assert_eq!(found, expected.map(Into::into), "{line}");
    }
}

#[test]
fn all_mistakes_are_listed() {
    let text = "{nodeName: x, secure-port: many, node-name: no, tls-san: [[a]]}\n---\nkind: Pod\n---\n\
                {kind: KubeletConfiguration, podsPerCore: 1, evictionHard: {memory.available: lots}}\n---\n\
                {kind: ClusterConfiguration, etcd: {local: {dataDir: /e}}, networking: {podSubnets: x}}\n---\nnode-name: b";
    check(
        "up",
        text,
        expect![[r#"
        FILE:
          kind Pod is none of ClusterConfiguration, InitConfiguration, JoinConfiguration, KubeletConfiguration, KubeProxyConfiguration
          KubeletConfiguration: field evictionHard: memory.available<lots: give a quantity or a whole percentage
          KubeletConfiguration: field podsPerCore cannot be 1, because maxPods limits the pods: remove it
          ClusterConfiguration: field etcd.local.dataDir: the store is kept in store/ below data-dir; set that key
          ClusterConfiguration: field networking.podSubnets: it is not supported; remove it
          document 5 is of the same kind as an earlier one: merge them
          node-name: YAML reads this value as true or false: put it in quotes
          nodeName: unknown key; the keys are the flags of balsa up --help, without --
          secure-port: invalid value 'many': invalid digit found in string
          tls-san: ["a"] is no single value: give text, a number, true or false"#]],
    );
}

#[test]
fn the_defaults_of_kubeadm_pass() {
    check(
        "up",
        include_str!("kubeadm-defaults.yaml"),
        expect![[r#"
        up
        --secure-port=6443
        --node-name=node
        --cluster-domain=cluster.local
        --service-cidr=10.96.0.0/12
        --nodeagent-arg=config=FILE
        --nodeagent-arg=healthz-port=10248
        --nodeagent-arg=pod-manifest-path=/etc/kubernetes/manifests
        --nodeagent-arg=rotate-certificates=false"#]],
    );
}

#[test]
fn kubeadm_fields_become_flags() {
    let text = "
kind: ClusterConfiguration
controlPlaneEndpoint: api.test:443
networking: {podSubnet: 10.32.0.0/16, dnsDomain: weaker.test}
etcd: {external: {endpoints: ['https://e:2379'], caFile: /ca, certFile: /crt, keyFile: /key}}
apiServer: {certSANs: [api.test], extraArgs: [{name: api-audiences, value: 'a,b'}]}
scheduler: {extraArgs: {secure-port: '0'}}
proxy: {disabled: true}
---
{kind: InitConfiguration, nodeRegistration: {taints: [{key: k, effect: NoSchedule}]}}
---
cluster-domain: stronger.test";
    check(
        "up",
        text,
        expect![[r#"
        up
        --cluster-domain=stronger.test
        --tls-san=api.test
        --apiserver-arg=api-audiences=a,b
        --control-plane-endpoint=api.test:443
        --etcd-cafile=/ca
        --etcd-certfile=/crt
        --etcd-servers=https://e:2379
        --etcd-keyfile=/key
        --cluster-cidr=10.32.0.0/16
        --nodeagent-arg=proxy-mode=none
        --scheduler-arg=secure-port=0
        --nodeagent-arg=register-with-taints=k:NoSchedule"#]],
    );
}

#[test]
fn documented_commands_parse_with_the_packaged_file() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let (command, mut checked) = (crate::command(), 0);
    let folders =
        ["docs/how-to", "docs/reference"].map(|folder| std::fs::read_dir(root.join(folder)).unwrap());
    let pages = folders.into_iter().flatten().map(|entry| entry.unwrap().path());
    for page in pages.chain(["README.md", "docs/getting-started.md"].map(|page| root.join(page))) {
        let text = std::fs::read_to_string(&page).unwrap().replace("\\\n", " ");
        let blocks: Vec<_> =
            text.split("```").skip(1).step_by(2).flat_map(|block| block.split(['\n', '#', '|'])).collect();
        for line in
            text.split(['\n', '`', '#', '|', '<', '>']).filter(|line| line.trim().starts_with("balsa "))
        {
            let words: Vec<_> = line.split_whitespace().map(Into::into).collect();
            // Prose also names commands without their arguments, or with placeholders.
            if blocks.contains(&line) || command.clone().try_get_matches_from(&words).is_ok() {
                let words = super::expand(&command, words, &root.join("packaging/config.yaml")).unwrap();
                let error = command.clone().try_get_matches_from(words).err();
                assert!(error.is_none(), "{}: {line}: {}", page.display(), error.unwrap());
                checked += 1;
            }
        }
    }
    assert!(checked > 50, "only {checked} commands were found");
}
