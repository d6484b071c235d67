//! Every bug that `--sabotage` can plant in the store. [`Sabotage`] is released and exhaustive, so new bugs go here.

use std::sync::LazyLock;

use balsa_wire::archive::ChangesResponse;
use balsa_wire::etcd::etcdserverpb::WatchResponse;
use bytes::Bytes;
use clap::ValueEnum;
use clap::builder::PossibleValue;
use rand::RngExt;
use rand::rngs::SmallRng;

use super::grpc;
use super::sabotage::{STEPS_BACK, Sabotage, Tampering, picks_events, shift_progress};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Bug {
    Sabotage(Sabotage),
    ProgressLate,
    ArchiveGap,
}

impl Bug {
    /// The properties that must each notice it.
    pub fn caught_by(self) -> &'static [&'static str] {
        match self {
            Self::Sabotage(sabotage) => sabotage.caught_by(),
            Self::ProgressLate => &["watch_bookmarkable"],
            Self::ArchiveGap => &[super::sightings::STATE_MACHINE_SAFETY],
        }
    }

    pub fn name(self) -> String {
        self.to_possible_value().map_or(String::new(), |value| value.get_name().to_owned())
    }

    /// Rewrites a frame of a call. `way` is the call's path, and whether the frame goes to the server.
    pub(super) fn change(
        self,
        way: (&str, bool),
        data: &Bytes,
        call: &mut Tampering,
        random: &mut SmallRng,
    ) -> Bytes {
        match (self, way) {
            (Self::Sabotage(sabotage), _) => sabotage.change(way, data, call, random),
            (Self::ProgressLate, ("/etcdserverpb.Watch/Watch", false)) => {
                grpc::rewrite(data, |mut response: WatchResponse| {
                    // Every bug makes this draw; without it, the runs of recorded seeds would change.
                    picks_events(&response, random);
                    shift_progress(&mut response, -STEPS_BACK);
                    vec![response]
                })
            }
            (Self::ArchiveGap, ("/balsa.archive.v1.Archive/Changes", false)) if random.random_bool(0.1) => {
                grpc::rewrite(data, |mut page: ChangesResponse| {
                    page.changes.pop();
                    vec![page]
                })
            }
            (Self::ProgressLate | Self::ArchiveGap, _) => data.clone(),
        }
    }
}

impl ValueEnum for Bug {
    fn value_variants<'a>() -> &'a [Self] {
        static ALL: LazyLock<Vec<Bug>> = LazyLock::new(|| {
            Sabotage::value_variants()
                .iter()
                .copied()
                .map(Bug::Sabotage)
                .chain([Bug::ProgressLate, Bug::ArchiveGap])
                .collect()
        });
        &ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        match self {
            Self::Sabotage(sabotage) => sabotage.to_possible_value(),
            Self::ProgressLate => {
                let help = "A progress notification has a lower revision than events already delivered";
                Some(PossibleValue::new("progress-late").help(help))
            }
            Self::ArchiveGap => {
                Some(PossibleValue::new("archive-gap").help("A member's archive lacks a change"))
            }
        }
    }
}
