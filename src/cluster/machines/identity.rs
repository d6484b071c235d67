//! The identity of a machine, which its certificate proves, and its place, which may change.

use std::net::{IpAddr, SocketAddr};

use balsa_apiserver::request::User;
use balsa_network::dual_stack::PerFamily;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::Role;

const USER_PREFIX: &str = "balsa:machine:";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub name: String,
    /// Tells this machine from earlier ones of its name. See [`uid_of`].
    pub uid: String,
    pub role: Role,
}

impl Identity {
    pub fn user_name(&self) -> String {
        format!("{USER_PREFIX}{}:{}", self.name, self.uid)
    }

    /// The name under which this machine's controllers and scheduler hold their leases.
    pub fn lease_holder(&self) -> String {
        format!("{}_{}", self.name, self.uid)
    }

    pub fn of_user(user: &User) -> Option<Self> {
        let (name, uid) = user.name.strip_prefix(USER_PREFIX)?.split_once(':')?;
        let role = Role::ALL.into_iter().find(|role| user.groups.contains(&role.group()))?;
        Some(Self { name: name.to_owned(), uid: uid.to_owned(), role })
    }
}

/// The uid is a hash of a secret, so a machine without a valid certificate can still prove that a record is its own.
pub fn uid_of(secret: &str) -> String {
    format!("{:.24x}", Sha256::digest(secret))
}

/// Returns lower-case letters and digits from the system's secure generator.
pub fn random_word(length: usize) -> String {
    let letter = |_| char::from_digit(rand::random_range(0..36), 36).expect("a digit below the radix");
    (0..length).map(letter).collect()
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    pub address: IpAddr,
    /// Of the other family. Only clusters with IPv6 have it, so a release without IPv6 never meets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub second_address: Option<IpAddr>,
    pub secure_port: u16,
    pub store_client_port: u16,
    pub store_peer_port: u16,
    /// Further names of this machine's apiserver.
    pub tls_sans: Vec<String>,
}

impl Place {
    /// Uses the default ports.
    pub fn at(address: IpAddr) -> Self {
        Self {
            address,
            second_address: None,
            secure_port: 6443,
            store_client_port: 2379,
            store_peer_port: 2380,
            tls_sans: Vec::new(),
        }
    }

    pub fn addresses(&self) -> PerFamily<IpAddr> {
        PerFamily { primary: self.address, secondary: self.second_address }
    }

    /// The same ports, as the machine itself reaches them.
    pub fn on_loopback(&self) -> Self {
        Self { address: [127, 0, 0, 1].into(), ..self.clone() }
    }

    pub fn apiserver_url(&self) -> String {
        self.url(self.secure_port)
    }

    pub fn store_url(&self) -> String {
        self.url(self.store_client_port)
    }

    pub fn peer_url(&self) -> String {
        self.url(self.store_peer_port)
    }

    pub fn url(&self, port: u16) -> String {
        format!("https://{}", SocketAddr::new(self.address, port))
    }
}
