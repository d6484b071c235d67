//! Gives each container of a pod its seat: all of them get one, or none.

use k8s_openapi::api::core::v1::{Container, Pod};
use tokio::time::{Instant, timeout_at};

use super::plugin::{Resources, choice};
use super::records::Record;
use super::{Devices, claims};
use crate::limits;
use crate::placement::{Need, NodeMask, Seat, Taken};
use crate::pod::facts;
use crate::pod::refusal::Refusal;

impl Devices {
    /// Before a refusal it waits for the pods that do not stay, because the scheduler has given their devices away already.
    pub(crate) async fn admit(&self, pod: &Pod, is_staying: impl Fn(&str) -> bool) -> Result<(), Refusal> {
        let deadline = Instant::now() + limits::ADMISSION_HANDOVER;
        loop {
            let seated = self.records.all().into_iter().filter(|(_, record)| !record.seats.is_empty());
            let mut leaving: Vec<String> = seated.map(|(uid, _)| uid).collect();
            let Err(refusal) = self.assign(pod).await else { return Ok(()) };
            leaving.retain(|uid| !is_staying(uid));
            if leaving.is_empty()
                || timeout_at(deadline, self.records.until_one_is_unseated(&leaving)).await.is_err()
            {
                return Err(refusal);
            }
        }
    }

    /// Does nothing for a pod that has its seats.
    pub(super) async fn assign(&self, pod: &Pod) -> Result<(), Refusal> {
        let needs: Vec<Need> =
            facts::all_containers(pod).map(|container| self.need(pod, container)).collect();
        if needs.iter().all(Need::is_empty) || !self.records.get(facts::uid(pod)).seats.is_empty() {
            return Ok(());
        }
        for resource in Need::of_pod(&needs).devices.keys() {
            self.inventory.settled(resource).await;
        }
        let record = self.records.lock(facts::uid(pod)).await;
        let _turn = self.turn.lock().await;
        let resources = self.inventory.snapshot();
        let seats = self.seats(&needs, &resources).await?;
        let new = allocate(seats, &resources).await.map_err(Refusal::not_allocated)?;
        record
            .save(|record| (record.seats, record.edits) = (new.seats, new.edits))
            .await
            .map_err(Refusal::not_allocated)?;
        self.pool_is_stale.notify_one();
        Ok(())
    }

    fn need(&self, pod: &Pod, container: &Container) -> Need {
        let is_of_plugin = |name: &str| self.inventory.knows(name) && !claims::is_claimed(pod, name);
        Need { devices: Need::limits(container, is_of_plugin), ..self.placement.need(pod, container) }
    }

    async fn seats(&self, needs: &[Need], resources: &Resources) -> Result<Vec<Seat>, Refusal> {
        let others: Vec<Vec<Seat>> = self.records.all().values().map(|record| record.seats.clone()).collect();
        let (mut seats, mut near) = (Vec::new(), None);
        if self.placement.aligns_whole_pods() {
            near = self.align(&Need::of_pod(needs), Taken { others: &others, own: &[] }, resources)?;
        }
        for need in needs {
            let taken = Taken { others: &others, own: &seats };
            if !self.placement.aligns_whole_pods() {
                near = self.align(need, taken, resources)?;
            }
            let mut seat = self.placement.seat(need, taken, near)?;
            for (name, count) in &need.devices {
                let (resource, plugin) = resources.served(name).map_err(Refusal::not_allocated)?;
                let offer =
                    choice::offer(resource, *count as usize, taken, near).map_err(Refusal::not_allocated)?;
                let preferred = plugin.preferred(&offer).await.map_err(Refusal::not_allocated)?;
                seat.devices.insert(name.clone(), choice::settle(offer, preferred));
            }
            seats.push(seat);
        }
        Ok(seats)
    }

    fn align(
        &self,
        need: &Need,
        taken: Taken<'_>,
        resources: &Resources,
    ) -> Result<Option<NodeMask>, Refusal> {
        let nodes = self.placement.machine.all_nodes();
        let hints = need
            .devices
            .iter()
            .filter_map(|(name, count)| choice::hints(resources.0.get(name)?, *count as usize, taken, nodes));
        self.placement.align(need, taken, hints)
    }
}

/// The API has no call that undoes Allocate, so it comes after all that can refuse the pod.
async fn allocate(seats: Vec<Seat>, resources: &Resources) -> Result<Record, String> {
    let mut record = Record { seats, ..Record::default() };
    for seat in &record.seats {
        for (name, ids) in &seat.devices {
            let edits = resources.served(name)?.1.allocate(ids).await?;
            record.edits.entry(seat.container.clone()).or_default().push(edits);
        }
    }
    Ok(record)
}
