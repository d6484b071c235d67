//! balsactl: etcdctl's commands, flags and output, for our store and for any stock etcd; and more. One verb per file.
//!
//! A verb asks the server over the etcd v3 API and gives an [`Answer`]; [`display`] knows how each answer looks in each
//! format. What goes wrong is a [`Failure`]: a sentence on stderr and etcdctl's exit code.
//! Source of flags and texts: etcd 3.4–3.6 `etcdctl/ctlv3`; where the two differ, 3.6 (`docs/reference/balsactl.md` lists where).

pub mod alarm;
mod archive;
pub mod auth;
pub mod bench;
pub mod check;
pub mod compaction;
mod compat;
pub mod completion;
pub mod connect;
pub mod defrag;
pub mod del;
pub mod diff;
pub mod display;
pub mod downgrade;
pub mod elect;
pub mod endpoint;
mod exact_json;
pub mod failure;
pub mod flags;
pub mod get;
pub mod go_flags;
pub mod hashkv;
pub mod history;
pub mod inspect;
pub mod json_patch;
pub mod lease;
pub mod load;
pub mod lock;
pub mod member;
pub mod member_status;
pub mod mirror;
pub mod move_leader;
pub mod offline;
mod past;
pub mod progress;
pub mod put;
mod raw_word;
pub mod readable;
mod renewals;
pub mod report;
pub mod role;
pub mod session;
pub mod signal;
pub mod snapshot;
mod subcommand;
pub mod terminal;
pub mod tls;
pub mod tls_mistakes;
pub mod top;
pub mod turn;
pub mod txn;
pub mod txn_syntax;
pub mod user;
pub mod verify;
pub mod version;
pub mod watch;
pub mod watch_exec;
pub mod writer;

use std::process::ExitCode;

use balsa_base::flags::duration;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{FromArgMatches, Parser};

pub use compat::{main, verbs, watch_interactive};
pub use display::{Answer, Display};
pub use failure::Failure;
pub use flags::Flags;
use subcommand::Subcommand;

#[derive(Debug, Parser)]
#[command(
    name = "balsactl",
    bin_name = "balsactl",
    about = "Read, write and administer a Balsa store or an etcd cluster, with etcdctl's commands and flags",
    disable_version_flag = true
)]
#[command(arg_required_else_help = true)]
struct Cli {
    #[command(flatten)]
    flags: Flags,
    #[command(subcommand)]
    verb: Subcommand,
}

/// The command line, for man pages and shell completion.
pub fn command() -> clap::Command {
    go_flags::command::<Cli>()
}

/// The whole program, with `decoder` for values that are not JSON.
pub fn main_with(decoder: flags::Decoder) -> ExitCode {
    let command = command();
    let words = go_flags::flags_last(&command, std::env::args_os().collect());
    let matches = command.try_get_matches_from(words);
    let has_timeout =
        matches.iter().any(|it| it.value_source("command_timeout") != Some(ValueSource::DefaultValue));
    let parsed = matches.and_then(|matches| Cli::from_arg_matches(&matches));
    let cli = match parsed {
        Ok(cli) => cli,
        Err(error) if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            // As etcdctl: a verb that has more below it tells what that is. There is nowhere else to say what fails.
            let _ = say(error.render().to_string());
            return ExitCode::SUCCESS;
        }
        Err(error) => {
            // Help goes to stdout and is no failure.
            let failed = error.use_stderr();
            // There is nowhere else to say it.
            let _ = error.print();
            return if failed { ExitCode::from(failure::ERROR) } else { ExitCode::SUCCESS };
        }
    };
    // A second call finds the provider installed already, which is as good.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("Error: start the runtime: {error}");
            return ExitCode::from(failure::ERROR);
        }
    };
    let done = runtime.block_on(run(cli, has_timeout, decoder));
    // A thread may sit in a read of stdin, which nothing wakes.
    runtime.shutdown_background();
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !failure.text.is_empty() {
                eprintln!("Error: {}", failure.text);
            }
            ExitCode::from(failure.code)
        }
    }
}

