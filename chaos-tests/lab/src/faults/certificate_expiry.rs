//! `certificate_expiry`: certificates of members, or of apiservers, are near their end and nobody renews them; undone by
//! new ones on disk.
//!
//! Connections that are open go on; whoever connects anew is refused once the time is over, members by members and clients
//! by members. With the new certificates in place all must find together again, without a restart.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use super::kill::{kill_all, start_stopped};
use super::{Act, Arena, Part, part_names};
use crate::authority;
use crate::topology::Role;

/// From the fault's begin to the certificates' end. A certificate's times are whole seconds.
const LEFT: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CertificateExpiry {
    pub parts: Vec<usize>,
    /// The keepers on the same machines. They stay down, because they would renew the certificates.
    #[serde(default)]
    keepers: Vec<usize>,
}

impl CertificateExpiry {
    pub fn new(arena: &dyn Arena, parts: Vec<usize>) -> Self {
        let all = arena.parts();
        let renews = |keeper: &Part| {
            keeper.role == Role::Keeper && parts.iter().any(|&part| all[part].machine == keeper.machine)
        };
        let keepers = (0..all.len()).filter(|&number| renews(&all[number])).collect();
        Self { parts, keepers }
    }
}

impl Act for CertificateExpiry {
    fn what(&self, arena: &dyn Arena) -> String {
        format!("certificates of {} expire", part_names(arena, &self.parts))
    }

    fn parts(&self) -> &[usize] {
        &self.parts
    }

    fn keeps_down(&self, number: usize, _: &Part) -> bool {
        self.keepers.contains(&number)
    }

    fn inject(&mut self, arena: &mut dyn Arena, _: &BTreeSet<usize>) -> Result<()> {
        kill_all(arena, &self.keepers)?;
        self.parts.iter().try_for_each(|&part| arena.issue_certificates(part, LEFT))
    }

    fn undo(&mut self, arena: &mut dyn Arena, held: &BTreeSet<usize>) -> Result<()> {
        self.parts.iter().try_for_each(|&part| arena.issue_certificates(part, authority::LONG))?;
        start_stopped(arena, &self.keepers, held)
    }
}
