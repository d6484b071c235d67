//! File names of backups: `balsa-<cluster id>-<UTC time>.tar.gz[.age]`. The name proves that a file belongs to a cluster.

use std::fmt;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

pub const PREFIX: &str = "balsa-";
/// Follows the name while a file is being written.
pub const UNFINISHED: &str = ".part";
const SUFFIX: &str = "Z.tar.gz";
const ENCRYPTED: &str = ".age";
const TIME: &str = "%Y%m%dT%H%M%S%.3f";

/// Names sort by time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub time: Timestamp,
    pub cluster: String,
    pub is_encrypted: bool,
}

impl Name {
    pub fn now(cluster: &str) -> Self {
        let time = Timestamp::from_millisecond(Timestamp::now().as_millisecond());
        Self {
            time: time.expect("the present is in range"),
            cluster: cluster.to_owned(),
            is_encrypted: false,
        }
    }

    /// Accepts only the exact spelling that `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        let plain = text.strip_suffix(ENCRYPTED).unwrap_or(text);
        let (cluster, time) = plain.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?.rsplit_once('-')?;
        let time = Offset::UTC.to_timestamp(DateTime::strptime(TIME, time).ok()?).ok()?;
        Some(Self { time, cluster: cluster.to_owned(), is_encrypted: plain != text })
            .filter(|name| name.to_string() == text)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ending = if self.is_encrypted { ENCRYPTED } else { "" };
        write!(out, "{PREFIX}{}-{}{SUFFIX}{ending}", self.cluster, self.time.strftime(TIME))
    }
}
