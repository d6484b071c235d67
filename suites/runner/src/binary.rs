//! Finds the test binaries in cargo's messages, and asks each for the names of its tests.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

#[derive(Debug, Default)]
pub struct Binary {
    /// The package's name for unit tests, and `PACKAGE/TARGET` for the tests outside of `src/`.
    pub label: String,
    pub executable: PathBuf,
    pub package_dir: PathBuf,
    /// In the order in which the binary runs them.
    pub tests: Vec<String>,
}

#[derive(Deserialize)]
struct Artifact {
    package_id: String,
    manifest_path: PathBuf,
    target: Target,
    profile: Profile,
    executable: PathBuf,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

impl Binary {
    /// Runs it as `cargo test` does.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.package_dir).env("CARGO_MANIFEST_DIR", &self.package_dir);
        command
    }

    fn list(&self) -> Result<Vec<String>> {
        let output = self.command().args(["--list", "--format=terse"]).output()?;
        ensure!(output.status.success(), "{}: {}", output.status, String::from_utf8_lossy(&output.stderr));
        let text = String::from_utf8(output.stdout)?;
        Ok(text.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }
}

pub fn list_all(messages: &str) -> Result<Vec<Binary>> {
    let mut binaries = from_messages(messages);
    for binary in &mut binaries {
        binary.tests = binary.list().with_context(|| format!("list the tests of {}", binary.label))?;
    }
    Ok(binaries)
}

fn from_messages(messages: &str) -> Vec<Binary> {
    // Other messages, and artifacts that are not executables, lack some of the fields.
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    let mut binaries: Vec<_> = artifacts.filter(|artifact| artifact.profile.test).map(Binary::from).collect();
    binaries.sort_by(|left, right| left.label.cmp(&right.label));
    binaries
}

impl From<Artifact> for Binary {
    fn from(artifact: Artifact) -> Self {
        let package = package_name(&artifact.package_id);
        let is_integration_test = artifact.target.kind == ["test"];
        Binary {
            label: if is_integration_test {
                format!("{package}/{}", artifact.target.name)
            } else {
                package.to_owned()
            },
            executable: artifact.executable,
            package_dir: artifact.manifest_path.with_file_name(""),
            tests: Vec::new(),
        }
    }
}

/// An id ends in `#NAME@VERSION`, or in `/NAME#VERSION` if the directory has the package's name.
fn package_name(id: &str) -> &str {
    let (url, fragment) = id.rsplit_once('#').unwrap_or((id, ""));
    match fragment.split_once('@') {
        Some((name, _)) => name,
        None => url.rsplit('/').next().unwrap_or(url),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_test_executables_are_taken() {
        let artifact = |id: &str, kind: &str, test: bool, executable: Option<&str>| {
            let target = json!({"name": "e2e", "kind": [kind]});
            json!({"package_id": id, "manifest_path": "/a/Cargo.toml", "target": target,
                   "profile": {"test": test}, "executable": executable})
        };
        let messages = [
            artifact("path+file:///a/store#balsa-store@0.2.0", "lib", true, Some("/unit")),
            artifact("path+file:///a/store#balsa-store@0.2.0", "lib", false, None),
            artifact("path+file:///a/balsa#0.2.0", "test", true, Some("/e2e")),
            artifact("path+file:///a/balsa#0.2.0", "bin", false, Some("/balsa")),
            json!({"reason": "build-finished"}),
        ];
        let binaries = from_messages(&messages.map(|message| format!("{message}\n")).concat());
        let labels: Vec<_> = binaries.iter().map(|binary| binary.label.as_str()).collect();
        assert_eq!(labels, ["balsa-store", "balsa/e2e"]);
    }
}
