//! The commands that last, under signals and restarts of the server. etcdctl runs the same tests, so it is the judge.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader};
use std::os::unix::ffi::OsStrExt;
use std::process::{Child, ChildStdout, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::Stock;
use crate::harness::{PATIENCE, balsactl, eventually};

fn programs() -> [&'static str; 2] {
    ["etcdctl", balsactl()]
}

fn command(program: &str, server: &Stock) -> Command {
    let mut command = Command::new(program);
    command.env("ETCDCTL_API", "3").env("ETCDCTL_ENDPOINTS", &server.endpoint).stdin(Stdio::null());
    command
}

fn output(server: &Stock, args: &[&str]) -> String {
    let output = command("etcdctl", server).args(args).output().unwrap();
    assert!(output.status.success(), "{args:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn queue_length(server: &Stock, name: &str) -> usize {
    output(server, &["get", "--prefix", "--keys-only", &format!("{name}/")]).split_whitespace().count()
}

/// Killed when it is dropped.
struct Running(Child, BufReader<ChildStdout>);

impl Running {
    fn start(program: &str, server: &Stock, args: &[&str]) -> Self {
        let mut child = command(program, server).args(args).stdout(Stdio::piped()).spawn().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        Running(child, stdout)
    }

    /// Empty at the end of the output.
    fn line(&mut self) -> String {
        let mut line = String::new();
        self.1.read_line(&mut line).unwrap();
        line.trim_end().to_owned()
    }

    fn terminate(&self) {
        kill(Pid::from_raw(self.0.id() as i32), Signal::SIGTERM).unwrap();
    }

    fn exit_code(&mut self) -> Option<i32> {
        self.0.wait().unwrap().code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // It has usually ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_signal_fails_a_waiter_and_releases_a_holder() {
    let server = Stock::start().await;
    let rows: [(&[&str], &[&str]); 2] =
        [(&["lock", "q"], &["lock", "q", "echo", "ran"]), (&["elect", "q", "a"], &["elect", "q", "b"])];
    for program in programs() {
        for (holding, waiting) in rows {
            let mut holder = Running::start(program, &server, holding);
            assert!(holder.line().starts_with("q/"));
            let mut waiter = Running::start(program, &server, waiting);
            eventually("the second one waits", PATIENCE, async || queue_length(&server, "q") == 2).await;
            waiter.terminate();
            assert_eq!(
                (waiter.exit_code(), waiter.line()),
                (Some(1), String::new()),
                "{program} {waiting:?}"
            );
            holder.terminate();
            assert_eq!(
                (holder.exit_code(), queue_length(&server, "q")),
                (Some(0), 0),
                "{program} {holding:?}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_under_a_lock_outlives_a_signal_and_a_restart_of_the_server() {
    let mut server = Stock::start().await;
    for program in programs() {
        let dir = tempfile::tempdir().unwrap();
        let script =
            format!("echo began; while [ -d {} ]; do sleep 0.05; done; echo ended", dir.path().display());
        let mut lock =
            Running::start(program, &server, &["lock", "--ttl=600", "q", "--", "sh", "-c", &script]);
        assert_eq!(lock.line(), "began");
        lock.terminate();
        server.end();
        server.start_again().await;
        assert_eq!(queue_length(&server, "q"), 1, "{program}");
        drop(dir);
        assert_eq!((lock.line(), lock.exit_code()), ("ended".to_owned(), Some(0)), "{program}");
        assert_eq!(queue_length(&server, "q"), 0, "{program}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_waiter_whose_lease_is_revoked_does_not_run_its_command() {
    let server = Stock::start().await;
    let mut holder = Running::start(balsactl(), &server, &["lock", "q"]);
    let held = holder.line();
    let mut waiter = Running::start(balsactl(), &server, &["lock", "--ttl=600", "q", "echo", "ran"]);
    eventually("the second one waits", PATIENCE, async || queue_length(&server, "q") == 2).await;
    let keys = output(&server, &["get", "--prefix", "--keys-only", "q/"]);
    let waiting = keys.split_whitespace().find(|key| *key != held).unwrap();
    output(&server, &["lease", "revoke", &waiting["q/".len()..]]);
    holder.terminate();
    assert_eq!((waiter.line(), waiter.exit_code()), (String::new(), Some(1)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keep_alive_goes_on_after_a_restart_of_the_server() {
    let mut server = Stock::start().await;
    let granted = output(&server, &["lease", "grant", "15"]);
    let id = granted.split_whitespace().nth(1).unwrap();
    let mut renewing = Running::start(balsactl(), &server, &["lease", "keep-alive", id]);
    assert!(renewing.line().contains("keepalived"));
    server.end();
    server.start_again().await;
    assert!(renewing.line().contains("keepalived"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_watch_gives_any_bytes_to_its_command_and_ends_when_it_fails() {
    let server = Stock::start().await;
    let (key, value) = (OsStr::from_bytes(b"k\xff"), OsStr::from_bytes(b"\xfe\x01\"\xc3\xa4"));
    assert!(command(balsactl(), &server).arg("put").args([key, value]).output().unwrap().status.success());
    for program in programs() {
        let script = r#"printf '%s %s' "$ETCD_WATCH_KEY" "$ETCD_WATCH_VALUE"; exit 3"#;
        let mut watch = command(program, &server);
        let output =
            watch.args(["watch", "--rev=1"]).arg(key).args(["--", "sh", "-c", script]).output().unwrap();
        let last_line = String::from_utf8_lossy(&output.stdout).lines().last().map(str::to_owned);
        assert_eq!(last_line.as_deref(), Some(r#""k\xff" "\xfe\x01\"ä""#), "{program}");
        assert_eq!(output.status.code(), Some(1), "{program}");
    }
}
