//! Kills a subcommand at each of its steps. `src/host/step.rs` is the other half.

use anyhow::{Result, bail, ensure};
use balsa_lab::process::expect_success;

use super::Machine;

/// A command with more steps is taken to be in a loop.
const MOST_STEPS: usize = 100;

impl Machine {
    /// Repeats `balsa LINE`, each time killed one step later, until it ends by itself. That last run must succeed,
    /// and its standard output is returned. Fails if no run was killed.
    pub fn killed_at_every_step(&self, line: &str) -> Result<String> {
        self.killed_at_every_step_then(line, |_| Ok(()))
    }

    /// Like [`Self::killed_at_every_step`], and calls `after_kill` with the name of each step.
    pub fn killed_at_every_step_then(
        &self,
        line: &str,
        after_kill: impl Fn(&str) -> Result<()>,
    ) -> Result<String> {
        let mut killed: Vec<String> = Vec::new();
        while killed.len() < MOST_STEPS {
            let mut command = self.command(self.program())?;
            command.env("BALSA_KILL_AT_STEP", "1").env("BALSA_SKIP_STEPS", killed.join("\n"));
            let output = command.args(line.split_whitespace()).output()?;
            let errors = String::from_utf8_lossy(&output.stderr);
            let Some((_, step)) = errors.lines().find_map(|line| line.split_once("killed at step: ")) else {
                let what = format!("balsa {line} on {}, after kills at {killed:?}", self.name());
                let printed = expect_success(&what, &output)?;
                ensure!(
                    !killed.is_empty(),
                    "balsa {line} reached no step; the binary of ./dev package has none"
                );
                eprintln!("{what}: succeeded");
                return Ok(printed);
            };
            after_kill(step)?;
            killed.push(step.to_owned());
        }
        bail!("balsa {line} does not end after kills at {killed:?}")
    }
}
