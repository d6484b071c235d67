//! The Pod Security policy of a namespace: a level, and the Kubernetes version of its checks, for each of three modes.
//!
//! A label that cannot be read makes `enforce` strict and the other two silent; the complaint names it.

use std::fmt;

use balsa_schema::error::FieldError;

/// From what is allowed to what is not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Privileged,
    Baseline,
    Restricted,
}

/// The minor version of Kubernetes whose checks count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Version {
    V1(u32),
    Latest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LevelVersion {
    pub level: Level,
    pub version: Version,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Policy {
    pub enforce: LevelVersion,
    pub audit: LevelVersion,
    pub warn: LevelVersion,
}

pub(super) const PREFIX: &str = "pod-security.kubernetes.io/";
const PRIVILEGED: LevelVersion = LevelVersion { level: Level::Privileged, version: Version::Latest };

impl Default for Policy {
    fn default() -> Policy {
        Policy { enforce: PRIVILEGED, audit: PRIVILEGED, warn: PRIVILEGED }
    }
}

impl Policy {
    /// That of a namespace: `label` finds the value of a label, `defaults` hold where there is none.
    pub fn of<'l>(label: impl Fn(&str) -> Option<&'l str>, defaults: &Policy) -> (Policy, Vec<FieldError>) {
        let mut errors = Vec::new();
        let said = |mode: &str| label(&format!("{PREFIX}{mode}"));
        let place = |mode: &str| format!("metadata.labels[{PREFIX}{mode}]");
        let mut policy = Policy::read(said, place, defaults, &mut errors);
        let enforces = said("enforce").is_some_and(|level| parse_level(level).is_some());
        if enforces && said("warn").is_none() && policy.enforce.level > policy.warn.level {
            policy.warn.level = policy.enforce.level;
            if said("warn-version").is_none() {
                policy.warn.version = policy.enforce.version;
            }
        }
        (policy, errors)
    }

    /// `said` finds what was said about `enforce`, `enforce-version` and so on; `place` names it in complaints.
    pub fn read<'l>(
        said: impl Fn(&str) -> Option<&'l str>,
        place: impl Fn(&str) -> String,
        defaults: &Policy,
        errors: &mut Vec<FieldError>,
    ) -> Policy {
        // `unreadable` is the level that stands in for one that is none.
        let mut mode = |name: &str, default: LevelVersion, unreadable: Level| {
            let level = said(name).map_or(default.level, |level| {
                parse_level(level).unwrap_or_else(|| {
                    let detail = "must be one of privileged, baseline, restricted";
                    errors.push(FieldError::invalid(place(name), level, detail));
                    unreadable
                })
            });
            let name = format!("{name}-version");
            let version = said(&name).map_or(default.version, |version| {
                parse_version(version).unwrap_or_else(|| {
                    let detail = "must be \"latest\" or \"v1.x\"";
                    errors.push(FieldError::invalid(place(&name), version, detail));
                    Version::Latest
                })
            });
            LevelVersion { level, version }
        };
        Policy {
            enforce: mode("enforce", defaults.enforce, Level::Restricted),
            audit: mode("audit", defaults.audit, Level::Privileged),
            warn: mode("warn", defaults.warn, Level::Privileged),
        }
    }

    pub fn is_privileged(&self) -> bool {
        self.modes().iter().all(|(_, mode)| mode.level == Level::Privileged)
    }

    pub fn modes(&self) -> [(&'static str, LevelVersion); 3] {
        [("enforce", self.enforce), ("audit", self.audit), ("warn", self.warn)]
    }
}

fn parse_level(text: &str) -> Option<Level> {
    match text {
        "privileged" => Some(Level::Privileged),
        "baseline" => Some(Level::Baseline),
        "restricted" => Some(Level::Restricted),
        _ => None,
    }
}

fn parse_version(text: &str) -> Option<Version> {
    if text == "latest" {
        return Some(Version::Latest);
    }
    let minor = text.strip_prefix("v1.")?;
    let is_plain =
        minor.bytes().all(|byte| byte.is_ascii_digit()) && (minor == "0" || !minor.starts_with('0'));
    if is_plain { minor.parse().ok().map(Version::V1) } else { None }
}

impl fmt::Display for LevelVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = match self.level {
            Level::Privileged => "privileged",
            Level::Baseline => "baseline",
            Level::Restricted => "restricted",
        };
        match self.version {
            Version::Latest => write!(f, "{level}:latest"),
            Version::V1(minor) => write!(f, "{level}:v1.{minor}"),
        }
    }
}
