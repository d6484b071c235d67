//! Ends `etcd` and `kube-apiserver` with the test run that started them, and adds the controllers that it asks for.

use std::os::unix::process::parent_id;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use balsa_apiserver::pki::Authority;
use balsa_apiserver::{Config, Standalone};
use balsa_controllers::manager::ManagerConfig;
use tokio_util::sync::CancellationToken;

use super::{assets, controllers, servers};
use crate::host::layout::Layout;
use crate::host::part::Part;
use crate::machine::up::parts::Parts;

const PARENT_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// If this process was started from a directory of `balsa sandbox assets`, it exits when its parent has gone.
///
/// The kernel's parent-death signal would come too early: it follows the parent's thread, and Go and Java end threads.
pub fn exit_with_parent() {
    let (parent, program) = (parent_id(), std::env::args_os().next().unwrap_or_default());
    if Path::new(&program).with_file_name(assets::MARKER).is_file() {
        std::thread::spawn(move || {
            while parent_id() == parent {
                std::thread::sleep(PARENT_CHECK_INTERVAL);
            }
            // A clean stop would log into the parent's closed pipe, and wait for the other server.
            let _ = nix::sys::signal::raise(nix::sys::signal::SIGKILL);
        });
    }
}

/// Runs the API server with the controllers of `BALSA_CONTROLLERS`.
pub async fn run_apiserver(
    mut config: Config,
    standalone: Standalone,
    shutdown: CancellationToken,
) -> Result<()> {
    let Some(controllers) = requested_controllers(&mut config).context(controllers::VARIABLE)? else {
        return Ok(balsa_apiserver::run_apiserver(
            config,
            standalone,
            crate::host::systemd::when_ready(),
            shutdown,
        )
        .await?);
    };
    let mut parts = Parts::new(Instant::now())?;
    parts.start(Part::Apiserver, |ready, stop| {
        balsa_apiserver::run_apiserver(config, standalone, ready, stop)
    });
    let serve = async {
        parts.until_ready(Part::Apiserver).await?;
        controllers::start(controllers, &mut parts).await?;
        crate::host::systemd::ready();
        Err(parts.first_failure().await)
    };
    let outcome = shutdown.run_until_cancelled(serve).await.unwrap_or(Ok(()));
    parts.stop().await;
    outcome
}

/// Makes the API server trust one more client CA, whose key is deleted once it has signed the controllers' certificate.
fn requested_controllers(apiserver: &mut Config) -> Result<Option<ManagerConfig>> {
    let list = std::env::var_os(controllers::VARIABLE).unwrap_or_default();
    let list = controllers::parse(&list.to_string_lossy()).map_err(|mistakes| anyhow!(mistakes))?;
    if list.is_empty() {
        return Ok(None);
    }
    let scratch = tempfile::tempdir().context("create a temporary directory")?;
    let layout = Layout { data_dir: scratch.path().to_owned() };
    let signer =
        Authority::ensure(&scratch.path().join("crt"), &scratch.path().join("key"), "balsa-controllers")?;
    apiserver.authn.client_ca_pem += &format!("\n{}", signer.certificate_pem());
    let serving_pem = crate::cluster::machines::certificates::read(&apiserver.serving.certificate)?;
    servers::write_kubeconfig(&layout, apiserver, &signer, &serving_pem)?;
    let mut config = controllers::config(&[list], &layout, &[])?;
    if let Some(config) = &mut config {
        config.settings.features = apiserver.features;
    }
    Ok(config)
}
