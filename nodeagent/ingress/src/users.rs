//! Reads the users of basic authentication from a Secret.

use std::collections::BTreeMap;
use std::sync::Arc;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use k8s_openapi::api::core::v1::Secret;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

use crate::password::Hash;

pub type Users = BTreeMap<String, Arc<User>>;

/// Both readings of a Secret. Only password hashes stay in memory, and errors never quote a value.
pub struct UserSecret {
    /// The key `auth` as an htpasswd file.
    pub file: Result<Arc<Users>, String>,
    /// Each key as a user.
    pub map: Result<Arc<Users>, String>,
}

pub struct User {
    hash: Hash,
    /// A quick hash of the password that last passed, so that only the first request pays for the slow one.
    accepted: Mutex<Option<[u8; 32]>>,
    salt: [u8; 16],
}

impl UserSecret {
    pub fn of(secret: Secret) -> Self {
        let data = secret.data.unwrap_or_default();
        let file = data.get("auth").ok_or_else(|| "it has no key auth".to_owned());
        let entries = data.iter().map(|(name, hash)| {
            let user = User::of(&String::from_utf8_lossy(&hash.0));
            Ok((name.clone(), user.map_err(|why| format!("one of its values {why}"))?))
        });
        Self {
            file: file.and_then(|file| parse_file(&String::from_utf8_lossy(&file.0))).and_then(not_empty),
            map: entries.collect::<Result<Users, String>>().and_then(not_empty),
        }
    }
}

/// A line is `name:hash` or `name:hash:comment`. The first line of a name counts.
fn parse_file(text: &str) -> Result<Users, String> {
    let mut users = Users::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let mut fields = line.split(':');
        let (name, hash) = (fields.next().unwrap_or_default(), fields.next().unwrap_or_default());
        let user = User::of(hash).map_err(|why| format!("the password in line {number} {why}"))?;
        users.entry(name.to_owned()).or_insert(user);
    }
    Ok(users)
}

fn not_empty(users: Users) -> Result<Arc<Users>, String> {
    if users.is_empty() { Err("it lists no user".to_owned()) } else { Ok(Arc::new(users)) }
}

impl User {
    fn of(hash: &str) -> Result<Arc<Self>, String> {
        Ok(Arc::new(Self {
            hash: Hash::parse(hash.trim())?,
            accepted: Mutex::new(None),
            salt: rand::random(),
        }))
    }

    pub fn was_accepted(&self, password: &[u8]) -> bool {
        let accepted = *self.accepted.lock();
        accepted.is_some_and(|known| verify_slices_are_equal(&known, &self.quick_hash(password)).is_ok())
    }

    /// May compute for a second, so it must not run on an async thread.
    pub fn verify(&self, password: &[u8]) -> bool {
        let is_right = self.hash.verify(password);
        if is_right {
            *self.accepted.lock() = Some(self.quick_hash(password));
        }
        is_right
    }

    fn quick_hash(&self, password: &[u8]) -> [u8; 32] {
        Sha256::new().chain_update(self.salt).chain_update(password).finalize().into()
    }
}
