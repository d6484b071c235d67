//! balsactl decodes values for a terminal, and leaves them as they are for a pipe.

use std::process::{Command, Stdio};

use balsa_wire::etcd::etcdserverpb::PutRequest;
use expect_test::expect;

use crate::harness::{Cluster, balsactl};

const VERSIONS: [&str; 3] = [
    r#"{"n":1,"metadata":{"managedFields":[{"manager":"kubectl"}]}}"#,
    r#"{"n":2,"metadata":{"managedFields":[{"manager":"scaler"}]}}"#,
    r#"{"n":2,"metadata":{"managedFields":[{"manager":"helm"}]}}"#,
];

fn start() -> Cluster {
    let cluster = Cluster::start(1, |_| {});
    cluster.block_on(async |cluster| {
        for value in VERSIONS {
            cluster.put(0, "k", value).await.unwrap();
        }
        let binary = PutRequest { key: "b".into(), value: vec![0xff, 0].into(), ..Default::default() };
        cluster.kv(0).put(binary).await.unwrap();
    });
    cluster
}

fn stdout(cluster: &Cluster, command: &mut Command) -> Vec<u8> {
    let output = command.env("ETCDCTL_ENDPOINTS", cluster.endpoint(0)).stdin(Stdio::null()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    output.stdout
}

/// util-linux's `script` gives the command a terminal. Times are replaced.
fn on_terminal(cluster: &Cluster, line: &str) -> String {
    let command = format!("'{}' {line}", balsactl());
    let said = stdout(cluster, Command::new("script").args(["-qec", &command, "/dev/null"]));
    let said = String::from_utf8(said).unwrap().replace('\r', "");
    let words = said.split(' ').map(|word| word.parse::<jiff::Timestamp>().map_or(word, |_| "TIME"));
    format!("$ {line}\n{}", words.collect::<Vec<_>>().join(" "))
}

#[test]
fn a_pipe_gets_the_stored_bytes() {
    let cluster = start();
    let piped = |program, line: &str| stdout(&cluster, Command::new(program).args(line.split(' ')));
    assert_eq!(piped(balsactl(), "get a z"), piped("etcdctl", "get a z"));
    for line in ["get k", "history k", "diff 2 4"] {
        let shows = |line: &str| String::from_utf8(piped(balsactl(), line)).unwrap().contains("manager");
        assert!(shows(line) && !shows(&format!("{line} --pretty")), "{line}");
    }
}

#[test]
fn a_terminal_gets_them_decoded() {
    let cluster = start();
    let lines = [
        "get a z",
        "get k --raw",
        "get a z -w yaml",
        "get k -w yaml --print-value-only --show-managed-fields",
        "history k",
        "history k --limit 1 --show-managed-fields",
        "diff 2 0",
    ];
    expect![[r#"
        $ get a z
        b
        \xff\x00
        k
        {
          "metadata": {},
          "n": 2
        }
        $ get k --raw
        k
        {"n":2,"metadata":{"managedFields":[{"manager":"helm"}]}}
        $ get a z -w yaml
        ---
        key: b
        create_revision: 5
        mod_revision: 5
        version: 1
        value:
          base64: /wA=
        ---
        key: k
        create_revision: 2
        mod_revision: 4
        version: 3
        value:
          metadata: {}
          "n": 2
        $ get k -w yaml --print-value-only --show-managed-fields
        ---
        metadata:
          managedFields:
          - manager: helm
        "n": 2
        $ history k
        revision 4  TIME  PUT  version 3  by helm
            (only managedFields changed)
        revision 3  TIME  PUT  version 2  by scaler
            replace /n: 1 -> 2
        revision 2  TIME  PUT  version 1  by kubectl
          + {
          +   "metadata": {},
          +   "n": 1
          + }
        $ history k --limit 1 --show-managed-fields
        revision 4  TIME  PUT  version 3  by helm
            replace /metadata/managedFields/0/manager: "scaler" -> "helm"
        $ diff 2 0
        added b (- -> 5)
          + \xff\x00
        changed k (2 -> 4)
            replace /n: 1 -> 2
    "#]]
    .assert_eq(&lines.map(|line| on_terminal(&cluster, line)).concat());
}
