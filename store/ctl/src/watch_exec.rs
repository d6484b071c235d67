//! Runs a command for each watch event.
//! The event is in its environment. A command that fails ends the watch.

use balsa_wire::etcd::etcdserverpb::WatchResponse;
use tokio::process::Command;

use super::failure::Failure;
use super::raw_word;

pub async fn run(exec: &[String], response: &WatchResponse) -> Result<(), Failure> {
    let [program, args @ ..] = exec else { return Ok(()) };
    for event in &response.events {
        let Some(kv) = &event.kv else { continue };
        let kind = if event.r#type == 0 { "PUT" } else { "DELETE" };
        let mut command = Command::new(raw_word::os_string(program));
        command
            .args(args.iter().map(|word| raw_word::os_string(word)))
            .env(
                "ETCD_WATCH_REVISION",
                response.header.as_ref().map_or(0, |header| header.revision).to_string(),
            )
            .env("ETCD_WATCH_EVENT_TYPE", format!("{kind:?}"))
            .env("ETCD_WATCH_KEY", quoted(&kv.key))
            .env("ETCD_WATCH_VALUE", quoted(&kv.value));
        let error = match command.status().await {
            Ok(status) if status.success() => continue,
            Ok(status) => status.to_string(),
            Err(error) => error.to_string(),
        };
        eprintln!("command {exec:?} error ({error})");
        return Err(Failure::said());
    }
    Ok(())
}

/// In quotes, with the escapes of Go's `%q` for control characters and for bytes that are not UTF-8.
fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        text.extend(chunk.valid().chars().map(escaped));
        text.extend(chunk.invalid().iter().map(|byte| format!("\\x{byte:02x}")));
    }
    text + "\""
}

fn escaped(c: char) -> String {
    match c {
        '"' | '\\' => format!("\\{c}"),
        '\x07'..='\r' => format!("\\{}", char::from(b"abtnvfr"[c as usize - 7])),
        _ if c.is_ascii_control() => format!("\\x{:02x}", u32::from(c)),
        _ if c.is_control() => format!("\\u{:04x}", u32::from(c)),
        _ => c.to_string(),
    }
}