async fn run(cli: Cli, has_timeout: bool, decoder: flags::Decoder) -> Result<(), Failure> {
    let Cli { mut flags, verb } = cli;
    flags.resolve()?;
    flags.decoder = Some(decoder);
    if flags.format() == flags::Format::Yaml && !matches!(verb, Subcommand::Get(_)) {
        return Err(Failure::new(failure::BAD_FEATURE, "only get is printed as yaml: use -w json"));
    }
    let outcome = match verb {
        // These take long on a large store, so the default does not limit them.
        Subcommand::Compaction(_) | Subcommand::Snapshot { .. } if has_timeout => {
            let outcome = tokio::time::timeout(flags.command_timeout, subcommand::run(&flags, verb)).await;
            outcome.unwrap_or_else(|_| Err(Failure::deadline()))
        }
        _ => subcommand::run(&flags, verb).await,
    };
    match outcome {
        Ok(()) => Ok(()),
        Err(failure) => Err(flags.plain_endpoints.explain(failure, flags.dial_timeout).await),
    }
}

/// Shows an answer in the format of the flags.
pub fn print(flags: &Flags, answer: &Answer) -> Result<(), Failure> {
    say(Display::new(flags).show(answer)?)
}

/// Writes to stdout. A reader that went away (`| head`) ends the program quietly, as it ends others.
pub fn say(text: impl AsRef<[u8]>) -> Result<(), Failure> {
    use std::io::{ErrorKind, Write};
    let mut out = std::io::stdout().lock();
    let written = out.write_all(text.as_ref()).and_then(|()| out.flush());
    written.map_err(|error| match error.kind() {
        ErrorKind::BrokenPipe => Failure::new(failure::IO, ""),
        _ => Failure::new(failure::IO, error.to_string()),
    })
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;
    use std::os::unix::ffi::OsStringExt;

    use super::*;

    /// Unoptimized, it needs more stack than a test's thread has. The program builds it on its main thread.
    fn command() -> clap::Command {
        std::thread::Builder::new().stack_size(4 << 20).spawn(super::command).unwrap().join().unwrap()
    }

    fn parse(line: &[u8]) -> Result<Cli, clap::Error> {
        let words = [&b"balsactl"[..]].into_iter().chain(line.split(|byte| *byte == b' '));
        let words =
            go_flags::flags_last(&command(), words.map(|word| OsString::from_vec(word.to_vec())).collect());
        Cli::from_arg_matches(&command().try_get_matches_from(words)?)
    }

    #[test]
    fn flags_may_repeat_and_stand_before_the_subcommand() {
        let line = b"--endpoints a --user put --limit -1 --prefix -w json get k --limit=2 --endpoints b,c -w fields --prefix";
        let Cli { flags, verb: Subcommand::Get(get::Get { args: get, .. }) } = parse(line).unwrap() else {
            panic!("it is a get")
        };
        assert_eq!(flags.endpoints, ["a", "b", "c"]);
        assert_eq!((flags.user.as_deref(), flags.write_out.as_str()), (Some("put"), "fields"));
        assert_eq!((get.keys, get.limit, get.prefix), (vec!["k".to_owned()], 2, true));

        let nested = parse(b"--keys lease --hex timetolive 1").unwrap();
        assert!(nested.flags.hex);
        assert!(matches!(
            nested.verb,
            Subcommand::Lease { verb: lease::Verb::Timetolive { keys: true, .. } }
        ));
        assert_eq!(parse(b"--nope get k").unwrap_err().kind(), ErrorKind::UnknownArgument);
        assert_eq!(parse(b"nope get k").unwrap_err().kind(), ErrorKind::InvalidSubcommand);
    }

    #[test]
    fn keys_values_and_commands_may_hold_any_bytes() {
        let Subcommand::Put(args) = parse(b"put k\xff \xc3").unwrap().verb else { panic!("it is a put") };
        let request = put::request(args, false).unwrap();
        assert_eq!((&request.key[..], &request.value[..]), (&b"k\xff"[..], &b"\xc3"[..]));
        let Subcommand::Get(get::Get { args, .. }) = parse(b"get --prefix k\xfe").unwrap().verb else {
            panic!("it is a get")
        };
        assert_eq!(get::request(args).unwrap().range_end, &b"k\xff"[..]);
        let lines: [&[u8]; 8] = [
            b"del \xff",
            b"watch \xff -- echo \xff",
            b"lock \xff echo \xff -- \xff",
            b"elect \xff \xff",
            b"history \xff",
            b"diff 1 2 \xff",
            b"make-mirror --prefix \xff --dest-prefix \xfe there",
            b"role grant-permission r read \xff",
        ];
        for line in lines {
            assert!(parse(line).is_ok(), "{}", line.escape_ascii());
        }
    }

    #[test]
    fn the_command_line_is_well_formed() {
        command().debug_assert();
    }
}
