//! The console's bounds. A page says so when one of them cuts it short.

use std::time::Duration;

/// A browser opens six.
pub const CONNECTIONS: usize = 128;
pub const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// A form has a few short fields.
pub const FORM_BYTES: usize = 16 << 10;
/// New CRDs appear after this time at most.
pub const DISCOVERY_AGE: Duration = Duration::from_secs(30);

/// A visible page is rendered again after this pause.
pub const REFRESH: Duration = Duration::from_secs(1);
/// A slow page pauses this many times as long as it took, which bounds its load on the cluster.
pub const REFRESH_FACTOR: u32 = 5;
pub const REFRESH_MAX: Duration = Duration::from_secs(30);
/// Events that wait for a slow browser.
pub const EVENTS_QUEUED: usize = 64;

pub const TABLE_ROWS: usize = 100;
/// Objects in one request, where the console itself filters.
pub const SCAN_ITEMS: usize = 500;
/// Requests in one search through objects or changes.
pub const SCAN_PAGES: usize = 20;
/// Entries of a list that is part of a page.
pub const SHORT_LIST: usize = 10;
pub const VERSIONS: usize = 50;
/// The timeline reads the versions of this many objects.
pub const TIMELINE_OBJECTS: usize = 60;
pub const LOG_LINES: usize = 1000;
