//! Judges a history in which a read misses an acknowledged write (docs/reference/rust-api.md).

use anyhow::Result;

const HISTORY: &str = r#"
{"start":1.0,"end":1.1,"op":"write","key":"a","value":1,"result":"ok"}
{"start":2.0,"end":2.1,"op":"write","key":"a","value":2,"result":"ok"}
{"start":3.0,"end":3.1,"op":"read","key":"a","value":1,"result":"ok"}
"#;

fn main() -> Result<()> {
    let (_history, verdict) = balsa_chaos_engine::outside::judge(HISTORY)?;
    println!("{}", verdict.text());
    Ok(())
}
