//! `hashkv` hashes a snapshot file as a server would hash the same data.

use std::path::PathBuf;

use balsa_store::snapshot_file::BoltFile;
use balsa_store::snapshot_file::hash::{self, FileHash};
use serde::Serialize;

use super::display::table::draw;
use super::failure::{BAD_FEATURE, Failure};
use super::flags::{Flags, Format};
use super::say;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Path of the snapshot file
    filename: Vec<PathBuf>,
    /// Hash the history up to this revision; 0 means the latest
    #[arg(long, default_value_t = 0)]
    rev: i64,
}

pub fn run(flags: &Flags, args: &Args) -> Result<(), Failure> {
    let [path] = &args.filename[..] else {
        return Err(Failure::bad_args("hashkv command requires exactly one argument"));
    };
    let hash = hash::of(&BoltFile::open(path)?, args.rev)?;
    let text = show(&hash, flags.format());
    say(text.ok_or_else(|| Failure::new(BAD_FEATURE, "protobuf not supported as output format"))?)
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Json {
    hash: u32,
    hash_revision: i64,
    compact_revision: i64,
}

fn show(hash: &FileHash, format: Format) -> Option<String> {
    let FileHash { hash, hash_revision, compact_revision } = *hash;
    let cells = || vec![hash.to_string(), hash_revision.to_string(), compact_revision.to_string()];
    Some(match format {
        Format::Simple => cells().join(", ") + "\n",
        Format::Table => draw(&["HASH", "HASH REVISION", "COMPACT REVISION"], vec![cells()]),
        Format::Json => {
            let json = Json { hash, hash_revision, compact_revision };
            serde_json::to_string(&json).expect("plain structs with text keys serialize") + "\n"
        }
        Format::Fields => format!(
            "\"Hash\" : {hash}\n\"Hash revision\" : {hash_revision}\n\"Compact revision\" : {compact_revision}\n"
        ),
        Format::Protobuf | Format::Yaml => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What etcdutl 3.6 printed of a file.
    #[test]
    fn looks_like_stock() {
        let hash = FileHash { hash: 911_444_275, hash_revision: 9, compact_revision: 4 };
        assert_eq!(show(&hash, Format::Simple).as_deref(), Some("911444275, 9, 4\n"));
        let json = "{\"hash\":911444275,\"hashRevision\":9,\"compactRevision\":4}\n";
        assert_eq!(show(&hash, Format::Json).as_deref(), Some(json));
    }
}
