//! The end of a run: everything is healed, and the cluster must show that it is well and what it holds.

use std::time::Duration;

use balsa_chaos_engine::history::{Incident, Record, Recorder};
use balsa_workloads::finals::read_all;

use crate::StoreCluster;
use crate::faults::Arena;

/// After healing, every member must serve within this time. Generous: an election, a snapshot, and a machine of two cores.
const RECOVERY_MAX: Duration = Duration::from_secs(30);

/// Waits until all serve and records what each holds at one revision; what fails becomes an incident.
pub fn finish(cluster: &mut StoreCluster, recorder: &Recorder) {
    deaths(recorder, cluster);
    if let Err(error) = cluster.wait_serving(RECOVERY_MAX) {
        return note(recorder, "", format!("after healing: {error:#}"));
    }
    let mut revision = 0;
    for endpoint in cluster.endpoints() {
        let name = endpoint.name.clone();
        match cluster.gateway().run(read_all(endpoint, recorder.space().clone(), revision)) {
            Ok(state) => {
                revision = state.revision;
                recorder.record_blocking(Record::Final(state));
            }
            Err(error) => note(recorder, &name, format!("its keys cannot be read after healing: {error:#}")),
        }
    }
}

/// Parts that have ended by themselves, when no fault is a reason for it.
pub fn deaths(recorder: &Recorder, arena: &mut dyn Arena) {
    for (part, text) in arena.deaths() {
        incident(recorder, arena, part, text);
    }
}

pub fn incident(recorder: &Recorder, arena: &dyn Arena, part: usize, text: String) {
    let machine = arena.parts()[part].machine;
    note(recorder, &arena.machine_names()[machine], text);
}

/// An incident on a machine, or on none.
pub fn note(recorder: &Recorder, machine: &str, text: String) {
    let incident = Incident { member: machine.to_owned(), at_us: recorder.now_us(), text };
    recorder.record_blocking(Record::Incident(incident));
}
