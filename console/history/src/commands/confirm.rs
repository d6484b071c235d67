//! Asks before a write.

use std::io::IsTerminal;

use anyhow::{Result, ensure};

use crate::output::harmless;

#[derive(clap::Args)]
pub struct Confirmation {
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

impl Confirmation {
    pub fn ask(&self, effect: &str) -> Result<()> {
        if self.yes {
            return Ok(());
        }
        let (effect, mut answer) = (harmless(effect), String::new());
        ensure!(std::io::stdin().is_terminal(), "this {effect}: add --yes to go ahead");
        eprint!("This {effect}. Go ahead? [y/N] ");
        std::io::stdin().read_line(&mut answer)?;
        ensure!(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"), "nothing was changed");
        Ok(())
    }
}
