//! Sets `BALSA_BUILD`, which `--version` prints after the version, and orders the code of packaged binaries.
//!
//! Only a release build names its commit. Other builds would be compiled again after every commit.

use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(balsa_package)");
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    let build = if is_release { commit() } else { "development build".to_owned() };
    println!("cargo::rustc-env=BALSA_BUILD={build}");
    // Only for `./dev package`: a developer's linker, such as mold, may not read the script.
    if std::env::var_os("CARGO_CFG_BALSA_PACKAGE").is_some() {
        let script = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it") + "/packaging/cold-code.ld";
        println!("cargo::rerun-if-changed={script}");
        println!("cargo::rustc-link-arg-bin=balsa=-T{script}");
    }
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
