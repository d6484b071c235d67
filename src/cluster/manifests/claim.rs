//! The annotation that marks an object as applied from a folder, and decides between control planes without I/O.
//!
//! The latest edit wins. A control plane whose file differs, and was not edited since, leaves the object alone.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};

pub const ANNOTATION: &str = "balsa.io/applied";
/// The value with which a user hands an existing object over.
pub const ADOPT: &str = "adopt";

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Claim {
    /// The holders are void after a restore.
    pub epoch: u64,
    /// The digest of the manifest that was applied last.
    digest: String,
    /// The machines whose folders have the object, by name.
    pub holders: BTreeMap<String, Holder>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Holder {
    /// Tells the machine from a later one of the same name.
    pub uid: String,
    pub digest: String,
}

impl Claim {
    /// `None` if the object is not ours.
    pub fn of(metadata: &ObjectMeta) -> Option<Self> {
        let text = metadata.annotations.as_ref()?.get(ANNOTATION)?;
        if text == ADOPT { Some(Self::default()) } else { serde_json::from_str(text).ok() }
    }

    /// Adds the machine as a holder. Returns the name of another machine if that one's manifest stays in force.
    pub fn hold(&mut self, machine: &str, holder: Holder) -> Option<String> {
        let digest = holder.digest.clone();
        let is_edited =
            self.holders.insert(machine.to_owned(), holder).is_some_and(|old| old.digest != digest);
        match self.holders.iter().find(|(_, holder)| holder.digest == self.digest) {
            Some((winner, _)) if !is_edited && digest != self.digest => Some(winner.clone()),
            Some(_) | None => {
                self.digest = digest;
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_edit_wins_and_machines_never_take_turns() {
        let mut claim = Claim::default();
        let holder = |digest: &str| Holder { uid: String::new(), digest: digest.to_owned() };
        for (machine, digest, winner) in [
            ("m1", "a", None),
            ("m2", "old", Some("m1")),
            ("m2", "old", Some("m1")),
            ("m2", "a", None),
            ("m2", "b", None),
            ("m1", "a", Some("m2")),
            ("m2", "b", None),
        ] {
            assert_eq!(claim.hold(machine, holder(digest)).as_deref(), winner, "{machine} {digest}");
        }
        claim.holders.remove("m2");
        assert_eq!(claim.hold("m1", holder("a")), None);
    }
}
