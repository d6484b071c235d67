//! The backup flags. A machine remembers each until it is given again; an empty value clears it.
//!
//! A flag that the cluster holds wins, and does not replace the remembered one.

use std::num::NonZeroUsize;
use std::time::Duration;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

/// A shorter period would leave the store no time between two snapshots.
pub const SHORTEST_PERIOD: Duration = Duration::from_secs(1);
/// Ten years. The bound keeps the arithmetic on times from overflowing.
pub const LONGEST_DURATION: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, clap::Args)]
#[serde(default)]
pub struct Policy {
    /// Interval between scheduled backups, such as 6h or 1d; 0 turns them off.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub backup_every: Option<Duration>,

    /// Number of backups that the schedule keeps [default: 28]
    #[arg(long, value_name = "COUNT")]
    pub backup_keep: Option<NonZeroUsize>,

    /// Make the schedule also delete backups older than this, such as 30d; 0 means no age limit.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub backup_keep_for: Option<Duration>,

    #[command(flatten)]
    #[serde(flatten)]
    pub location: Location,

    #[command(flatten)]
    #[serde(flatten)]
    pub recipients: Recipients,

    #[command(flatten)]
    #[serde(flatten)]
    pub content: Content,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, clap::Args)]
#[serde(default)]
pub struct Content {
    /// Include the cluster's history in backups. Default: the last value that this machine started with, or false.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", value_parser = clap::builder::BoolishValueParser::new())]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_history: Option<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, clap::Args)]
#[serde(default)]
pub struct Recipients {
    /// Encrypt backups to these public age keys (age1...). Default: the value in `balsa config get`. An empty value turns
    /// encryption off.
    #[arg(long, value_name = "KEYS", value_delimiter = ',')]
    pub backup_recipient: Option<Vec<String>>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, clap::Args)]
#[serde(default)]
pub struct Location {
    /// Directory for backups, or s3://BUCKET/PREFIX with credentials in the AWS_* variables. Default: the last value that this machine
    /// started with, or backups/ in the data directory.
    #[arg(long, global = true, value_name = "PLACE", value_parser = place)]
    pub backup_dir: Option<String>,

    /// URL of an S3-compatible server. Default: AWS_ENDPOINT_URL, or else Amazon S3.
    #[arg(long, global = true, value_name = "URL")]
    pub backup_s3_endpoint: Option<String>,
}

/// A folder becomes absolute, because a later start may have another working directory.
fn place(text: &str) -> Result<String> {
    Ok(if text.is_empty() || text.contains("://") {
        text.to_owned()
    } else {
        std::path::absolute(text)?.display().to_string()
    })
}

fn duration(text: &str) -> Result<Duration> {
    balsa_base::flags::duration::parse(text)
        .ok()
        .filter(|time| time.is_zero() || (SHORTEST_PERIOD..=LONGEST_DURATION).contains(time))
        .context("give 0, or a time from 1s to 3650d, such as 30m, 6h or 7d")
}
