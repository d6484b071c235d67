//! Signs approved requests. The authority's files are read for each request, so a rotation needs no restart.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey};
use balsa_controller_runtime::object::name_of;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::settings::Files;
use jiff::Timestamp;
use k8s_openapi::ByteString;

use super::authority::Authority;
use super::request::Request;
use super::{Csr, condition, is_open, with_condition};

/// The least `expirationSeconds` that the API allows.
const SHORTEST_SECONDS: i32 = 600;

struct Sign {
    csr: Csr,
    request: Request,
    files: Files,
    lifetime: Duration,
}

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let signing = &world.settings.signing;
    let Some(csr) = world.signing_requests.find(key) else { return Vec::new() };
    let Some(files) = signing.authorities.get(csr.spec.signer_name.as_str()) else { return Vec::new() };
    if !is_open(&csr) || condition(&csr, "Approved").is_none() {
        return Vec::new();
    }
    let wanted =
        csr.spec.expiration_seconds.map(|seconds| seconds.max(SHORTEST_SECONDS).unsigned_abs().into());
    let lifetime = wanted.map_or(Duration::MAX, Duration::from_secs).min(signing.longest);
    vec![match Request::checked(&csr) {
        Ok(request) => Action::ask(Sign { csr: (*csr).clone(), request, files: files.clone(), lifetime }),
        Err(why) => {
            Action::update_status(with_condition(&csr, "Failed", "SignerValidationFailure", why, now))
        }
    }]
}

#[async_trait]
impl Question for Sign {
    async fn ask(self: Box<Self>, _: &dyn Outside, _: &World, now: Timestamp) -> Answer {
        let Self { mut csr, request, files, lifetime } = *self;
        let pem = Authority::load(&files).and_then(|authority| authority.issue(&request, lifetime, now));
        csr.status.get_or_insert_default().certificate = Some(ByteString(pem.map_err(Error::Config)?.into()));
        Ok(vec![Action::update_status(csr)])
    }
}

impl fmt::Display for Sign {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "sign {} for {:?}", name_of(&self.csr.metadata), self.lifetime)
    }
}
