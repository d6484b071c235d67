//! `get` reads a key, a range or a prefix.

mod at;

use balsa_store::mvcc::prefix_end;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::{RangeRequest, RangeResponse};
use tonic::{Response, Status};

use super::display::decoded::{self, Parts};
use super::failure::{BAD_FEATURE, Failure};
use super::flags::{Flags, Format};
use super::past::Moment;
use super::readable::ValueFlags;
use super::{Answer, connect, print, raw_word, say};
pub use crate::compat::get::run;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// A key, optionally followed by the exclusive end of a range
    #[arg(value_name = "KEY RANGE_END", value_parser = raw_word::parser())]
    pub keys: Vec<String>,
    /// Read consistency: l (linearizable) or s (serializable, which may be stale)
    #[arg(long, default_value = "l")]
    pub consistency: String,
    /// Sort direction: ASCEND (the default) or DESCEND
    #[arg(long, default_value = "")]
    pub order: String,
    /// Field to sort by: KEY, VALUE, VERSION, CREATE or MODIFY
    #[arg(long, default_value = "")]
    pub sort_by: String,
    /// Return at most this many keys; 0 means no limit
    #[arg(long, default_value_t = 0)]
    pub limit: i64,
    /// Read all keys that start with the given key
    #[arg(long)]
    pub prefix: bool,
    /// Read the given key and all keys that sort after it
    #[arg(long)]
    pub from_key: bool,
    /// Read the data as of this revision; 0 means the latest
    #[arg(long, default_value_t = 0)]
    pub rev: i64,
    /// Omit the values
    #[arg(long)]
    pub keys_only: bool,
    /// Print only the number of keys. Requires --write-out=fields
    #[arg(long)]
    pub count_only: bool,
    /// Omit the keys. Requires the simple or yaml output format
    #[arg(long)]
    pub print_value_only: bool,
    /// Return only keys created at or after this revision
    #[arg(long, default_value_t = 0)]
    pub min_create_rev: i64,
    /// Return only keys created at or before this revision
    #[arg(long, default_value_t = 0)]
    pub max_create_rev: i64,
    /// Return only keys last modified at or after this revision
    #[arg(long, default_value_t = 0)]
    pub min_mod_rev: i64,
    /// Return only keys last modified at or before this revision
    #[arg(long, default_value_t = 0)]
    pub max_mod_rev: i64,
    #[command(flatten)]
    pub values: ValueFlags,
}

/// Adds the flags that a `get` within a `txn` lacks.
#[derive(Debug, clap::Args)]
pub(crate) struct Get {
    #[command(flatten)]
    pub args: Args,
    /// Read the range in chunks, with the RangeStream call
    #[arg(long)]
    pub stream: bool,
    /// Read the archive at this revision or time, such as 14:05 or "10m ago". The writers go to stderr
    #[arg(long, value_name = "WHEN", conflicts_with_all = [
        "rev", "stream", "consistency", "order", "sort_by", "min_create_rev", "max_create_rev", "min_mod_rev", "max_mod_rev",
    ])]
    pub at: Option<Moment>,
}

pub(crate) async fn read(flags: &Flags, Get { args, stream, at }: Get) -> Result<(), Failure> {
    let value_only = args.print_value_only;
    let count_only = args.count_only;
    let (is_pretty, readable) = (args.values.is_pretty(flags), args.values.readable(flags));
    let parts = match (value_only, args.keys_only) {
        (true, _) => Parts::Value,
        (false, true) => Parts::Key,
        (false, false) => Parts::Both,
    };
    let request = request(args)?;
    if value_only && !matches!(flags.format(), Format::Simple | Format::Yaml) {
        return Err(Failure::bad_args("print-value-only is only for `--write-out=simple`"));
    }
    if count_only && flags.format() != Format::Fields {
        return Err(Failure::bad_args("--count-only is only for `--write-out=fields`"));
    }
    let connection = connect::any(flags).await?;
    let mut client = connect::kv(flags, connection.clone());
    let response = match at {
        Some(moment) => at::read(flags, connection, request, moment).await?,
        None if stream => connect::ask(flags, in_chunks(client, request)).await?,
        None => connect::ask(flags, client.range(request)).await?,
    };
    if flags.format() == Format::Yaml {
        return response.kvs.iter().try_for_each(|kv| say(decoded::yaml(kv, parts, readable)?));
    }
    if flags.format() == Format::Simple && is_pretty {
        return response.kvs.iter().try_for_each(|kv| say(decoded::text(kv, parts, readable)));
    }
    print(flags, &Answer::Get { response, value_only })
}

