//! `config`: hands out this control plane's copy of the cluster's settings, and takes a new one from a control plane.

use balsa_apiserver::request::User;
use balsa_base::blocking::in_place;
use balsa_schema::error::ApiError;

use super::{Service, refused, unavailable};
use crate::cluster::machines::shared_config::{Action, Request, SharedConfig};

pub(super) async fn answer(
    service: &Service,
    user: &User,
    request: Request,
) -> Result<SharedConfig, ApiError> {
    let role = service.caller(user).await?.identity.role;
    let (layout, cluster) = (&service.settings.layout, &service.settings.state.cluster);
    // A restored copy of a cluster accepts the certificates of the original.
    if request.cluster.id != cluster.id || request.cluster.epoch != cluster.epoch {
        return Err(refused(
            "a restore has put this control plane and the caller into different clusters: see balsa status",
        ));
    }
    if let Action::Check(proposal) | Action::Install(proposal) = &request.action {
        if !role.is_control_plane() {
            return Err(refused("only a control plane changes the cluster's settings"));
        }
        // The file of the keys is written only at the start.
        let settings = service.settings.with_shared(SharedConfig {
            keyring: service.settings.args.shared.keyring.clone(),
            ..proposal.clone()
        });
        let checked = settings.and_then(|settings| in_place(|| (service.check_settings)(&settings)));
        checked.map_err(|error| refused(format!("{error:#}")))?;
    }
    if let Action::Install(proposal) = &request.action {
        proposal.install(layout).map_err(unavailable)?;
    }
    Ok(SharedConfig::load(layout).map_err(unavailable)?.for_role(role))
}
