//! The Secrets whose legacy tokens were used today and do not say so yet. Requests add them without waiting for a write;
//! one task takes them and writes their labels. Each Secret is held once, which bounds the set.

use std::collections::BTreeSet;

use balsa_kinds::walk::text;
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::Notify;

pub const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct UsedSecret {
    pub namespace: String,
    pub name: String,
    pub uid: String,
}

#[derive(Default)]
pub struct UsedSecrets {
    waiting: Mutex<BTreeSet<UsedSecret>>,
    added: Notify,
}

impl UsedSecrets {
    pub(super) fn add(&self, secret: &Value, now: Timestamp) {
        // Around midnight another server's clock may say tomorrow already.
        let noted = &secret["metadata"]["labels"][LAST_USED];
        if *noted == day(now) || *noted == day(now + SignedDuration::from_hours(24)) {
            return;
        }
        let [namespace, name, uid] =
            ["/namespace", "/name", "/uid"].map(|pointer| text(&secret["metadata"], pointer).to_owned());
        self.waiting.lock().insert(UsedSecret { namespace, name, uid });
        self.added.notify_one();
    }

    /// Waits until a Secret has been added.
    pub async fn take(&self) -> BTreeSet<UsedSecret> {
        self.added.notified().await;
        std::mem::take(&mut *self.waiting.lock())
    }
}

/// The date in UTC, as the labels have it.
pub fn day(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d").to_string()
}
