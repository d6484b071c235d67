//! Serves `/statusz` and `/flagz`. They describe how the process was started, so its command line parser fills them.

use std::collections::BTreeMap;

use clap::{ArgMatches, Command};
use http::HeaderMap;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::{Value, json};

const RELEASE: &str = "1.37";
const NOTICE: &str = "Warning: This endpoint is not meant to be machine parseable, has no formatting compatibility guarantees and is for debugging purposes only.";
const OBJECT_VERSIONS: [&str; 2] = ["v1beta1", "v1alpha1"];

static STARTS: Mutex<BTreeMap<String, Start>> = Mutex::new(BTreeMap::new());

#[derive(Clone)]
struct Start {
    time: Timestamp,
    flags: BTreeMap<String, String>,
}

/// Remembers the flags of a component, which is named by its subcommand. Later calls only try out other settings, and do not count.
pub fn record(component: &str, command: &Command, matches: &ArgMatches) {
    let flags = command.get_arguments().filter_map(|arg| {
        let values = matches.try_get_raw(arg.get_id().as_str()).ok()??;
        Some((
            arg.get_long()?.to_owned(),
            values.map(|value| value.to_string_lossy()).collect::<Vec<_>>().join(","),
        ))
    });
    STARTS
        .lock()
        .entry(component.to_owned())
        .or_insert_with(|| Start { time: Timestamp::now(), flags: flags.collect() });
}

/// Returns the content type and the page, unless `--feature-gates` turns it off. `paths` are the component's other pages for operators.
pub fn page(
    component: &str,
    path: &str,
    paths: &[&str],
    headers: &HeaderMap,
) -> Option<(&'static str, String)> {
    let (page, kind) =
        [("statusz", "Statusz"), ("flagz", "Flagz")].into_iter().find(|it| path.trim_matches('/') == it.0)?;
    let Start { time, flags } = STARTS.lock().get(component)?.clone();
    if flags.get("feature-gates").is_some_and(|gates| turns_off(gates, &format!("Component{kind}"))) {
        return None;
    }
    let name = upstream_name(component);
    let (mut object, lines) = if page == "flagz" {
        (json!({ "flags": flags }), flags.iter().map(|(flag, value)| format!("{flag}={value}\n")).collect())
    } else {
        status(time, &[&["/flagz"], paths].concat())
    };
    let Some(version) = asked_version(headers, kind) else {
        return Some(("text/plain; charset=utf-8", format!("\n{name} {page}\n{NOTICE}\n\n{lines}")));
    };
    object["kind"] = json!(kind);
    object["apiVersion"] = json!(format!("config.k8s.io/{version}"));
    object["metadata"] = json!({ "name": name });
    Some(("application/json", object.to_string()))
}

/// `gates` is the flag as it was written, which its parser has accepted.
fn turns_off(gates: &str, gate: &str) -> bool {
    let mut pairs =
        gates.rsplit(',').filter_map(|pair| pair.trim().trim_start_matches("kube:").split_once('='));
    pairs
        .find(|(name, _)| name.trim() == gate)
        .is_some_and(|(_, value)| value.trim().starts_with(['f', 'F', '0']))
}

fn status(time: Timestamp, paths: &[&str]) -> (Value, String) {
    let (seconds, version) = (Timestamp::now().duration_since(time).as_secs(), format!("{RELEASE}.0"));
    let object = json!({
        "startTime": format!("{time:.0}"), "uptimeSeconds": seconds, "goVersion": "",
        "binaryVersion": version, "emulationVersion": RELEASE, "paths": paths,
    });
    let (up, paths) = (
        format!("{} hr {:02} min {:02} sec", seconds / 3600, seconds / 60 % 60, seconds % 60),
        paths.join(" "),
    );
    (
        object,
        format!(
            "Started: {time:.0}\nUp: {up}\nBinary version: {version}\nEmulation version: {RELEASE}\nPaths: {paths}\n"
        ),
    )
}

fn upstream_name(component: &str) -> &str {
    match component {
        "scheduler" => "kube-scheduler",
        "controllers" => "kube-controller-manager",
        "cloud-controllers" => "cloud-controller-manager",
        "nodeagent" => "kubelet",
        other => other,
    }
}

fn asked_version(headers: &HeaderMap, kind: &str) -> Option<&'static str> {
    headers.get(http::header::ACCEPT)?.to_str().ok()?.split(',').find_map(|media| {
        let has = |wanted: &str| media.split(';').any(|part| part.trim() == wanted);
        OBJECT_VERSIONS.into_iter().find(|version| {
            has("g=config.k8s.io") && has(&format!("as={kind}")) && has(&format!("v={version}"))
        })
    })
}
