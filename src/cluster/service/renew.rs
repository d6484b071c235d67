//! `renew`: signs all certificates of a machine again, for its present address.

use std::collections::BTreeMap;

use balsa_apiserver::request::User;
use balsa_schema::error::ApiError;

use super::{Service, claim, conflict, refused, unavailable};
use crate::cluster::machines::certificates::{self, Files};
use crate::cluster::machines::protocol::RenewRequest;
use crate::cluster::machines::{Record, leaves};

pub(super) async fn answer(service: &Service, user: &User, request: RenewRequest) -> Result<Files, ApiError> {
    let old = service.caller(user).await?;
    if old.identity.role.is_control_plane() {
        return Err(refused("a control plane signs its own certificates"));
    }
    let record = Record { place: request.place, ..old.clone() };
    check_claim(service, &record).await?;
    let files = issue(service, &record, &request.requests)?;
    if record != old {
        service.records.put(&record).await.map_err(unavailable)?.ok_or_else(conflict)?;
    }
    Ok(files)
}

pub(super) async fn check_claim(service: &Service, record: &Record) -> Result<(), ApiError> {
    let own = &service.settings.state;
    let mut others = service.records.list().await.map_err(unavailable)?;
    // An edit of the records must not free this apiserver's own names.
    others.push(Record::new(own.identity.clone(), own.place.clone()));
    claim::check(record, &others, &own.cluster).map_err(refused)
}

/// Returns the machine's certificates and the shared files of its role. It reads the CAs anew, since they can be replaced.
pub(super) fn issue(
    service: &Service,
    record: &Record,
    requests: &BTreeMap<String, String>,
) -> Result<Files, ApiError> {
    let (layout, cluster) = (&service.settings.layout, &service.settings.state.cluster);
    let mut files = Files::new();
    // A machine of another version or with other flags may need fewer leaves.
    for leaf in leaves::of(&record.identity, &record.place, cluster) {
        let Some(request) = requests.get(leaf.stem) else { continue };
        let signed = leaf.authority(layout, cluster).map_err(unavailable)?.sign(request, &leaf.usage);
        let pem = signed.map_err(|error| refused(format!("the request for {}: {error}", leaf.stem)))?;
        files.insert(format!("{}.crt", leaf.stem), pem);
    }
    let verifiers = record.identity.role.is_control_plane().then(|| certificates::TOKEN_VERIFIERS.to_owned());
    for name in certificates::shared_files(record.identity.role).into_iter().chain(verifiers) {
        let pem = certificates::read(&layout.pki_file(&name)).map_err(unavailable)?;
        files.insert(name, pem);
    }
    Ok(files)
}
