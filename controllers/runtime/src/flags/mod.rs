//! Parses the flag values that the controllers and the scheduler share.

pub mod autoscaler;

use std::path::PathBuf;
use std::time::Duration;

use balsa_base::flags::duration;
use balsa_client::ClientConfig;

use crate::error::Error;
use crate::limits::{PERIOD_MAX, PERIOD_MIN};

/// Where kube-controller-manager and kube-scheduler answer health checks.
pub const CONTROLLERS_PORT: u16 = 10257;
pub const SCHEDULER_PORT: u16 = 10259;

/// Clap's id of the `--config` flag of `balsa controllers`.
pub const CONFIG_FILE_ID: &str = "controllers-config";

pub fn client_config(kubeconfig: Option<&PathBuf>, user_agent: &str) -> Result<ClientConfig, Error> {
    let path = kubeconfig.ok_or(Error::NoKubeconfig)?;
    ClientConfig::from_kubeconfig(path, user_agent)
        .map_err(|source| Error::Kubeconfig { path: path.clone(), source })
}

/// A rate or a share.
pub fn number<F: std::str::FromStr + Into<f64> + Copy>(text: &str) -> Result<F, String> {
    let number: Result<F, _> = text.parse();
    number
        .ok()
        .filter(|number| (0.0..f64::INFINITY).contains(&(*number).into()))
        .ok_or_else(|| "not a number of at least 0, such as 0.1".to_owned())
}

/// A duration that paces a loop, or is added to the present time.
pub fn period(text: &str) -> Result<Duration, String> {
    let period = duration::parse(text)?;
    if (PERIOD_MIN..=PERIOD_MAX).contains(&period) {
        return Ok(period);
    }
    Err(format!("it must be from {} to {}", duration::print(PERIOD_MIN), duration::print(PERIOD_MAX)))
}

pub fn config_file(line: &clap::ArgMatches) -> Option<&String> {
    line.try_get_one::<String>(CONFIG_FILE_ID).ok().flatten().filter(|path| !path.is_empty())
}
