//! Reports the version for `/version` and `kubernetes_build_info`.

use serde_json::Value;

/// Name in JSON, name as a label, value. Clients gate on major and minor; the version is the API level that is served.
fn facts() -> [(&'static str, &'static str, String); 9] {
    [
        ("major", "major", "1".to_owned()),
        ("minor", "minor", "37".to_owned()),
        ("gitVersion", "git_version", format!("v1.37.0+balsa-{}", env!("CARGO_PKG_VERSION"))),
        ("gitCommit", "git_commit", String::new()),
        ("gitTreeState", "git_tree_state", "clean".to_owned()),
        ("buildDate", "build_date", "1970-01-01T00:00:00Z".to_owned()),
        ("goVersion", "go_version", String::new()),
        ("compiler", "compiler", "rustc".to_owned()),
        ("platform", "platform", format!("linux/{}", go_arch())),
    ]
}

pub fn document() -> String {
    let members = facts().into_iter().map(|(name, _, value)| (name.to_owned(), Value::from(value)));
    Value::Object(members.collect()).to_string()
}

pub fn labels() -> Vec<(&'static str, String)> {
    facts().into_iter().map(|(_, label, value)| (label, value)).collect()
}

fn go_arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}
