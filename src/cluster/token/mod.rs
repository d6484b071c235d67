//! `balsa token` creates, lists and deletes join tokens.

mod create;
pub mod stored;
pub mod text;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_base::flags::duration;
use jiff::Timestamp;

pub use create::{Wish, create};

use crate::cluster::machines::protocol::KUBELET_GROUP;
use crate::cluster::machines::role::RoleFlags;
use crate::cluster::machines::{Admin, Role};
use stored::StoredToken;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Data directory of this control plane, as given to `balsa up` or `balsa join`.
    #[arg(long, default_value = "/var/lib/balsa", global = true)]
    data_dir: PathBuf,

    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, clap::Subcommand)]
enum Verb {
    /// Create a token and print the join command. Without a role flag it admits any number of workers; with one, a single machine.
    Create(CreateArgs),
    /// List the tokens, without their secrets.
    List,
    /// Delete a token. Machines that joined with it are not affected.
    Delete {
        /// The token, or its first six characters.
        id: String,
    },
}

#[derive(Debug, clap::Args)]
struct CreateArgs {
    #[command(flatten)]
    role: RoleFlags,

    /// Role: control plane without a store member.
    #[arg(long)]
    external_store: bool,

    /// Create a TLS bootstrap token for upstream kubelets. As with kubeadm, its holder can obtain the certificate of any node.
    #[arg(long, conflicts_with_all = ["RoleFlags", "external_store"])]
    stock_kubelet: bool,

    /// How long the token is valid [default: 24h for workers, 2h for other roles]
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    ttl: Option<Duration>,
}

pub async fn run(args: Args) -> Result<()> {
    let admin = Admin::open(&args.data_dir)?;
    match args.verb {
        Verb::Create(args) => print_new(&admin, &args).await,
        Verb::List => list(&admin).await,
        Verb::Delete { id } => delete(&admin, &id).await,
    }
}

/// Only the line goes to standard output, so a script can run it.
async fn print_new(admin: &Admin, args: &CreateArgs) -> Result<()> {
    let mut wish = Wish::new(args.role.role(args.external_store).unwrap_or(Role::Worker));
    wish.ttl = args.ttl.unwrap_or(wish.ttl);
    ensure!(wish.ttl.as_secs() > 0, "every token expires: give a --ttl of 1s or more");
    let ttl = duration::print(wish.ttl);
    if args.stock_kubelet {
        println!("{}", create::create_for_kubelets(admin, wish.ttl).await?);
        return Ok(());
    }
    let line = create(admin, &wish).await?;
    let count = if wish.role.is_privileged() { "one" } else { "each" };
    eprintln!("run this as root on {count} new {} machine within {ttl}:", wish.role);
    println!("{line}");
    Ok(())
}

async fn list(admin: &Admin) -> Result<()> {
    let tokens = StoredToken::list(&admin.api).await.context("list the tokens")?;
    println!("{:<8}{:<24}{:<22}STATE", "ID", "ROLE", "EXPIRES");
    for token in tokens {
        let other = if token.has_group(KUBELET_GROUP) { "stock-kubelet" } else { "none" };
        let role = token.role().map_or(other.to_owned(), |role| role.to_string());
        let expires = token.expires().map_or("never".to_owned(), |end| end.to_string());
        let state = match token.used_by() {
            Some((name, _)) => format!("used by {name}"),
            None if token.expires().is_some_and(|end| end <= Timestamp::now()) => "expired".to_owned(),
            None => "valid".to_owned(),
        };
        println!("{:<8}{role:<24}{expires:<22}{state}", token.id());
    }
    Ok(())
}

async fn delete(admin: &Admin, given: &str) -> Result<()> {
    let id = given.split('.').next().and_then(|id| text::word(id, text::ID_LETTERS));
    let id = id.context("the id of a token has six letters and digits: see balsa token list")?;
    let token = StoredToken::get(&admin.api, &id).await?;
    token
        .with_context(|| format!("the cluster has no token {id}: see balsa token list"))?
        .delete(&admin.api)
        .await?;
    println!("token {id} deleted");
    Ok(())
}
