//! Builds command lines of containerd's `ctr`, for the image operations that CRI lacks.

use std::path::Path;

use tokio::process::Command;

/// `ctr images`, on the images that CRI shows.
pub fn images(socket: &Path) -> Command {
    let mut ctr = Command::new("ctr");
    ctr.arg("--address").arg(socket).args(["--namespace", "k8s.io", "images"]);
    ctr
}
