//! The roles of machines, and the flags that choose one.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::ClusterSettings;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Runs every part.
    ControlPlane,
    /// Runs every part but a store member.
    ExternalControlPlane,
    Store,
    Witness,
    Worker,
}

impl Role {
    pub const ALL: [Role; 5] =
        [Role::ControlPlane, Role::ExternalControlPlane, Role::Store, Role::Witness, Role::Worker];

    /// Control planes run an apiserver and hold the keys of the CAs.
    pub fn is_control_plane(self) -> bool {
        matches!(self, Role::ControlPlane | Role::ExternalControlPlane)
    }

    pub fn has_member(self) -> bool {
        matches!(self, Role::ControlPlane | Role::Store | Role::Witness)
    }

    pub fn has_node(self) -> bool {
        self.is_control_plane() || self == Role::Worker
    }

    /// Whether the machine can read the whole store. A token for such a role works once.
    pub fn is_privileged(self) -> bool {
        self != Role::Worker
    }

    /// Whether a token for this role admits a machine as `wanted`: a machine may ask for less, never for more.
    pub fn covers(self, wanted: Role) -> bool {
        self == wanted || self.is_control_plane() || (self, wanted) == (Role::Store, Role::Witness)
    }

    /// The group in the machine's own certificate.
    pub fn group(self) -> String {
        format!("balsa:machines:{self}")
    }

    /// The group of a bootstrap token for this role.
    pub fn token_group(self) -> String {
        format!("system:bootstrappers:balsa:{self}")
    }

    /// The command that makes a token for this role.
    pub fn token_command(self) -> &'static str {
        match self {
            Role::ControlPlane => "balsa token create --control-plane",
            Role::ExternalControlPlane => "balsa token create --control-plane --external-store",
            Role::Store => "balsa token create --store-only",
            Role::Witness => "balsa token create --witness",
            Role::Worker => "balsa token create",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Role::ControlPlane => "control-plane",
            Role::ExternalControlPlane => "external-control-plane",
            Role::Store => "store",
            Role::Witness => "witness",
            Role::Worker => "worker",
        })
    }
}

/// The command that flattens these also has `--external-store`.
#[derive(Clone, Copy, Debug, clap::Args)]
#[group(multiple = false)]
pub struct RoleFlags {
    /// Role: control plane, which runs a store member, the API server, the controllers, the scheduler and a node.
    #[arg(long)]
    control_plane: bool,

    /// Role: store member only.
    #[arg(long, conflicts_with = "external_store")]
    store_only: bool,

    /// Role: witness, a store member that votes but serves no clients. With it, a cluster of two control planes survives the loss of
    /// one.
    #[arg(long, conflicts_with = "external_store")]
    witness: bool,
}

impl RoleFlags {
    pub fn role(self, external_store: bool) -> Option<Role> {
        let choices = [
            (external_store, Role::ExternalControlPlane),
            (self.control_plane, Role::ControlPlane),
            (self.store_only, Role::Store),
            (self.witness, Role::Witness),
        ];
        choices.into_iter().find_map(|(is_chosen, role)| is_chosen.then_some(role))
    }
}

/// Returns the role that a token for `granted` gives to a machine that asks for `wanted`.
pub fn choose_role(granted: Role, wanted: Option<Role>, cluster: &ClusterSettings) -> Result<Role, String> {
    match wanted.unwrap_or(granted) {
        role if !granted.covers(role) => Err(format!(
            "the token is for the role {granted}, not {role}: make one with {}",
            role.token_command()
        )),
        Role::ControlPlane if cluster.has_foreign_store() => Ok(Role::ExternalControlPlane),
        Role::Store | Role::Witness if cluster.has_foreign_store() => {
            Err("this cluster uses the store of --etcd-servers: add members with that store's own tools"
                .to_owned())
        }
        role => Ok(role),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_never_gives_more_than_its_role() {
        let roles = |granted, cluster: &ClusterSettings| {
            let chosen = Role::ALL.map(|wanted| choose_role(granted, Some(wanted), cluster));
            chosen.into_iter().flatten().collect::<Vec<_>>()
        };
        let mut cluster = ClusterSettings::default();
        assert_eq!(roles(Role::Worker, &cluster), [Role::Worker]);
        assert_eq!(roles(Role::Witness, &cluster), [Role::Witness]);
        assert_eq!(roles(Role::Store, &cluster), [Role::Store, Role::Witness]);
        assert_eq!(roles(Role::ControlPlane, &cluster), Role::ALL);
        cluster.etcd_servers = vec!["https://etcd.example:2379".into()];
        assert!(!roles(Role::ControlPlane, &cluster).into_iter().any(Role::has_member));
    }
}
