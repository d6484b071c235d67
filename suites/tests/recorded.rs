//! Balsa answers the scripts in `differ/scripts` as kube-apiserver did. Needs the `balsa` binary, and neither Go nor etcd.

use std::path::PathBuf;

#[tokio::test]
async fn balsa_gives_upstreams_recorded_answers() {
    // The test is target/debug/deps/NAME, and the binary is target/debug/balsa.
    let beside = std::env::current_exe().unwrap().ancestors().nth(2).unwrap().to_owned();
    let balsa = std::env::var_os("BALSA_BIN_DIR").map_or(beside, PathBuf::from).join("balsa");
    assert!(
        balsa.exists(),
        "{} is not built: run cargo build --bin balsa, or set BALSA_BIN_DIR",
        balsa.display()
    );
    let failures = balsa_suites::differ::replay_recorded(&balsa).await.unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
