//! `balsa join` enrols this machine in a cluster, and then runs it as `balsa up` does.

mod conceal;
mod discovery;
mod enrol;
mod session;

use anyhow::{Result, ensure};
use tokio_util::sync::CancellationToken;

use crate::cluster::machines::State;
use crate::cluster::machines::cluster::parse_endpoint;
use crate::cluster::machines::role::RoleFlags;
use crate::cluster::settings;
use crate::cluster::token::text::Token;
use crate::host::layout::Layout;
use crate::host::presence::if_found;
use crate::machine::up::{self, preflight};

#[derive(clap::Args)]
#[group(id = "JoinArgs")]
pub struct Args {
    /// Address of a control plane, or of a load balancer in front of the control planes.
    #[arg(value_name = "HOST[:PORT]", value_parser = parse_endpoint)]
    server: String,

    /// Join token from `balsa token create`. It determines the machine's role; a role flag can only select a less privileged one.
    #[arg(long, env = "BALSA_TOKEN", hide_env_values = true)]
    token: String,

    #[command(flatten)]
    role: RoleFlags,

    #[command(flatten)]
    pub up: settings::Args,
}

pub async fn run(args: Args, shutdown: CancellationToken) -> Result<()> {
    let token: Token = args.token.parse()?;
    preflight::check_root()?;
    if let Err(error) = conceal::secret_of(&token) {
        tracing::warn!("ps shows the token ({error:#}): pass it in BALSA_TOKEN instead");
    }
    let layout = Layout::under(&args.up.data_dir)?;
    match State::find(&layout)? {
        // The line that enrolled the machine starts it, also after the token has expired.
        Some(state) if state.token_id.as_ref() == Some(&token.id) => {
            check_role(&args, &state)?;
            // A join that was killed at its very end has left this file.
            if_found(tokio::fs::remove_file(layout.joining_file()).await)?;
        }
        former => {
            let enrolled = shutdown.run_until_cancelled(enrol::run(&args, &layout, token, former)).await;
            let Some(enrolled) = enrolled else { return Ok(()) };
            enrolled?;
        }
    }
    up::run(args.up, shutdown).await
}

fn check_role(args: &Args, state: &State) -> Result<()> {
    let (name, role) = (&state.identity.name, state.identity.role);
    let wanted = args.role.role(args.up.external_store).unwrap_or(role);
    ensure!(
        wanted == role || (wanted.is_control_plane() && role.is_control_plane()),
        "this machine has joined with the role {role}: to change it, run balsa node remove {name} on a control plane and join with a new token"
    );
    Ok(())
}
