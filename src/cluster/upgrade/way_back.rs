//! Finds the settings that the previous program would drop without a word, by asking that program.
//!
//! Every release checks the flags and subcommands before a final `--help`, and then does nothing. So each setting in use
//! becomes such a command line, and a new setting of `balsa config` needs no code here.
//! Not covered: behaviour that has no setting, and files other than those in [`files`].

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};

use super::steps::{TRIAL, TRIAL_TIMEOUT};
use crate::cluster::machines::shared_config::SharedConfig;
use crate::cluster::machines::{ClusterSettings, State};
use crate::cluster::settings::shared;
use crate::cluster::status::survey::within;
use crate::host::layout::Layout;
use crate::host::presence::exists;

/// The exit status for an unknown flag, value or subcommand.
const USAGE_ERROR: i32 = 2;
const REGISTRIES_FILE: &str = "/etc/balsa/registries.yaml";

/// Something that the machine uses.
struct Feature {
    name: String,
    /// A program has the feature if it accepts all of these command lines.
    probes: Vec<Vec<String>>,
    /// How the operator gives it up. `None` if its loss is only worth a warning.
    remedy: Option<String>,
}

/// Fails if `program` lacks something that the operator has chosen. Returns warnings about the rest.
pub async fn check(layout: &Layout, program: &Path) -> Result<Vec<String>> {
    let Some(state) = State::find(layout)? else { return Ok(Vec::new()) };
    let mut lacking = Vec::new();
    for feature in features(&state, &SharedConfig::load(layout)?)?.into_iter().chain(files(layout)?) {
        if !has(program, &feature).await.context("ask the previous program for its settings")? {
            lacking.push(feature);
        }
    }
    verdict(&lacking)
}

fn features(state: &State, config: &SharedConfig) -> Result<Vec<Feature>> {
    let mut features = Vec::new();
    let unset = |name: &str| format!("run balsa config unset {name}, with --local if the API is down");
    let defaults = shared::values(&ClusterSettings::default());
    let cluster = config.applied_to(&state.cluster)?;
    let mut values = shared::values(&cluster);
    // The flag takes the address without its port.
    values
        .extend(cluster.control_plane_vip.map(|vip| ("control-plane-vip".to_owned(), vip.ip().to_string())));
    for (name, value) in values {
        let is_chosen = value != defaults[&name];
        if is_chosen || is_on(&value) {
            let remedy = (is_chosen && is_on(&value)).then(|| unset(&name));
            features.push(Feature { probes: vec![flag("up", &name, &value)], name, remedy });
        }
    }
    for (name, value) in shared::backup_values(&state.backup).into_iter().filter(|(_, value)| is_on(value)) {
        let off = if value == "true" { "false" } else { "" };
        let remedy = format!("to do without it, stop balsa and run balsa up --no-start --{name}={off}");
        features.push(Feature { probes: vec![flag("up", &name, &value)], name, remedy: Some(remedy) });
    }
    for (name, value) in &config.flags {
        let (subcommand, long) = name.split_once('.').unwrap_or(("up", name));
        features.push(Feature {
            name: format!("the cluster's {name}"),
            probes: vec![words(&["config", "get", name]), flag(subcommand, long, value)],
            remedy: Some(format!("{}; to keep it, give it to each control plane as a flag", unset(name))),
        });
    }
    if config.keyring.is_in_use() {
        features.push(Feature {
            name: "the keys of the Secrets".to_owned(),
            probes: vec![words(&["secrets-encrypt"])],
            remedy: Some("run balsa secrets-encrypt disable".to_owned()),
        });
    }
    Ok(features)
}

/// No flag names these files, so each is recognised by a subcommand that came with it.
fn files(layout: &Layout) -> Result<Vec<Feature>> {
    let mut features = Vec::new();
    for (path, subcommand, remedy) in [
        (
            PathBuf::from(REGISTRIES_FILE),
            "image",
            "to pull without its mirrors and credentials, move it away",
        ),
        (layout.saved_flags_file(), "config", "put its keys into the configuration file, and remove it"),
    ] {
        if exists(&path)? {
            let name = path.display().to_string();
            features.push(Feature {
                name,
                probes: vec![words(&[subcommand])],
                remedy: Some(remedy.to_owned()),
            });
        }
    }
    Ok(features)
}

