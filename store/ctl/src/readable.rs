//! Decodes stored JSON and Kubernetes protobuf for display, without `managedFields`.
//!
//! That is the default on a terminal only. A pipe gets values as they are stored, as from etcdctl.

use std::io::IsTerminal;

use serde_json::Value;

use super::exact_json;
pub use super::flags::Decoder;
use super::flags::Flags;
use super::json_patch::{self, Step};

/// An apiserver's encrypted values begin with this, then `provider:version:key name:`.
const ENCRYPTED: &[u8] = b"k8s:enc:";

#[derive(Debug, Default, clap::Args)]
pub struct ValueFlags {
    /// Print values as they are stored (the default in a pipe)
    #[arg(long, env = "ETCDCTL_RAW")]
    pub raw: bool,
    /// Decode JSON and Kubernetes objects (the default on a terminal). Overrides --raw
    #[arg(long)]
    pub pretty: bool,
    /// Keep metadata.managedFields in decoded values
    #[arg(long)]
    pub show_managed_fields: bool,
}

impl ValueFlags {
    /// Whether the simple format decodes values.
    pub fn is_pretty(&self, flags: &Flags) -> bool {
        self.pretty || (!self.raw && !flags.hex && std::io::stdout().is_terminal())
    }

    pub fn readable(&self, flags: &Flags) -> Readable {
        Readable { decoder: flags.decoder, show_managed_fields: self.show_managed_fields }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Readable {
    decoder: Option<Decoder>,
    show_managed_fields: bool,
}

impl Readable {
    /// The whole object or array in `bytes`, if they hold one.
    pub fn decode(self, bytes: &[u8]) -> Option<Value> {
        let value = exact_json::parse(bytes).or_else(|| self.decoder?(bytes))?;
        (value.is_object() || value.is_array()).then_some(value)
    }

    /// The same without the hidden parts.
    pub fn shown(self, bytes: &[u8]) -> Option<Value> {
        let mut value = self.decode(bytes)?;
        if !self.show_managed_fields
            && let Some(Value::Object(metadata)) = value.get_mut("metadata")
        {
            metadata.remove("managedFields");
        }
        Some(value)
    }

    /// Any value as text that is safe for a terminal.
    pub fn text(self, bytes: &[u8]) -> String {
        if let Some(rest) = bytes.strip_prefix(ENCRYPTED) {
            let provider = printable(rest.split(|byte| *byte == b':').next().unwrap_or_default());
            return format!(
                "({} bytes, encrypted by the apiserver with {provider}; --raw prints them)",
                bytes.len()
            );
        }
        self.shown(bytes).map_or_else(|| printable(bytes), |value| printable(format!("{value:#}").as_bytes()))
    }

    /// Indented lines that say how `old` became `new`. `None` stands for a key that does not exist.
    pub fn difference(self, old: Option<&[u8]>, new: Option<&[u8]>) -> String {
        if old.is_some() && old == new {
            return "    (the same value)\n".to_owned();
        }
        let shown = |bytes: Option<&[u8]>| self.shown(bytes?);
        let (Some(before), Some(after)) = (shown(old), shown(new)) else {
            return self.lines('-', old) + &self.lines('+', new);
        };
        let steps = json_patch::steps(&before, &after);
        if steps.is_empty() {
            let whole = |bytes: Option<&[u8]>| self.decode(bytes?);
            let note = if whole(old) == whole(new) { "the same value" } else { "only managedFields changed" };
            return format!("    ({note})\n");
        }
        steps.iter().map(|step: &Step| printable(format!("    {step}\n").as_bytes())).collect()
    }

    fn lines(self, sign: char, bytes: Option<&[u8]>) -> String {
        self.text(bytes.unwrap_or_default()).lines().map(|line| format!("  {sign} {line}\n")).collect()
    }
}

/// Escapes invalid UTF-8, and control characters other than line feed and tab.
pub fn printable(bytes: &[u8]) -> String {
    let mut out = String::new();
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            if letter.is_control() && !matches!(letter, '\n' | '\t') {
                out.extend(letter.to_string().as_bytes().escape_ascii().map(char::from));
            } else {
                out.push(letter);
            }
        }
        out.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_value_becomes_text() {
        let decoder: Decoder = |bytes| (bytes == b"k8s\0pod").then(|| serde_json::json!({"kind": "Pod"}));
        let readable = Readable { decoder: Some(decoder), show_managed_fields: false };
        for (bytes, want) in [
            (&b"1.50"[..], "1.50"),
            (b"k8s\0pod", "{\n  \"kind\": \"Pod\"\n}"),
            (b"k8s\0\xff\x1b[2J", r"k8s\x00\xff\x1b[2J"),
            (
                b"k8s:enc:aescbc:v1:a:\xff",
                "(21 bytes, encrypted by the apiserver with aescbc; --raw prints them)",
            ),
        ] {
            assert_eq!(readable.text(bytes), want);
        }
    }
}
