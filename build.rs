//! Sets `BALSA_BUILD`, which `--version` prints after the version.
//!
//! Only a release build names its commit. Other builds would be compiled again after every commit.

use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(balsa_package)");
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let build = if is_release { commit() } else { "development build".to_owned() };
    println!("cargo::rustc-env=BALSA_BUILD={build}");
}

fn commit() -> String {
    // `./dev package` sets it, so that cargo notices a new commit.
    println!("cargo::rerun-if-env-changed=BALSA_COMMIT");
    let commit = std::env::var("BALSA_COMMIT").ok().or_else(|| {
        println!("cargo::rerun-if-changed=.git/logs/HEAD");
        let output = Command::new("git")
            .args(["--git-dir=.git", "describe", "--always", "--dirty", "--exclude=*"])
            .output()
            .ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    });
    format!("commit {}", commit.as_deref().unwrap_or("unknown"))
}
