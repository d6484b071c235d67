//! Waits until a file in one of some folders may have changed.

use std::path::PathBuf;
use std::time::Duration;

use balsa_base::blocking::in_place;
use futures::{FutureExt, StreamExt};
use inotify::{EventStream, Inotify, WatchMask};
use tokio::time::{sleep, timeout};

const LEAST_PAUSE: Duration = Duration::from_millis(100);
/// The pause when the machine has no inotify instances or watches left.
const UNWATCHED_PAUSE: Duration = Duration::from_secs(1);
/// inotify does not see a change behind a symbolic link.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

pub(crate) struct FolderWatch {
    folders: Vec<PathBuf>,
    events: Option<EventStream<[u8; 1024]>>,
}

impl FolderWatch {
    /// Make it before the files are first read. The folders need not exist yet.
    pub fn new(folders: Vec<PathBuf>) -> Self {
        let events = Inotify::init().and_then(|inotify| inotify.into_event_stream([0; 1024])).ok();
        let mut watch = Self { folders, events };
        watch.arm();
        watch
    }

    /// Loses no change if it is cancelled.
    pub async fn changed(&mut self) {
        self.wait(LONGEST_PAUSE).await;
    }

    /// Like [`Self::changed`] without its timer, for a caller that also watches the folders to which its links lead.
    pub async fn next_event(&mut self) {
        self.wait(Duration::MAX).await;
    }

    async fn wait(&mut self, longest: Duration) {
        let Some(events) = &mut self.events else { return sleep(UNWATCHED_PAUSE).await };
        sleep(LEAST_PAUSE).await;
        timeout(longest, events.next()).await.ok();
        while let Some(Some(Ok(_))) = events.next().now_or_never() {}
        self.arm();
    }

    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    fn arm(&mut self) {
        let mask = WatchMask::CREATE | WatchMask::CLOSE_WRITE | WatchMask::MOVE | WatchMask::DELETE;
        let mut present = self.folders.iter().filter_map(|folder| folder.ancestors().find(|it| it.exists()));
        self.events
            .take_if(|events| in_place(|| present.any(|folder| events.watches().add(folder, mask).is_err())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_folder_is_followed_from_its_creation() {
        let parent = tempfile::tempdir().unwrap();
        let folder = parent.path().join("later");
        let mut watch = FolderWatch::new(vec![folder.clone()]);
        std::fs::create_dir(&folder).unwrap();
        timeout(LONGEST_PAUSE / 2, watch.changed()).await.unwrap();
        std::fs::write(folder.join("file"), "").unwrap();
        timeout(LONGEST_PAUSE / 2, watch.changed()).await.unwrap();
    }
}