async fn in_chunks(
    mut client: KvClient<connect::Connection>,
    request: RangeRequest,
) -> Result<Response<RangeResponse>, Status> {
    let (mut chunks, mut whole) =
        (client.range_stream(request).await?.into_inner(), RangeResponse::default());
    while let Some(chunk) = chunks.message().await? {
        let RangeResponse { header, kvs, more, count } = chunk.range_response.unwrap_or_default();
        whole.kvs.extend(kvs);
        (whole.header, whole.more, whole.count) =
            (header.or(whole.header), more || whole.more, count.max(whole.count));
    }
    Ok(Response::new(whole))
}

pub fn request(args: Args) -> Result<RangeRequest, Failure> {
    let serializable = match args.consistency.as_str() {
        "s" => true,
        "l" => false,
        other => return Err(Failure::new(BAD_FEATURE, format!("unknown consistency flag {other:?}"))),
    };
    if args.keys_only && args.count_only {
        let text = "`--keys-only` and `--count-only` cannot be set at the same time, choose one";
        return Err(Failure::bad_args(text));
    }
    let usage = "get command needs one argument as key and an optional argument as range_end";
    let (key, range_end) = keys(&args.keys, Spread { prefix: args.prefix, from_key: args.from_key }, usage)?;
    Ok(RangeRequest {
        key: key.into(),
        range_end: range_end.into(),
        limit: args.limit,
        revision: args.rev.max(0),
        sort_order: sort_order(&args.order)?,
        sort_target: sort_target(&args.sort_by)?,
        serializable,
        keys_only: args.keys_only,
        count_only: args.count_only,
        min_mod_revision: args.min_mod_rev,
        max_mod_revision: args.max_mod_rev,
        min_create_revision: args.min_create_rev,
        max_create_revision: args.max_create_rev,
    })
}

/// How far a single key on the command line reaches.
#[derive(Debug, Clone, Copy)]
pub struct Spread {
    pub prefix: bool,
    pub from_key: bool,
}

/// Key and range end on the wire.
pub fn keys(args: &[String], spread: Spread, usage: &str) -> Result<(Vec<u8>, Vec<u8>), Failure> {
    if spread.prefix && spread.from_key {
        let text = "`--prefix` and `--from-key` cannot be set at the same time, choose one";
        return Err(Failure::bad_args(text));
    }
    let args: Vec<Vec<u8>> = args.iter().map(|word| raw_word::bytes(word)).collect();
    match &args[..] {
        [key] if spread.prefix && !key.is_empty() => Ok((key.clone(), prefix_end(key))),
        [key] if spread.prefix || spread.from_key => {
            let key = if key.is_empty() { vec![0] } else { key.clone() };
            Ok((key, vec![0]))
        }
        [key] => Ok((key.clone(), Vec::new())),
        [_, _] if spread.prefix || spread.from_key => Err(Failure::bad_args(
            "too many arguments, only accept one argument when `--prefix` or `--from-key` is set",
        )),
        [key, end] => Ok((key.clone(), end.clone())),
        _ => Err(Failure::bad_args(usage)),
    }
}

fn sort_order(word: &str) -> Result<i32, Failure> {
    match word.to_uppercase().as_str() {
        "" => Ok(0),
        "ASCEND" => Ok(1),
        "DESCEND" => Ok(2),
        _ => Err(Failure::new(BAD_FEATURE, format!("bad sort order {word}"))),
    }
}

fn sort_target(word: &str) -> Result<i32, Failure> {
    match word.to_uppercase().as_str() {
        "" | "KEY" => Ok(0),
        "VERSION" => Ok(1),
        "CREATE" => Ok(2),
        "MODIFY" => Ok(3),
        "VALUE" => Ok(4),
        _ => Err(Failure::new(BAD_FEATURE, format!("bad sort target {word}"))),
    }
}
