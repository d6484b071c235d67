//! Lets a test kill a subcommand between two of its steps. `./dev package` compiles this out.
//!
//! With `BALSA_KILL_AT_STEP=N`, the process sends itself SIGKILL at its N-th step, counted from 1. Each line of
//! `BALSA_SKIP_STEPS` names one step that does not count. A repeated command leaves out finished work, so a number
//! alone would miss steps.

/// Marks a place after a lasting change, where the command must survive being killed and repeated.
///
/// In a loop that leaves out finished work, `name` must tell the rounds apart.
#[cfg(not(balsa_package))]
pub fn reached(name: &str) {
    use std::sync::{Mutex, PoisonError};

    use nix::sys::signal::{Signal, raise};

    static REACHED: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let Ok(fatal) = std::env::var("BALSA_KILL_AT_STEP") else { return };
    let mut reached = REACHED.lock().unwrap_or_else(PoisonError::into_inner);
    reached.push(name.to_owned());
    let mut counted = reached.clone();
    for skipped in std::env::var("BALSA_SKIP_STEPS").unwrap_or_default().lines() {
        if let Some(place) = counted.iter().position(|step| step == skipped) {
            counted.remove(place);
        }
    }
    if fatal.parse() == Ok(counted.len()) {
        eprintln!("killed at step: {name}");
        raise(Signal::SIGKILL).expect("a process may signal itself");
    }
}

#[cfg(balsa_package)]
pub fn reached(_name: &str) {}
