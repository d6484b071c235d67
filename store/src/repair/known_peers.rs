//! Keeps the members' peer URLs in `member/peers/urls`, for a member whose state no longer opens.

#![expect(
    clippy::disallowed_methods,
    reason = "runs on a blocking thread, or while the member does not serve"
)]

use std::convert::Infallible;
use std::fs;
use std::io;
use std::path::Path;

use balsa_base::atomic_file;

use crate::config::{Settings, Url, parse_urls};
use crate::host;
use crate::mvcc::Mvcc;

const FOLDER: &str = "member/peers";
const FILE: &str = "urls";

/// The other members' URLs from the settings and from the file.
pub(crate) fn all(Settings { config, known_peers, .. }: &Settings) -> Vec<Url> {
    let mut urls = saved(&config.data_dir);
    urls.extend(config.initial_cluster.values().flatten().chain(known_peers).cloned());
    let own = config.own_peer_urls();
    urls.retain(|url| !own.contains(&url.to_string()));
    urls.sort_by_key(ToString::to_string);
    urls.dedup();
    urls
}

/// Whether the member's machine or directory knows of peers, apart from the flags.
pub(crate) fn are_remembered(settings: &Settings) -> bool {
    !settings.known_peers.is_empty() || !saved(&settings.config.data_dir).is_empty()
}

/// The file is only a hint, so it may be missing or damaged.
pub(crate) fn saved(data_dir: &Path) -> Vec<Url> {
    let text = fs::read_to_string(data_dir.join(FOLDER).join(FILE)).unwrap_or_default();
    parse_urls("peer-urls", &text).unwrap_or_default()
}

pub(crate) async fn keep(data_dir: &Path, mvcc: &Mvcc, own_id: u64) -> Infallible {
    let mut table = mvcc.watch_members();
    loop {
        let members = table.borrow_and_update().clone();
        let others = members.iter().filter(|member| member.member_id != own_id);
        let urls: Vec<_> = others.flat_map(|member| member.peer_urls.clone()).collect();
        let folder = data_dir.join(FOLDER);
        // The table is empty until the log is replayed.
        if !members.is_empty()
            && let Ok(Err(error)) = host::spawn_blocking(move || save(&folder, &urls.join(","))).await
        {
            tracing::warn!(%error, "the other members' URLs were not saved");
        }
        table.changed().await.expect("`mvcc` holds the sender");
    }
}

fn save(folder: &Path, text: &str) -> io::Result<()> {
    if fs::read_to_string(folder.join(FILE)).unwrap_or_default() == text {
        return Ok(());
    }
    fs::create_dir_all(folder)?;
    atomic_file::write_via(&folder.join("urls.tmp"), &folder.join(FILE), text.as_bytes(), atomic_file::PUBLIC)
}
