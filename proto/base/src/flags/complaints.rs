//! All that is wrong with a command line, at once.
//!
//! clap ends at the first mistake. The flag that it names is taken out and the rest is read again, until nothing is wrong
//! or the mistake is no single flag's.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, FromArgMatches};

/// What the words say.
///
/// # Errors
///
/// One error with all mistakes, a line each; help and version come as clap's own.
pub fn parse<T: FromArgMatches>(mut command: Command, mut words: Vec<OsString>) -> Result<T, clap::Error> {
    let mut complaints = Vec::new();
    let last = loop {
        let error = match command.try_get_matches_from_mut(&words) {
            Ok(matches) => match T::from_arg_matches(&matches) {
                Ok(value) if complaints.is_empty() => {
                    if let Some((name, flags)) = matches.subcommand()
                        && let Some(subcommand) = command.find_subcommand(name)
                    {
                        crate::zpages::record(name, subcommand, flags);
                    }
                    return Ok(value);
                }
                Ok(_) => break None,
                Err(error) => break Some(error),
            },
            Err(error) => error,
        };
        let Some(flag) = culprit(&error) else { break Some(error) };
        if !take_out(&mut words, &flag) {
            break Some(error);
        }
        complaints.push(text(&error, &flag));
    };
    match last {
        Some(error) if complaints.is_empty() => return Err(error),
        Some(error) => complaints.push(first_part(&error)),
        None => {}
    }
    Err(clap::Error::raw(ErrorKind::InvalidValue, complaints.join("\n") + "\n"))
}

/// Everything that an error says, without the usage that follows it.
pub fn first_part(error: &clap::Error) -> String {
    let text = error.to_string();
    let end = text.find("\n\n").unwrap_or(text.len());
    text[..end].trim_start_matches("error: ").trim_end().to_owned()
}

/// The flag that is unknown, or whose value is wrong.
fn culprit(error: &clap::Error) -> Option<String> {
    let kinds = [ErrorKind::UnknownArgument, ErrorKind::InvalidValue, ErrorKind::ValueValidation];
    let named = match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::String(named)) if kinds.contains(&error.kind()) => named,
        _ => return None,
    };
    // `--flag <VALUE>`, `--flag[=<VALUE>]`
    named.split([' ', '=', '[']).next().filter(|flag| flag.starts_with('-')).map(str::to_owned)
}

fn text(error: &clap::Error, flag: &str) -> String {
    if error.kind() != ErrorKind::UnknownArgument {
        return first_part(error);
    }
    match error.get(ContextKind::SuggestedArg) {
        Some(ContextValue::String(similar)) => format!("unknown flag: {flag}; there is {similar}"),
        _ => format!("unknown flag: {flag}"),
    }
}

/// With the value that follows it. False if it is not there.
fn take_out(words: &mut Vec<OsString>, flag: &str) -> bool {
    let is_it = |word: &OsString| {
        let rest = word.to_str().and_then(|word| word.strip_prefix(flag));
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('='))
    };
    let before = words.len();
    while let Some(at) = words.iter().position(is_it) {
        let has_value = words[at].len() > flag.len();
        words.remove(at);
        let is_flag = |word: &OsString| word.to_str().is_some_and(|word| word.starts_with('-'));
        if !has_value && words.get(at).is_some_and(|next| !is_flag(next)) {
            words.remove(at);
        }
    }
    words.len() < before
}

#[cfg(test)]
mod tests {
    use clap::{Args, Parser, Subcommand};

    use super::super::refused::{Refusal, Refused, Table, no};
    use super::*;

    #[derive(Debug)]
    struct Stock;

    impl Table for Stock {
        const REFUSALS: &'static [&'static [Refusal]] =
            &[&[no("profiling", &["false"], "there are no Go profiles")], &[no("old", &[""], "use --port")]];
    }

    #[derive(Debug, Parser)]
    struct Cli {
        #[command(subcommand)]
        verb: Verb,
    }

    #[derive(Debug, Subcommand)]
    enum Verb {
        Serve(Serve),
    }

    #[derive(Debug, Args)]
    struct Serve {
        #[command(flatten)]
        _refused: Refused<Stock>,
        #[arg(long, default_value_t = 1)]
        port: u16,
        #[arg(long, num_args = 0..=1, default_missing_value = "true", default_value_t = false,
              action = clap::ArgAction::Set, value_parser = super::super::value::boolean)]
        open: bool,
    }

    fn read(line: &str) -> Result<Serve, String> {
        use clap::CommandFactory;
        let words = line.split(' ').map(OsString::from).collect();
        let Verb::Serve(serve) = parse::<Cli>(Cli::command(), words)
            .map_err(|error| error.to_string().trim_start_matches("error: ").to_owned())?
            .verb;
        Ok(serve)
    }

    #[test]
    fn everything_wrong_is_said_at_once() {
        let line = "balsa serve --port=x --nosuch 5 --profiling --other=a --old --open=maybe --port 7";
        let expected = "\
invalid value 'x' for '--port <PORT>': invalid digit found in string
unknown flag: --nosuch
unknown flag: --other
invalid value 'maybe' for '--open [<OPEN>]': not true or false
--profiling=true is not supported: there are no Go profiles
--old=true is not supported: use --port
";
        assert_eq!(read(line).expect_err("refused"), expected);
    }

    #[test]
    fn what_happens_anyway_is_taken() {
        let serve = read("balsa serve --profiling=false --open --port 7").expect("nothing is wrong");
        assert_eq!((serve.port, serve.open), (7, true));
        assert!(!read("balsa serve --open=F").expect("a spelling of Go's").open);
    }

    #[test]
    fn other_errors_are_claps_own() {
        assert!(read("balsa nosuch").expect_err("refused").contains("unrecognized subcommand"));
        assert!(read("balsa serve --help").expect_err("help").contains("Usage:"));
    }
}