async fn has(program: &Path, feature: &Feature) -> Result<bool> {
    for probe in &feature.probes {
        let mut command = tokio::process::Command::new(program);
        command.args(probe).arg("--help").env_remove(TRIAL).kill_on_drop(true);
        let output = within(TRIAL_TIMEOUT, command.output()).await?;
        if output.status.code() == Some(USAGE_ERROR) {
            return Ok(false);
        }
        ensure!(
            output.status.success(),
            "{}: {:.300}",
            output.status,
            String::from_utf8_lossy(&output.stderr)
        );
    }
    Ok(true)
}

fn verdict(lacking: &[Feature]) -> Result<Vec<String>> {
    let refusal = |feature: &Feature| Some(format!("{}: {}", feature.name, feature.remedy.as_ref()?));
    let refusals: Vec<_> = lacking.iter().filter_map(refusal).collect();
    if !refusals.is_empty() {
        bail!("the previous release would ignore what this machine uses\n  {}", refusals.join("\n  "));
    }
    Ok(lacking.iter().map(|feature| format!("the previous release does not have {}", feature.name)).collect())
}

fn is_on(value: &str) -> bool {
    !matches!(value, "" | "false")
}

fn flag(subcommand: &str, name: &str, value: &str) -> Vec<String> {
    words(&[subcommand, &format!("--{name}={value}")])
}

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use clap::error::ErrorKind;

    use super::*;
    use crate::cluster::machines::keyring::Key;

    fn much_in_use() -> Vec<Feature> {
        let (mut state, mut config) = (State::first("m1"), SharedConfig::default());
        state.cluster.control_plane_vip = "10.0.0.9:6443".parse().ok();
        state.cluster.control_plane_endpoint = Some("api.example:6443".to_owned());
        state.cluster.load_balancer_ranges = vec!["10.0.0.20-10.0.0.30".to_owned()];
        state.cluster.tls_sans = words(&["a.example", "b.example"]);
        state.cluster.ingress = false;
        state.backup.recipients.backup_recipient = Some(words(&["age1a"]));
        state.backup.content.backup_history = Some(true);
        config.flags.insert("apiserver.anonymous-auth".to_owned(), "false".to_owned());
        config.flags.insert("backup-every".to_owned(), "6h0m0s".to_owned());
        config.keyring.keys.push(Key::generate());
        features(&state, &config).unwrap()
    }

    #[test]
    fn what_the_previous_release_lacks_is_refused_or_named() {
        for (unknown, expected) in [
            ("--enable-chaos", "Ok([])"),
            ("--control-plane-vip", "run balsa config unset control-plane-vip"),
            ("--metrics-api", "Ok([\"the previous release does not have metrics-api\"])"),
            ("--ingress=", "Ok([\"the previous release does not have ingress\"])"),
            ("--backup-recipient", "balsa up --no-start --backup-recipient="),
            ("--backup-history", "--backup-history=false"),
            ("config get backup-every", "the cluster's backup-every: run balsa config unset"),
            ("apiserver --anonymous-auth", "unset apiserver.anonymous-auth"),
            ("secrets-encrypt", "secrets-encrypt disable"),
        ] {
            let mut lacking = much_in_use();
            lacking.retain(|feature| feature.probes.iter().any(|probe| probe.join(" ").contains(unknown)));
            let said = format!("{:?}", verdict(&lacking));
            assert!(said.contains(expected), "{unknown}: {said}");
        }
    }

    #[test]
    fn this_release_accepts_every_probe() {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::under(folder.path()).unwrap();
        std::fs::write(layout.saved_flags_file(), "{}").unwrap();
        for probe in much_in_use().into_iter().chain(files(&layout).unwrap()).flat_map(|it| it.probes) {
            let line = [words(&["balsa"]), probe, words(&["--help"])].concat();
            let outcome = crate::command().try_get_matches_from(&line).unwrap_err();
            assert_eq!(outcome.kind(), ErrorKind::DisplayHelp, "{line:?}: {outcome}");
        }
    }
}
