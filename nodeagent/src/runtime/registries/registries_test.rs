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
    for without_hosts in
        ["", "# nothing\n", "\u{feff}mirrors:\r\n", "configs: { a.example: { auth: { username: a } } }"]
    {
        hosts::write(folder.path(), &texts).unwrap();
        hosts::write(folder.path(), &hosts::plan(&File::parse(without_hosts).unwrap())).unwrap();
        assert_eq!(folder.path().read_dir().unwrap().count(), 0);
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
        ("mirrors: { a: { endpoints: [b] } }", "endpoints"),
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
        ("configs: { a: { auth: { password: secret, user: me } } }", "user"),
    ] {
        let said = File::parse(text).err().expect(text);
        assert!(said.contains(cause) && !said.contains("secret"), "{text}: {said}");
    }
}

#[test]
fn a_silent_registry_ends_only_its_own_attempt() {
    let late = |message: &str| Error::new("PullImage", Code::DeadlineExceeded, message);
    assert!(is_final(&late("failed to resolve reference \"a.example/b:1\": dial tcp: i/o timeout")));
    assert!(!is_final(&late("context deadline exceeded")));
}
