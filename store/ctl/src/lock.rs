//! `lock` holds a lock until a signal arrives, or while a command runs.
//!
//! As in etcdctl, a signal fails the wait for the lock, and does not affect a command that runs.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::ExitStatus;

use super::failure::{BAD_ARGS, Failure};
use super::flags::Flags;
use super::session::Session;
use super::turn::Place;
use super::{Answer, connect, print, raw_word, signal};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// The name of the lock, optionally followed by a command to run while holding it
    #[arg(value_name = "LOCKNAME [EXEC-COMMAND ARG...]", value_parser = raw_word::parser())]
    words: Vec<String>,
    /// The command to run; put it after `--` if it has flags of its own
    #[arg(last = true, value_name = "EXEC-COMMAND ARG", value_parser = raw_word::parser())]
    rest: Vec<String>,
    /// Seconds after which the lock is released if this process dies
    #[arg(long, default_value_t = 10)]
    ttl: i64,
}

pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
    let Some((name, command)) = args.words.split_first() else {
        return Err(Failure::bad_args("lock takes a lock name argument and an optional command to execute"));
    };
    let command: Vec<String> = command.iter().chain(&args.rest).cloned().collect();
    let connection = connect::patiently(flags).await?;
    let session = Session::open(flags, connection.clone(), args.ttl).await?;
    let stop = signal::asked_to_stop();
    let mut place = Place::take(flags, connection, name, session.lease(), "").await?;
    let done = tokio::select! {
        done = hold(flags, &mut place, &command, stop) => done,
        () = session.lost() => return Err(Failure::error("session expired")),
    };
    let released = place.release(flags, session).await;
    done.and(released)
}

async fn hold(
    flags: &Flags,
    place: &mut Place,
    command: &[String],
    stop: impl Future<Output = ()>,
) -> Result<(), Failure> {
    let mut stop = std::pin::pin!(stop);
    let response = tokio::select! {
        biased;
        () = &mut stop => return Err(signal::canceled()),
        response = place.acquire(flags) => response?,
    };
    let [program, args @ ..] = command else {
        print(flags, &Answer::Get { response, value_only: false })?;
        stop.await;
        return Ok(());
    };
    let ran = tokio::process::Command::new(raw_word::os_string(program))
        .args(args.iter().map(|word| raw_word::os_string(word)))
        .env("ETCD_LOCK_KEY", OsStr::from_bytes(place.key()))
        .env("ETCD_LOCK_REV", place.revision().to_string())
        // The command must not go on once the session, and with it the lock, is lost.
        .kill_on_drop(true)
        .status()
        .await;
    match ran {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(failed(status)),
        Err(_) => Err(Failure::error(format!("exec: {program:?}: executable file not found in $PATH"))),
    }
}

/// The command's own exit code.
fn failed(status: ExitStatus) -> Failure {
    match status.code() {
        Some(code) => Failure::new(u8::try_from(code).unwrap_or(BAD_ARGS), format!("exit status {code}")),
        None => Failure::error(status.to_string()),
    }
}
