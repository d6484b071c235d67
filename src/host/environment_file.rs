//! Gives a machine's subcommands the variables that systemd gives its service, such as the credentials for S3.
//!
//! Variables that are already set win. The syntax is that of systemd's `EnvironmentFile=`: nothing is expanded.

#![expect(clippy::disallowed_methods, reason = "runs before the runtime starts")]

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::iter::Peekable;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::str::Chars;

use anyhow::{Context, Result};

pub const FILE: &str = "/etc/balsa/environment";

/// Executes this binary again if variables are missing, because safe code cannot change its own environment.
pub fn load(command: &clap::Command) -> Result<()> {
    let words: Vec<_> = std::env::args_os().collect();
    if !words.get(1).and_then(|name| command.find_subcommand(name)).is_some_and(is_of_machine) {
        return Ok(());
    }
    let text = match std::fs::read(FILE) {
        // Users without root can still read the help and check their own files.
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
            return Ok(());
        }
        read => read.with_context(|| format!("read {FILE}"))?,
    };
    let is_set = |name: &str| std::env::var_os(name).is_some();
    let mut missing = parse(&String::from_utf8_lossy(&text));
    missing.retain(|name, _| !is_set(name));
    // A session token belongs to its key.
    if is_set("AWS_ACCESS_KEY_ID") {
        missing.remove("AWS_SESSION_TOKEN");
    }
    // The service's configuration file and token must not reach another data directory.
    if words.iter().any(|word| word.as_encoded_bytes().starts_with(b"--data-dir")) {
        missing.retain(|name, _| !name.starts_with("BALSA_"));
    }
    if missing.is_empty() {
        return Ok(());
    }
    let program =
        std::env::current_exe().ok().filter(|path| path.exists()).unwrap_or("/proc/self/exe".into());
    Err(Command::new(program).arg0(&words[0]).args(&words[1..]).envs(missing).exec())
        .with_context(|| format!("apply the variables of {FILE}"))
}

fn is_of_machine(command: &clap::Command) -> bool {
    command.get_arguments().any(|arg| arg.get_env().is_some_and(|name| name == "BALSA_CONFIG"))
        || command.get_subcommands().any(is_of_machine)
}

/// Skips lines that are not assignments, as systemd does.
pub fn parse(text: &str) -> BTreeMap<String, String> {
    let (mut rest, mut variables) = (text.chars().peekable(), BTreeMap::new());
    while let Some(first) = rest.find(|next| !next.is_whitespace()) {
        let ends = if "#;".contains(first) { "\n" } else { "=\n" };
        let mut name = String::from(first);
        name.extend(std::iter::from_fn(|| rest.next_if(|next| !ends.contains(*next))));
        if rest.next() == Some('=') {
            let (name, value) = (name.trim_end(), value(&mut rest));
            if !first.is_ascii_digit() && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_') {
                variables.insert(name.to_owned(), value);
            }
        }
    }
    variables
}

/// Quotes count only before the first unquoted character.
fn value(rest: &mut Peekable<Chars<'_>>) -> String {
    let mut value = String::new();
    while let Some(next) = rest.next_if(|next| " \t'\"".contains(*next)) {
        match next {
            '\'' => value.extend(rest.by_ref().take_while(|next| *next != '\'')),
            '"' => double_quoted(rest, &mut value),
            _ => {}
        }
    }
    let mut kept = value.len();
    while let Some(next) = rest.next().filter(|next| *next != '\n') {
        value.extend(if next == '\\' { rest.next().filter(|next| *next != '\n') } else { Some(next) });
        if !next.is_ascii_whitespace() {
            kept = value.len();
        }
    }
    value.truncate(kept);
    value
}

fn double_quoted(rest: &mut Peekable<Chars<'_>>, value: &mut String) {
    while let Some(next) = rest.next().filter(|next| *next != '"') {
        match rest.next_if(|escaped| next == '\\' && "\"\\`$\n".contains(*escaped)) {
            Some('\n') => {}
            escaped => value.push(escaped.unwrap_or(next)),
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn values_are_read_as_systemd_reads_them() {
        for (text, value) in [
            ("A=1\n A = b/c+d== \r\n", "b/c+d=="),
            ("# B='\n; C=1\nnothing\nexport D=1\n1E=1\nA=", ""),
            ("A=$HOME 'x' # y", "$HOME 'x' # y"),
            ("A=' x\\\n' ", " x\\\n"),
            (r#"A="\"\n\$""#, r#""\n$"#),
            ("A=x\\\ny\\ ", "xy "),
        ] {
            assert_eq!(Vec::from_iter(super::parse(text)), [("A".to_owned(), value.to_owned())], "{text}");
        }
    }
}
