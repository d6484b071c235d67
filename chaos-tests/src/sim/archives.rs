//! Turns the archive on, and checks at the end that all members have the same.

use std::collections::BTreeSet;
use std::time::Duration;

use balsa_store::consensus::peers::PeerChannel;
use balsa_wire::archive::archive_client::ArchiveClient;
use balsa_wire::archive::{Change, ChangesRequest, ConfigureRequest, Keep, Position, Rule};
use tonic::Status;

use super::clients::Desk;
use super::sightings::{Sighting, Sightings};
use super::trace::Place;

/// Small enough that a run trims.
const ARCHIVE_BYTES: u64 = 32 << 10;
const RETRY_AFTER: Duration = Duration::from_millis(100);

pub async fn turn_on(desk: Desk) {
    let rules = vec![Rule { keep: Keep::Versions.into(), ..Rule::default() }];
    let request = ConfigureRequest { rules, max_bytes: ARCHIVE_BYTES, ..ConfigureRequest::default() };
    for place in desk.places.iter().cycle() {
        if ArchiveClient::new(desk.channel(*place)).configure(request.clone()).await.is_ok() {
            return;
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

/// Shows each archive up to a revision as numbered records, which `state_machine_safety` compares.
pub async fn show(desk: &Desk, sightings: &Sightings, revision: i64) -> Result<(), Status> {
    let archives =
        futures::future::try_join_all(desk.places.iter().map(|place| read(desk, *place, revision))).await?;
    // A trim may have come between the reads.
    let horizon = archives.iter().map(|archive| archive.horizon).max().unwrap_or(0);
    for (archive, &place) in archives.iter().zip(&desk.places) {
        let kept =
            archive.changes.iter().filter(|change| change.position.is_some_and(|at| at.revision > horizon));
        for (index, value) in
            kept.map(|change| format!("{change:?}")).chain(["the end".to_owned()]).enumerate()
        {
            sightings.see(Sighting::Recorded {
                place,
                key: format!("archived change {index}").into(),
                value: value.into(),
            });
        }
    }
    Ok(())
}

#[derive(Default)]
struct Read {
    changes: Vec<Change>,
    horizon: i64,
}

/// Reads all entries, and then the versions of each key.
async fn read(desk: &Desk, place: Place, revision: i64) -> Result<Read, Status> {
    let all =
        ChangesRequest { from: Some(Position { revision, sub: u32::MAX }), ..ChangesRequest::default() };
    let mut whole = pages(desk.channel(place), all.clone()).await?;
    let keys: BTreeSet<_> = whole.changes.iter().map(|change| change.key.clone()).collect();
    let reads = keys
        .into_iter()
        .map(|key| pages(desk.channel(place), ChangesRequest { key, with_values: true, ..all.clone() }));
    for part in futures::future::try_join_all(reads).await? {
        whole.changes.extend(part.changes);
        whole.horizon = whole.horizon.max(part.horizon);
    }
    Ok(whole)
}

async fn pages(channel: PeerChannel, mut request: ChangesRequest) -> Result<Read, Status> {
    let (mut client, mut read) = (ArchiveClient::new(channel), Read::default());
    while request.from.is_some() {
        let page = client.changes(request.clone()).await?.into_inner();
        read.changes.extend(page.changes);
        (request.from, read.horizon) = (page.next, page.since.unwrap_or_default().revision);
    }
    Ok(read)
}
