//! `del` deletes a key, a range or a prefix.

use balsa_wire::etcd::etcdserverpb::DeleteRangeRequest;

use super::failure::Failure;
use super::flags::Flags;
use super::get::{Spread, keys};
use super::{Answer, connect, print, raw_word};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// A key, optionally followed by the exclusive end of a range
    #[arg(value_name = "KEY RANGE_END", value_parser = raw_word::parser())]
    pub keys: Vec<String>,
    /// Delete all keys that start with the given key
    #[arg(long)]
    pub prefix: bool,
    /// Print the deleted keys and values
    #[arg(long)]
    pub prev_kv: bool,
    /// Delete the given key and all keys that sort after it
    #[arg(long)]
    pub from_key: bool,
    /// State explicitly that the two arguments are a range
    #[arg(long)]
    pub range: bool,
}

pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
    let request = request(args)?;
    let mut client = connect::kv(flags, connect::any(flags).await?);
    let response = connect::ask(flags, client.delete_range(request)).await?;
    print(flags, &Answer::Del(response))
}

pub fn request(args: Args) -> Result<DeleteRangeRequest, Failure> {
    let usage = "del command needs one argument as key and an optional argument as range_end";
    if args.range && (args.prefix || args.from_key) {
        return Err(Failure::bad_args("`--range` cannot be set with `--prefix` or `--from-key`, choose one"));
    }
    let (key, range_end) = keys(&args.keys, Spread { prefix: args.prefix, from_key: args.from_key }, usage)?;
    Ok(DeleteRangeRequest { key: key.into(), range_end: range_end.into(), prev_kv: args.prev_kv })
}
