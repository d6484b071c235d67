//! `balsa image` imports image archives into the running node of this machine, and lists its images.

#![expect(clippy::disallowed_methods, reason = "a command: no server shares its threads")]

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use balsa_nodeagent::runtime::carried::Importer;
use balsa_nodeagent::runtime::cri::Cri;
use balsa_nodeagent::runtime::{Runtime, containerd};
use flate2::read::MultiGzDecoder;

use crate::cli::table;
use crate::cluster::machines::State;
use crate::host::layout::Layout;
use crate::host::presence::read_if_there;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Data directory of this machine, as given to `balsa up` or `balsa join`.
    #[arg(long, default_value = "/var/lib/balsa", global = true)]
    data_dir: PathBuf,

    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, clap::Subcommand)]
enum Verb {
    /// Load image archives into this node, and print the names of their images.
    Import {
        /// Docker or OCI archives, as tar or tar.gz. `-` reads standard input.
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// List the images of this node.
    List,
}

pub async fn run(args: Args) -> Result<()> {
    let layout = Layout::under(&args.data_dir)?;
    let socket = running_runtime(&layout).await?;
    let Verb::Import { files } = args.verb else { return list(&socket).await };
    let importer = Importer::connect(&socket)
        .await?
        .context("this node's runtime is not containerd: import the image with that runtime's own tools")?;
    for path in files {
        let tar = open(&path, &layout).with_context(|| format!("read {}", path.display()))?;
        for name in importer.import_archive(tar, &path).await? {
            println!("imported {name}");
        }
    }
    Ok(())
}

/// The managed containerd comes first, because the note of another runtime may be from an earlier start.
async fn running_runtime(layout: &Layout) -> Result<PathBuf> {
    let role = State::load(layout)?.identity.role;
    ensure!(role.has_node(), "this machine has the role {role} and runs no pods: run the command on a node");
    let external = read_if_there(&layout.runtime_endpoint_file())?.map(PathBuf::from);
    for socket in std::iter::once(containerd::Config::under(&layout.runtime_dir()).socket()).chain(external) {
        if Cri::new(&socket).version().await.is_ok() {
            return Ok(socket);
        }
    }
    bail!("this node's container runtime does not answer: start the machine with balsa up")
}

/// The importer needs a plain tar in which it can seek. Any other input is copied to a file without a name.
fn open(path: &Path, layout: &Layout) -> Result<File> {
    let file = if path == "-" { io::stdin().as_fd().try_clone_to_owned()?.into() } else { File::open(path)? };
    let mut magic = Vec::new();
    (&file).take(4).read_to_end(&mut magic)?;
    let whole = magic.as_slice().chain(&file);
    match magic[..] {
        [0x1f, 0x8b, ..] => spool(MultiGzDecoder::new(whole), layout),
        [0x28, 0xb5, 0x2f, 0xfd] | [0xfd, b'7', b'z', b'X'] | [b'B', b'Z', b'h', _] => {
            bail!("only gzip is supported: decompress it, as in zstdcat FILE | balsa image import -")
        }
        _ if file.metadata()?.is_file() => Ok(file),
        _ => spool(whole, layout),
    }
}

/// The store may share the disk, and the import needs room for the layers and their files too.
fn spool(input: impl Read, layout: &Layout) -> Result<File> {
    let mut copy = tempfile::tempfile_in(layout.node_dir())?;
    let disk = nix::sys::statvfs::fstatvfs(&copy)?;
    let limit = disk.blocks_available() * disk.fragment_size() / 3;
    ensure!(
        io::copy(&mut input.take(limit), &mut copy)? < limit,
        "the disk of {} needs three times the archive's size free: make room",
        layout.node_dir().display()
    );
    Ok(copy)
}

async fn list(socket: &Path) -> Result<()> {
    let mut rows = Vec::new();
    for image in Cri::new(socket).list_images().await? {
        let id: String = image.id.trim_start_matches("sha256:").chars().take(12).collect();
        let names = [image.repo_tags, image.repo_digests].into_iter().find(|names| !names.is_empty());
        let names = names.unwrap_or_else(|| vec!["<none>".to_owned()]);
        rows.extend(names.into_iter().map(|name| [name, id.clone(), table::size(image.size)]));
    }
    rows.sort();
    Ok(io::stdout().write_all(table::render(["IMAGE", "ID", "SIZE"], rows.into_iter()).as_bytes())?)
}
