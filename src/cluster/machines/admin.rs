//! The handle through which the administrator's verbs reach a cluster from one of its control planes.

use std::path::Path;

use anyhow::{Result, ensure};
use balsa_client::{Client, ClientConfig};

use super::{Records, State, StoreClient};
use crate::host::layout::Layout;

pub struct Admin {
    pub layout: Layout,
    pub state: State,
    /// Has all rights, and moves on to another apiserver when one is down.
    pub api: Client,
    pub records: Records,
    pub store: StoreClient,
}

impl Admin {
    /// Reads files only, so it works while the cluster is down.
    pub fn open(data_dir: &Path) -> Result<Self> {
        let layout = Layout::under(data_dir)?;
        let state = State::load(&layout)?;
        let role = state.identity.role;
        ensure!(
            role.is_control_plane(),
            "this machine has the role {role}: run the command on a control plane"
        );
        if state.is_removed {
            return Err(state.removal());
        }
        let api = Client::new(ClientConfig::from_kubeconfig(&layout.kubeconfig(), "balsa")?)?;
        let store = StoreClient::new(&layout, &state);
        Ok(Self { records: Records { api: api.clone() }, layout, state, api, store })
    }
}
