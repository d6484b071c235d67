//! Describes this machine and its processes to the executor of chaos faults.

use std::path::PathBuf;
use std::sync::Arc;

use balsa_base::blocking::in_place;
use balsa_experiments::executor::{Component, Machine};
use balsa_experiments::store_check::Credentials;

use crate::cluster::machines::StoreClient;
use crate::cluster::settings::Settings;
use crate::host::part::Part;
use crate::host::process::Process;

pub fn describe(settings: Arc<Settings>) -> Machine {
    let (files, place) = (StoreClient::new(&settings.layout, &settings.state).files, &settings.state.place);
    Machine {
        uid: settings.state.identity.uid.clone(),
        jobs_dir: settings.layout.faults_dir(),
        has_ipv6: place.address.is_ipv6() || place.second_address.is_some(),
        store: Credentials { ca: files.ca, certificate_and_key: files.certificate.zip(files.key) },
        components: Box::new(move || {
            in_place(|| Part::ALL.into_iter().filter_map(|part| component(&settings, part)).collect())
        }),
    }
}

fn component(settings: &Settings, part: Part) -> Option<Component> {
    let (layout, name) = (&settings.layout, part.to_string());
    let runner =
        |part| if settings.runs(part) { Some(Process::own()) } else { holder(layout.part_lock_file(part)) };
    let process = runner(part)?;
    // Beside these, the node agent is a child. Its parent must not be struck in its place while it restarts.
    if part == Part::NodeAgent
        && [Part::Store, Part::Apiserver].into_iter().filter_map(runner).any(|other| other.pid == process.pid)
    {
        return Some(Component { name, pid: holder(layout.nodeagent_pid_file())?.pid, is_supervised: true });
    }
    let is_supervised = process.environment().ok()?.iter().any(|(name, _)| name == "NOTIFY_SOCKET");
    Some(Component { name, pid: process.pid, is_supervised })
}

/// The open file proves that the pid in it was not reused.
fn holder(file: PathBuf) -> Option<Process> {
    Some(Process { pid: std::fs::read_to_string(&file).ok()?.trim().parse().ok()? })
        .filter(|process| process.has_open(&file))
}
