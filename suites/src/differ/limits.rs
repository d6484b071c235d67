//! Every bound of the differ, with its reason.

use std::time::Duration;

/// For a server to become ready, or to act on a new role or definition. kube-apiserver needs 10 s of CPU to start.
pub(super) const WAIT: Duration = Duration::from_secs(300);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Longer than both servers' own limit of 60 s, so that their 504 is seen.
pub(super) const REQUEST: Duration = Duration::from_secs(90);
/// The largest answer is upstream's OpenAPI document, at about 4 MiB.
pub(super) const ANSWER_BYTES: usize = 64 << 20;
/// An update conflicts if a controller inside the server writes the status between the read and the write.
pub(super) const UPDATE_ATTEMPTS: usize = 5;
/// Rounds of deleting an object and removing its finalizers. Two are enough unless a controller adds one back.
pub(super) const REMOVAL_ATTEMPTS: usize = 10;
/// Requests of a sequence after its create. Longer sequences mostly repeat their first difference.
pub(super) const SEQUENCE_STEPS: usize = 8;
/// Nesting of an invented value. The schema of a JSON schema is recursive.
pub(super) const INVENTED_DEPTH: usize = 4;
/// Nesting of a protobuf message. Deeper bytes are compared as they are.
pub(super) const PROTOBUF_DEPTH: usize = 64;
/// Smaller scripts tried for one cause. Each try plays a script on both servers.
pub(super) const SHRINK_TRIES: usize = 80;
/// Reads of a new definition until it is established, and the pause between them.
pub(super) const ESTABLISH_ATTEMPTS: usize = 500;
pub(super) const ESTABLISH_INTERVAL: Duration = Duration::from_millis(10);
/// Characters of a value or message that a report quotes.
pub(super) const QUOTED_CHARACTERS: usize = 240;
/// Plays of a script that differs while a second ends.
pub(super) const PLAY_ATTEMPTS: usize = 3;
/// Differing scripts that a run writes out whole.
pub(super) const KEPT_SCRIPTS: usize = 1000;
/// For a watch to deliver events that have already happened.
pub(super) const WATCH: Duration = Duration::from_secs(20);
/// More events than any script causes.
pub(super) const WATCH_EVENTS: usize = 100;
/// Expressions of one script. They share the wait for their policy to take effect.
pub(super) const EXPRESSIONS: usize = 40;
/// Nesting of an expression's templates. Deeper ones mostly fail before their outer parts are evaluated.
pub(super) const EXPRESSION_DEPTH: usize = 3;
/// Nesting of the folders of `--manifests`.
pub(super) const FOLDER_DEPTH: usize = 32;
