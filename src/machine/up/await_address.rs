//! Holds a start back while the machine has no address, as after a boot that was quicker than DHCP.

use anyhow::Result;

use crate::cluster::settings::address::Lost;
use crate::cluster::settings::{Args, Settings};
use crate::host::layout::Layout;
use crate::host::lock::DataDirLock;
use crate::host::retry::until_done;

/// The caller ends the wait by dropping the future.
pub async fn resolve(args: Args) -> Result<Settings> {
    let attempt = || async {
        match Settings::resolve(args.clone()) {
            Err(error) if error.is::<Lost>() && !args.no_start => Err(error),
            outcome => Ok(outcome),
        }
    };
    let lost = match attempt().await {
        Ok(outcome) => return outcome,
        Err(lost) => lost,
    };
    // `balsa down` must find a waiting process too.
    let layout = Layout::under(&args.data_dir)?;
    let _lock = DataDirLock::acquire(&layout, &args.only)?;
    super::note_pid(&layout, &args)?;
    println!("waiting for an address: {lost}");
    until_done("an address", attempt).await
}
