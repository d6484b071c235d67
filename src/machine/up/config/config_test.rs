//! Files and command lines, and the flags that result. Each result must pass the program's real parser.

use expect_test::{Expect, expect};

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
    let layout = crate::host::layout::Layout::under(folder.path()).unwrap();
    crate::cluster::machines::State::first("m1").save(&layout).unwrap();
    let line = "balsa join --store-arg a=1 --store-arg=b=1 --store-arg --log-level=x --token t";
    super::saved::write(&layout, &Vec::from_iter(line.split(' ').map(Into::into))).unwrap();
    let (file, place) = (folder.path().join("config"), folder.path().display());
    std::fs::write(&file, format!("{{data-dir: {place}, server: m0, token: t, store-arg: [b=2]}}")).unwrap();
    let words = super::expand(&crate::command(), vec!["balsa".into(), "up".into()], &file).unwrap();
    assert_eq!(words[1], "up");
    assert_eq!(words[3..], ["--store-arg=b=2", "--store-arg=a=1", "--store-arg=--log-level=x"]);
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
