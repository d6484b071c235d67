//! Overwrites the token's secret in the arguments of this process, which every user can read with `ps`.
//!
//! The token keeps its id and its form. An enrolled machine compares only the id, so it can restart with these arguments.

#![expect(clippy::disallowed_methods, reason = "runs before the components start")]

use std::fs::{self, File};
use std::os::unix::fs::FileExt;

use anyhow::{Context, Result};

use crate::cluster::token::text::Token;

/// `arg_start` is field 48 in proc_pid_stat(5), and field 3 is the first after the process's name.
const ARG_START: usize = 48 - 3;

pub fn secret_of(token: &Token) -> Result<()> {
    let (arguments, secret) = (fs::read("/proc/self/cmdline")?, token.secret.as_bytes());
    let stat = fs::read_to_string("/proc/self/stat")?;
    let field = stat.rsplit_once(") ").and_then(|(_, fields)| fields.split(' ').nth(ARG_START));
    let start: u64 = field.context("/proc/self/stat is too short")?.parse()?;
    for (address, _) in (start..).zip(arguments.windows(secret.len())).filter(|(_, text)| *text == secret) {
        File::options()
            .write(true)
            .open("/proc/self/mem")?
            .write_all_at(&vec![b'x'; secret.len()], address)?;
    }
    Ok(())
}
