//! Orders groups and versions for discovery.
//!
//! The order matters because kubectl takes the first resource of a name.

use std::cmp::Reverse;

/// Of the group, and of the version within it; higher ones come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Priority {
    pub group: i64,
    pub version: i64,
}

/// The versions that this server serves by itself, as the stock aggregator registers them.
pub const BUILTIN: &[(&str, &str, Priority)] = &[
    ("", "v1", of(18_000, 1)),
    ("apps", "v1", of(17_800, 15)),
    ("events.k8s.io", "v1", of(17_750, 15)),
    ("authentication.k8s.io", "v1", of(17_700, 15)),
    ("authorization.k8s.io", "v1", of(17_600, 15)),
    ("autoscaling", "v2", of(17_500, 30)),
    ("autoscaling", "v1", of(17_500, 15)),
    ("batch", "v1", of(17_400, 15)),
    ("certificates.k8s.io", "v1", of(17_300, 15)),
    ("networking.k8s.io", "v1", of(17_200, 15)),
    ("policy", "v1", of(17_100, 15)),
    ("rbac.authorization.k8s.io", "v1", of(17_000, 15)),
    ("storage.k8s.io", "v1", of(16_800, 15)),
    ("admissionregistration.k8s.io", "v1", of(16_700, 15)),
    ("apiextensions.k8s.io", "v1", of(16_700, 15)),
    ("scheduling.k8s.io", "v1", of(16_600, 15)),
    ("coordination.k8s.io", "v1", of(16_500, 15)),
    ("node.k8s.io", "v1", of(16_300, 15)),
    ("discovery.k8s.io", "v1", of(16_200, 15)),
    ("flowcontrol.apiserver.k8s.io", "v1", of(16_100, 21)),
    ("resource.k8s.io", "v1", of(15_900, 15)),
    ("storagemigration.k8s.io", "v1", of(15_800, 15)),
];
/// The versions that `--runtime-config` can add. Each ranks below the stable version of its group.
pub const OPTIONAL: &[(&str, &str, Priority)] = &[
    ("certificates.k8s.io", "v1beta1", of(17_300, 9)),
    ("certificates.k8s.io", "v1alpha1", of(17_300, 1)),
    ("scheduling.k8s.io", "v1beta1", of(16_600, 9)),
    ("scheduling.k8s.io", "v1alpha2", of(16_600, 2)),
    ("internal.apiserver.k8s.io", "v1alpha1", of(16_000, 9)),
    ("resource.k8s.io", "v1beta2", of(15_900, 9)),
    ("resource.k8s.io", "v1alpha3", of(15_900, 1)),
    ("storagemigration.k8s.io", "v1beta1", of(15_800, 9)),
];
/// The aggregator's own group has no API service, and comes first.
const OWN: Priority = of(20_000, 1_000);
/// Of custom resources.
pub const CUSTOM: Priority = of(1_000, 100);

const fn of(group: i64, version: i64) -> Priority {
    Priority { group, version }
}

/// Of a version that this server answers itself.
pub fn local(group: &str, version: &str) -> Priority {
    if group == "apiregistration.k8s.io" {
        return OWN;
    }
    BUILTIN.iter().chain(OPTIONAL).find(|row| row.0 == group && row.1 == version).map_or(CUSTOM, |row| row.2)
}

/// Whether the version is one of this server's own, which no other server can take over.
pub fn is_builtin(group: &str, version: &str) -> bool {
    group == "apiregistration.k8s.io" || BUILTIN.iter().any(|row| row.0 == group && row.1 == version)
}

/// The order of versions for clients: `v2`, `v1`, `v2beta1`, `v1alpha1`, then all others by name.
pub fn rank(version: &str) -> impl Ord + use<> {
    let parsed = parse(version);
    (parsed.is_none(), Reverse(parsed), version.to_owned())
}

/// Stability, major, minor.
fn parse(version: &str) -> Option<(u8, u64, u64)> {
    let rest = version.strip_prefix('v')?;
    let end = rest.find(|char: char| !char.is_ascii_digit()).unwrap_or(rest.len());
    let (major, rest) = rest.split_at(end);
    let major = major.parse().ok()?;
    if rest.is_empty() {
        return Some((2, major, 0));
    }
    let (stability, minor) = match rest.strip_prefix("beta") {
        Some(minor) => (1, minor),
        None => (0, rest.strip_prefix("alpha")?),
    };
    Some((stability, major, minor.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_ordered_as_clients_expect() {
        let mut versions =
            ["foo10", "v1", "v11alpha2", "v2", "foo1", "v10beta3", "v3beta1", "v12alpha1", "v10"];
        versions.sort_by_key(|version| rank(version));
        let expected = ["v10", "v2", "v1", "v10beta3", "v3beta1", "v12alpha1", "v11alpha2", "foo1", "foo10"];
        assert_eq!(versions, expected);
    }
}
