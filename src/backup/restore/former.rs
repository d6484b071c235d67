//! The machine as it was before the restore.
//!
//! A restore moves the state and the keys aside. The marker of an unfinished restore keeps a copy of both, so that a
//! repeated command makes the same decisions as the first.

use anyhow::Result;
use balsa_apiserver::pki::write_private;
use serde::{Deserialize, Serialize};

use crate::backup;
use crate::backup::archive::{self, Files};
use crate::cluster::machines::leaves::Ca;
use crate::cluster::machines::restore_stage::marker;
use crate::cluster::machines::shared_config::SharedConfig;
use crate::cluster::machines::{ClusterSettings, State};
use crate::host::layout::Layout;
use crate::host::presence;

#[derive(Default, Serialize, Deserialize)]
pub struct Former {
    pub state: Option<State>,
    /// `None` unless the cluster's keys were complete and intact.
    pub keys: Option<Files>,
    /// Whether `balsa recover` has saved the member's data in [`Layout::recovered_file`].
    pub is_salvaged: bool,
}

impl Former {
    pub fn read(layout: &Layout) -> Result<Self> {
        // A damaged machine.json is a reason to restore, so it counts as a missing one.
        let state = State::find(layout).ok().flatten();
        // A joined machine can start despite a marker, which is then out of date. The marker of 0.1 is plain text.
        let has_joined = state.as_ref().is_some_and(|state| state.token_id.is_some());
        let noted = presence::read_if_there(&marker(layout))?.filter(|_| !has_joined);
        let noted = noted.and_then(|text| serde_json::from_str(&text).ok());
        Ok(noted.unwrap_or_else(|| Self { state, keys: intact_keys(layout).ok(), is_salvaged: false }))
    }

    pub fn write_marker(&self, layout: &Layout) -> Result<()> {
        Ok(write_private(&marker(layout), &serde_json::to_string(self)?)?)
    }

    /// The cluster's settings as a member last had them. A damaged copy counts as a missing one.
    pub fn settings(&self) -> SharedConfig {
        let keys = self.membership().and(self.keys.as_ref());
        keys.and_then(|keys| archive::settings_in(keys).ok()).unwrap_or_default()
    }

    /// The state of a machine that still belonged to its cluster.
    pub fn membership(&self) -> Option<&State> {
        self.state.as_ref().filter(|state| !state.is_removed)
    }
}

fn intact_keys(layout: &Layout) -> Result<Files> {
    for ca in [Ca::Cluster, Ca::FrontProxy] {
        ca.open(layout, &ClusterSettings::default())?;
    }
    backup::read_keys(layout)
}
