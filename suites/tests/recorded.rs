//! Balsa answers the scripts in `differ/scripts` as kube-apiserver did. Needs the `balsa` binary, and neither Go nor etcd.

#[tokio::test]
async fn balsa_gives_upstreams_recorded_answers() {
    let balsa = balsa_lab::binary("balsa").unwrap();
    let failures = balsa_suites::differ::replay_recorded(&balsa).await.unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
