//! After a progress notification of revision R no event of R or before comes. Source: etcd's API guarantees,
//! "bookmarkable"; etcd #15220: the notification overtook events.
//!
//! A notification is also never lower than an earlier event or notification of its watch. A client resumes behind the last
//! notification, so it would get events twice.

use super::Check;
use super::events::{describe, watches};
use crate::history::{History, WatchSight};

pub fn check(history: &History) -> Check {
    let mut check = Check::default();
    for watch in watches(history) {
        let (mut bookmark, mut last_event) = (0, 0);
        for record in &watch.records {
            match &record.sight {
                WatchSight::Progress => {
                    check.looked_at += 1;
                    let told = bookmark.max(last_event);
                    if record.revision < told {
                        let text = format!(
                            "{}: progress {} came after revision {told}",
                            watch.name(record),
                            record.revision
                        );
                        check.violated(text, Vec::new());
                    }
                    bookmark = bookmark.max(record.revision);
                }
                WatchSight::Events(events) => {
                    last_event = events.iter().map(|event| event.kv.mod_revision).fold(last_event, i64::max);
                    for event in events.iter().filter(|event| event.kv.mod_revision <= bookmark) {
                        check.violated(
                            format!(
                                "{}: {} came after progress {bookmark}",
                                watch.name(record),
                                describe(event)
                            ),
                            Vec::new(),
                        );
                    }
                }
                _ => {}
            }
        }
    }
    check
}

#[cfg(test)]
mod tests {
    use super::super::fixture::*;
    use super::*;

    #[test]
    fn an_event_behind_its_bookmark_is_refused() {
        let good = from_start(vec![progress(5), events(6, &[event("x", "a", 6)])]);
        check(&good).assert_holds();
        let bad = from_start(vec![progress(5), events(5, &[event("x", "a", 5)])]);
        check(&bad).assert_violated("came after progress 5");
    }

    #[test]
    fn a_bookmark_that_goes_back_is_refused() {
        let after = |earlier, revision| check(&from_start(vec![earlier, progress(revision)]));
        for earlier in [events(6, &[event("x", "a", 6)]), progress(6)] {
            after(earlier.clone(), 6).assert_holds();
            after(earlier, 5).assert_violated("progress 5 came after revision 6");
        }
    }
}
