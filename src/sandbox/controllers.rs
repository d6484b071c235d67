//! The controllers that a test asks for. They run in the API server's process, as its administrator.

use anyhow::{Context, Result};
use balsa_apiserver::pki;
use balsa_controllers::manager::{ManagerConfig, run_controllers};
use balsa_controllers::{ControllersArgs, registry};

use super::servers::flag_name;
use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::machine::up::flags;
use crate::machine::up::parts::Parts;

pub const VARIABLE: &str = "BALSA_CONTROLLERS";

/// Returns the list with kube-controller-manager's names. Their ending `-controller` may be left out.
pub fn parse(list: &str) -> Result<String, String> {
    let complete = |word: &str| {
        let long = format!("{word}-controller");
        if registry::find(long.trim_start_matches('-')).is_some() { long } else { word.to_owned() }
    };
    let names = list.split([',', ' ']).filter(|word| !word.is_empty()).map(complete);
    registry::check(&Vec::from_iter(names).join(","))
}

/// `None` if the lists are empty. The result no longer needs the kubeconfig of `layout`.
pub fn config(
    lists: &[String],
    layout: &Layout,
    apiserver_flags: &[String],
) -> Result<Option<ManagerConfig>> {
    if lists.iter().all(String::is_empty) {
        return Ok(None);
    }
    let mut words = client_flags(layout, apiserver_flags);
    words.push(format!("--controllers={}", lists.join(",")));
    // envtest keeps its CA's key to itself.
    if crate::host::presence::exists(&layout.pki_dir())? {
        words.extend(
            pki::Part::Controllers.flags(&layout.pki_dir()).map(|(name, file)| format!("--{name}={file}")),
        );
    }
    let args = flags::parse::<ControllersArgs>(Part::Controllers, words)?;
    let mut config = args.load().context("settings of the controllers")?;
    config.client = config.client.pinned_to(&config.client.server);
    Ok(Some(config))
}

pub async fn start(config: ManagerConfig, parts: &mut Parts) -> Result<()> {
    parts.start(Part::Controllers, |ready, stop| run_controllers(config, ready, stop));
    parts.until_ready(Part::Controllers).await
}

/// The flags that the controllers and the scheduler share.
pub fn client_flags(layout: &Layout, apiserver_flags: &[String]) -> Vec<String> {
    let own = [
        format!("kubeconfig={}", layout.kubeconfig().display()),
        "leader-elect=false".to_owned(),
        "secure-port=0".to_owned(),
    ];
    own.iter()
        .chain(apiserver_flags.iter().filter(|flag| flag_name(flag) == "feature-gates"))
        .map(|flag| format!("--{flag}"))
        .collect()
}
