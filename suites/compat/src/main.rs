//! Reads rustdoc's JSON for `./dev compat`.

mod api;
mod merge;
mod signature;
mod types;

use std::io::{BufWriter, Write};
use std::path::Path;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use api::Api;

fn main() -> Result<()> {
    let words = Vec::from_iter(std::env::args().skip(1));
    match &words[..] {
        [verb, files @ ..] if verb == "merge" => {
            let crates = files.iter().map(|file| read(file.as_ref())).collect::<Result<_>>()?;
            let mut out = BufWriter::new(std::io::stdout().lock());
            serde_json::to_writer(&mut out, &merge::merge(crates)?)?;
            Ok(out.flush()?)
        }
        [verb, released, current] if verb == "types" => {
            for change in types::changes(&load(released.as_ref())?, &load(current.as_ref())?) {
                println!("{change}");
            }
            Ok(())
        }
        _ => bail!(
            "usage: balsa-compat merge OUTER.json INNER.json… | balsa-compat types RELEASED-DIR CURRENT-DIR"
        ),
    }
}

fn load(folder: &Path) -> Result<Api> {
    let mut crates = Vec::new();
    for entry in folder.read_dir().with_context(|| format!("list {}", folder.display()))? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "json") {
            crates.push(api::without_implied_impls(read(&path)?));
        }
    }
    Api::new(crates)
}

fn read(path: &Path) -> Result<Value> {
    Ok(serde_json::from_slice(&std::fs::read(path).with_context(|| format!("read {}", path.display()))?)?)
}
