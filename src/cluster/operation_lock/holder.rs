//! The value of the cluster's lock: `COMMAND (process PID on HOST) [SCOPE]`. Release 0.1 writes no scope.
//!
//! The scope names one boot and one PID namespace. Only inside it does a missing process prove that the holder is dead.

use anyhow::Result;
use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::{Pid, gethostname};

pub struct Holder {
    before_pid: String,
    after_pid: String,
}

impl Holder {
    pub async fn this_process(command: &str) -> Result<Self> {
        let boot = tokio::fs::read_to_string("/proc/sys/kernel/random/boot_id").await;
        let scope = match (boot, tokio::fs::read_link("/proc/self/ns/pid").await) {
            (Ok(boot), Ok(namespace)) => format!("{} {}", boot.trim(), namespace.display()),
            // No other process has this scope, so the lock can only expire.
            _ => rand::random::<u128>().to_string(),
        };
        Ok(Self {
            before_pid: format!("{command} (process "),
            after_pid: format!(" on {}) [{scope}]", gethostname()?.display()),
        })
    }

    pub fn text(&self) -> String {
        format!("{}{}{}", self.before_pid, Pid::this(), self.after_pid)
    }

    /// Whether `other` is the same command, in a process that has ended. A reused PID counts as alive.
    pub fn succeeds(&self, other: &str) -> bool {
        let pid = other.strip_prefix(&self.before_pid).and_then(|rest| rest.strip_suffix(&self.after_pid));
        pid.and_then(|pid| pid.parse::<i32>().ok())
            .is_some_and(|pid| pid > 0 && kill(Pid::from_raw(pid), None) == Err(Errno::ESRCH))
    }
}

pub fn without_scope(text: &str) -> &str {
    text.split_once(" [").map_or(text, |(holder, _)| holder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_dead_run_of_the_same_command_in_the_same_scope_is_succeeded() {
        let holder = Holder::this_process("balsa config").await.unwrap();
        let dead = holder.text().replacen(&Pid::this().to_string(), &i32::MAX.to_string(), 1);
        assert!(holder.succeeds(&dead));
        for other in [
            holder.text(),
            dead.replace("config", "upgrade"),
            dead.replace(" on ", " on other-"),
            dead.replace(" [", " [0"),
            without_scope(&dead).to_owned(),
        ] {
            assert!(!holder.succeeds(&other), "{other}");
        }
    }
}
