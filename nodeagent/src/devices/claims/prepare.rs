//! Prepares and unprepares the claims of one pod.

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::Pod;

use super::usage::{self, ClaimUse};
use crate::devices::Devices;
use crate::devices::records::{Locked, Record};
use crate::pod::facts;

impl Devices {
    /// Asks the drivers before every sandbox, because their CDI files do not outlast a reboot. The call is idempotent.
    pub(crate) async fn prepare_claims(&self, pod: &Pod) -> Result<(), String> {
        let mut uses = Vec::new();
        for wanted in usage::wanted(pod)? {
            let claim = self.link.resource_claim(&ObjectKey::new(facts::namespace(pod), wanted.name)).await;
            uses.extend(wanted.uses(
                pod,
                claim.map_err(|error| format!("fetch ResourceClaim {}: {error}", wanted.name))?,
            )?);
        }
        for used in uses {
            self.prepare(&self.records.lock(facts::uid(pod)).await, used).await?;
        }
        Ok(())
    }

    /// Tries all claims, and returns the first error.
    pub(in crate::devices) async fn unprepare_claims(&self, record: &Locked<'_>) -> Result<(), String> {
        let mut outcome = Ok(());
        for used in &self.records.get(record.uid).claims {
            outcome = outcome.and(self.unprepare(record, used).await);
        }
        outcome
    }

    async fn prepare(&self, record: &Locked<'_>, mut used: ClaimUse) -> Result<(), String> {
        let held = self.claim_locks.hold(&used.claim.uid).await;
        // Without a driver nothing is recorded, so that the pod can be deleted.
        let driver = self.drivers.get(&used.driver)?;
        if self.has_other_pod(record.uid, |other| other.collides(&used)) {
            return Err(format!(
                "ResourceClaim {} waits until an ended pod's devices are unprepared",
                used.claim.name
            ));
        }
        record.save(|record| put(record, used.clone())).await?;
        used.prepared = held.to_the_end(driver.prepare(used.claim.clone())).await?;
        record.save(|record| put(record, used)).await
    }

    async fn unprepare(&self, record: &Locked<'_>, used: &ClaimUse) -> Result<(), String> {
        let held = self.claim_locks.hold(&used.claim.uid).await;
        if !self.has_other_pod(record.uid, |other| other.is_same(used)) {
            held.to_the_end(self.drivers.get(&used.driver)?.unprepare(used.claim.clone())).await?;
        }
        record.edit(|record| record.claims.retain(|other| !other.is_same(used)));
        Ok(())
    }

    fn has_other_pod(&self, own_uid: &str, with: impl Fn(&ClaimUse) -> bool) -> bool {
        self.records.all().iter().any(|(uid, record)| uid != own_uid && record.claims.iter().any(&with))
    }
}

fn put(record: &mut Record, used: ClaimUse) {
    record.claims.retain(|other| !other.is_same(&used));
    record.claims.push(used);
}
