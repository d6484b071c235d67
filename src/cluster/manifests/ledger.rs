//! `applied.json`: the objects that this machine has seen in its folder. Only these can be pruned.
//!
//! It is not in the store, and is void after a restore or a new join. So a restored cluster loses nothing to an empty folder.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use balsa_apiserver::pki::write_private;
use balsa_base::blocking::in_place;
use serde::{Deserialize, Serialize};

use super::manifest::Key;
use crate::cluster::machines::State;
use crate::host::layout::Layout;
use crate::host::presence::read_if_there;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Ledger {
    membership: String,
    pub folder_inode: Option<u64>,
    pub objects: BTreeSet<Key>,
}

impl Ledger {
    pub fn load(layout: &Layout, state: &State) -> Result<Self> {
        let path = layout.applied_file();
        let saved = read_if_there(&path)?.map(|text| serde_json::from_str::<Self>(&text)).transpose();
        let saved = saved.with_context(|| format!("{} is damaged: remove it", path.display()))?;
        let membership = format!("{}/{}/{}", state.cluster.id, state.cluster.epoch, state.identity.uid);
        Ok(saved
            .filter(|saved| saved.membership == membership)
            .unwrap_or(Self { membership, ..Self::default() }))
    }

    /// Writes the file if `change` changed something.
    pub fn change(&mut self, layout: &Layout, change: impl FnOnce(&mut Self)) -> Result<()> {
        let old = self.clone();
        change(self);
        if *self != old {
            let text = serde_json::to_string(self)?;
            in_place(|| write_private(&layout.applied_file(), &text))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_or_another_cluster_starts_with_nothing_to_prune() {
        let folder = tempfile::tempdir().unwrap();
        let (layout, mut state) = (Layout::under(folder.path()).unwrap(), State::first("m1"));
        let load = |state: &State| Ledger::load(&layout, state).unwrap();
        let key = Key { group: "g".into(), kind: "K".into(), namespace: "n".into(), name: "a".into() };
        load(&state).change(&layout, |ledger| ledger.objects.extend([key])).unwrap();
        assert_eq!(load(&state).objects.len(), 1);
        state.cluster.epoch += 1;
        assert!(load(&state).objects.is_empty() && load(&State::first("m1")).objects.is_empty());
    }
}
