//! Tests how `registries.yaml` becomes containerd's configuration and the node's credentials.

use expect_test::expect;

use super::*;

const FILE: &str = r#"
mirrors:
  docker.io:
    endpoint: [z.example, "http://a.example:5000/v2/hub/", "https://z.example/v2", "https://index.docker.io/v2"]
  quay.io:
    endpoint: [localhost:5000]
    rewrite: { "^team/(.*)": "copies/$1" }
  direct.example:
configs:
  z.example:
    auth: { username: z, password: 0123 }
    tls: { ca_file: '/a"b', cert_file: /cert, key_file: /key }
  https://index.docker.io/v2:
    auth: { auth: aHViOnB3 }
    tls:
      ca_file: # empty
  "*":
    auth: { username: any, password: no }
    tls: { insecure_skip_verify: true }
"#;

#[test]
fn mirrors_keep_their_order_and_stale_files_go() {
    let texts = hosts::plan(&File::parse(FILE).unwrap());
    expect![[r##"
        # _default
        skip_verify = true
        [host]
        # direct.example
        skip_verify = true
        [host]
        # docker.io
        [host."https://z.example/v2"]
        capabilities = ["pull", "resolve"]
        override_path = true
        ca = '/a"b'
        client = [["/cert", "/key"]]
        [host."http://a.example:5000/v2/hub"]
        capabilities = ["pull", "resolve"]
        override_path = true
        # mirror-1ddf34909773.invalid
        server = "http://localhost:5000/v2"
        capabilities = ["pull", "resolve"]
        override_path = true
        [host]
        # quay.io
        skip_verify = true
        [host."http://localhost:5000/v2"]
        capabilities = ["pull", "resolve"]
        override_path = true
        # z.example
        ca = '/a"b'
        client = [["/cert", "/key"]]
        [host]
    "##]]
    .assert_eq(&texts.iter().map(|(name, text)| format!("# {name}\n{text}")).collect::<String>());
    let folder = tempfile::tempdir().unwrap();
    let config = Config::under(folder.path());
    for without_hosts in
        ["", "# nothing\n", "\u{feff}mirrors:\r\n", "configs: { a.example: { auth: { username: a } } }"]
    {
        hosts::install(&config, texts.clone(), &OperatorHosts::default()).unwrap();
        let empty = hosts::plan(&File::parse(without_hosts).unwrap());
        hosts::install(&config, empty, &OperatorHosts::default()).unwrap();
        for root in ["hosts", "hosts-default"] {
            assert_eq!(config.folder.join(root).read_dir().unwrap().count(), 0);
        }
    }
}

#[test]
fn each_password_is_bound_to_a_host_that_the_file_names() {
    let (file, mut shown) = (File::parse(FILE).unwrap(), String::new());
    let of_pod = AuthConfig { username: "pod".into(), ..AuthConfig::default() };
    for (image, of_pod) in [
        ("busybox:1", None),
        ("unknown.example/a:1", None),
        ("quay.io/team/a:1", Some(of_pod.clone())),
        ("z.example/a:1", Some(of_pod)),
    ] {
        for Attempt { alias, auth } in attempts(&file, image, of_pod) {
            let auth = auth.map(|auth| [auth.username, auth.password, auth.server_address]);
            shown += &format!("{} {auth:?}\n", alias.as_deref().unwrap_or(image));
        }
    }
    expect![[r#"
        busybox:1 Some(["z", "0123", "https://z.example"])
        busybox:1 Some(["any", "no", "https://a.example:5000"])
        busybox:1 Some(["hub", "pw", "https://registry-1.docker.io"])
        unknown.example/a:1 None
        mirror-1ddf34909773.invalid/copies/a Some(["any", "no", "https://localhost:5000"])
        quay.io/team/a:1 Some(["pod", "", ""])
        z.example/a:1 Some(["pod", "", ""])
        z.example/a:1 Some(["z", "0123", "https://z.example"])
    "#]]
    .assert_eq(&shown);
}

#[test]
fn a_mistake_is_named_without_the_password() {
    for (text, cause) in [
        ("mirrors: { a: { endpoints: [b] } }", "expected one of endpoint, rewrite"),
        ("mirrors: { a: { endpoint: ['https://me:secret@b'] } }", "credentials under configs"),
        ("mirrors: { a: { endpoint: ['ftp://b'] } }", "https://HOST"),
        ("mirrors: { a: { endpoint: ['b:port'] } }", "https://HOST"),
        ("mirrors: { a: { rewrite: { '(': b } } }", "a: rewrite"),
        ("mirrors: { '..': }", "each key"),
        ("mirrors: { '*.example': }", "each key"),
        ("configs: { a: { tls: { ca_file: ca.crt } } }", "absolute"),
        ("configs: { a: { tls: { key_file: /key } } }", "both"),
        ("configs: { a: { auth: { auth: secret } } }", "base64"),
        ("configs: { a: { auth: secret } }", "line 1"),
        ("configs: { a: { auth: { password: secret, user: me } } }", "username"),
        ("configs: { a: { auth: { username: me, password: top,secret } } }", "single quotes"),
        ("configs: { a: { auth: { password: a,secret,secret } } }", "line 1"),
        ("configs: { a: { auth: { password: a},secret } }", "line 1"),
        ("configs:\n  a:\n    auth:\n      password: *secret", "line 4"),
        ("configs:\n  a:\n    auth:\n      password: [secret", "line "),
        ("configs: { a: { tls: { insecure_skip_verify: secret } } }", "line 1"),
        ("configs: { a: { tls: { cert_file: /a, key_file: secret } } }", "absolute"),
        ("auths: { a: { auth: secret } }", "auths: a"),
        ("mirrors:\nmirrors:", "line 2 repeats"),
    ] {
        let said = File::parse(text).err().expect(text).to_string();
        assert!(said.contains(cause) && !said.contains("secret"), "{text}: {said}");
    }
}

/// Rancher writes the file as JSON, with every key.
#[test]
fn all_keys_of_k3s_are_taken() {
    let text = r#"{"mirrors": {"a.example": {"endpoint": null, "rewrite": null}}, "auths": null, "configs": {"a.example": {
        "auth": {"username": "a", "password": "b", "auth": "", "identity_token": ""},
        "tls": {"ca_file": "", "cert_file": "", "key_file": "", "insecure_skip_verify": false}}}}"#;
    assert_eq!(File::parse(text).unwrap().auth("a.example").unwrap().username, "a");
    let text = "auths: { 'https://a.example': { username: old }, b.example: { username: old } }\n\
                configs: { b.example: { auth: { username: new } } }";
    let file = File::parse(text).unwrap();
    assert_eq!(["a.example", "b.example"].map(|host| file.auth(host).unwrap().username), ["old", "new"]);
}

#[test]
fn the_registry_itself_is_an_endpoint_like_any_other() {
    let text = "mirrors:
      a.example: { endpoint: ['https://a.example'], rewrite: { '^old/': new/ } }
      docker.io: { endpoint: ['https://docker.io', 'https://m.example'] }";
    let file = File::parse(text).unwrap();
    let texts = hosts::plan(&file);
    let alias = attempts(&file, "a.example/old/app:1", None).remove(0).alias.unwrap();
    let (host, repository) = alias.split_once('/').unwrap();
    assert_eq!(repository, "new/app");
    assert!(texts[host].starts_with("server = \"https://a.example/v2\""));
    let tables: Vec<_> = texts["docker.io"].lines().filter(|line| line.starts_with('[')).collect();
    assert_eq!(tables, [r#"[host."https://registry-1.docker.io/v2"]"#, r#"[host."https://m.example/v2"]"#]);
}

#[test]
fn the_operators_own_folder_wins_over_the_wildcard() {
    let folder = tempfile::tempdir().unwrap();
    let config = Config::under(folder.path());
    let write = |name: &str, text: &str| {
        let own = folder.path().join("certs.d").join(name);
        std::fs::create_dir_all(&own).unwrap();
        std::fs::write(own.join("hosts.toml"), text).unwrap();
    };
    let text = "mirrors: { '*': { endpoint: [m.example], rewrite: { '^': x/ } }, both.example: { endpoint: [m.example] } }\n\
                configs: { 'own.example:5000': { auth: { username: a } } }";
    // Returns the folder that containerd takes, and whether the pull may begin.
    let pull = |registry: &str| {
        let operator = OperatorHosts::list(&config).unwrap();
        let file = File::parse(text).unwrap().yielding_to(operator.registries());
        assert_eq!(file.rewrite(registry, "app").is_some(), registry == "other.example");
        let texts = hosts::plan(&file);
        let is_valid = operator.check_for(registry, &texts).is_ok();
        hosts::install(&config, texts, &operator).unwrap();
        let roots = config_path(&config);
        let roots = roots.split(':').map(Path::new).filter(|root| root.starts_with(folder.path()));
        let mut places = roots.flat_map(|root| [root.join(registry), root.join("_default")]);
        let taken = places.find(|place| place.exists()).unwrap();
        format!("{} {is_valid}", taken.strip_prefix(folder.path()).unwrap().display())
    };
    write("own.example:5000", "[host]");
    write("both.example", "[broken");
    write("broken.example", "[broken");
    assert_eq!(pull("own.example:5000"), "certs.d/own.example:5000 true");
    assert_eq!(pull("both.example"), "containerd/hosts/both.example true");
    assert_eq!(pull("broken.example"), "certs.d/broken.example false");
    assert_eq!(pull("other.example"), "containerd/hosts-default/_default true");
    write("_default", "[host]");
    assert_eq!(pull("other.example"), "containerd/hosts/_default true");
    write("port.example_5000_", "[host]");
    assert!(OperatorHosts::list(&config).unwrap().registries().contains("port.example:5000"));
}

#[test]
fn a_silent_registry_ends_only_its_own_attempt() {
    let late = |message: &str| Error::new("PullImage", Code::DeadlineExceeded, message);
    assert!(is_final(&late("failed to resolve reference \"a.example/b:1\": dial tcp: i/o timeout")));
    assert!(!is_final(&late("context deadline exceeded")));
}
