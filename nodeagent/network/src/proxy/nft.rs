//! Runs `nft -f -`. All lines are one transaction: nft applies all or none.

use super::ruleset_watch::Pause;
use super::{Error, tool};

/// Runs one transaction.
pub async fn apply(transaction: &str) -> Result<(), Error> {
    let _pause = Pause::if_large(transaction);
    match tool::output("nft", "-f -", transaction).await {
        Ok(output) if output.status.success() => Ok(()),
        Ok(output) => Err(Error::NftRefused(tool::complaint(&output))),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Err(Error::NftMissing),
        Err(error) => Err(Error::NftRun(error)),
    }
}
