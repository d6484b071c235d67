//! Collects the output of read-only commands, and the ends of log files.
//!
//! Files are read by `tail`, because a process can be abandoned when a disk hangs. No command prints the arguments or the
//! environment of other processes. Output that can quote other text is reduced by [`logs`] or [`status`].

use std::collections::VecDeque;
use std::ffi::OsStr;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;

use super::{Entry, logs, phrases, status};
use crate::cluster::status::survey::within;
use crate::host::layout::Layout;
use crate::host::process::Process;

/// The end of a longer output is kept.
const OUTPUT_BYTES: usize = 8 << 20;
/// The machine may be overloaded already.
const PARALLEL: usize = 4;

pub const OWN_LOG: &str = "logs/balsa.log";
const JOURNAL_FLAGS: &str = "--no-pager --quiet --all -o short-iso -n 20000 -u balsa.service -u balsa@*";
const NAME_THE_LOG: &str = "name its file with --log, or pipe it into --log -";

/// Their output is copied as it is.
const COMMANDS: &[(&str, &str)] = &[
    ("versions/kernel.txt", "uname -a"),
    ("versions/os.txt", "cat /etc/os-release"),
    ("versions/containerd.txt", "containerd --version"),
    ("versions/runc.txt", "runc --version"),
    ("versions/nft.txt", "nft --version"),
    (
        "host/units.txt",
        "systemctl show balsa.service balsa@* -p Id,ActiveState,SubState,Result,NRestarts,ExecMainStatus",
    ),
    ("host/clock.txt", "timedatectl"),
    ("host/disks.txt", "df --local --human-readable --output"),
    ("host/cgroups.txt", "findmnt -t cgroup,cgroup2"),
    ("host/load.txt", "grep -rs . /proc/uptime /proc/loadavg /proc/meminfo /proc/swaps /proc/pressure"),
    ("host/modules.txt", "cat /proc/modules"),
    ("host/processes.txt", "ps -eo pid,ppid,stat,etime,pcpu,rss,comm"),
    ("network/addresses.txt", "ip -details -statistics address"),
    ("network/routes.txt", "ip route show table all"),
    ("network/routing-rules.txt", "ip rule"),
    ("network/neighbours.txt", "ip neighbour"),
    ("network/listeners.txt", "ss -lntup"),
    ("network/nftables.txt", "nft list ruleset"),
    ("network/iptables.txt", "iptables-save -c"),
    ("network/ip6tables.txt", "ip6tables-save -c"),
    ("network/ipvs.txt", "cat /proc/net/ip_vs"),
    ("network/resolv.conf", "cat /etc/resolv.conf"),
    ("network/cni.txt", "ls -l /etc/cni/net.d"),
    ("network/sysctl.txt", "sysctl -a -r forward|rp_filter|bridge-nf|conntrack_(max|count)"),
];

/// Turns the output of a command into the text for the bundle.
type Reduce = fn(&str) -> Result<String>;

pub async fn collect(layout: &Layout, log: Option<&Path>, patience: Duration) -> Vec<Entry> {
    let own = Process::own().file("exe");
    let data_dir = &layout.data_dir;
    let balsa = |flags: &str| {
        let mut command = command(&own, flags, std::slice::from_ref(data_dir));
        command.arg0("balsa");
        command
    };
    let whole: Reduce = |text| Ok(text.to_owned());
    let folders =
        [data_dir.clone(), layout.pki_dir(), layout.member_dir(), layout.programs_dir(), layout.apply_dir()];
    let mut commands: Vec<(&str, Command, Reduce)> = vec![
        ("status.txt", balsa("status --data-dir"), status::of_text),
        ("status.json", balsa("status -o json --data-dir"), status::of_json),
        ("versions/balsa.txt", command(&own, "--version", &[]), whole),
        ("machine/report.json", tail(layout.report_file()), status::of_json),
        ("machine/files.txt", command("ls", "-lAH --full-time", &folders), whole),
        ("logs/kernel.log", command("dmesg", "--time-format=iso", &[]), logs::of_foreign),
        (
            "logs/containerd.log",
            tail(layout.runtime_dir().join("containerd/containerd.log")),
            logs::of_foreign,
        ),
        ("logs/upgrade.log", tail(crate::cluster::upgrade::Programs::of(layout).log_file()), logs::of_balsa),
    ];
    commands.extend(COMMANDS.iter().map(|&(name, line)| {
        let (program, flags) = line.split_once(' ').unwrap_or((line, ""));
        (name, command(program, flags, &[]), whole)
    }));
    let outputs = futures::stream::iter(commands).map(|(name, command, reduce)| async move {
        (name.to_owned(), within(patience, output(command)).await.and_then(|text| reduce(&text)))
    });
    let (mut entries, own_log): (Vec<Entry>, _) =
        tokio::join!(outputs.buffer_unordered(PARALLEL).collect(), within(patience, own_log(layout, log)));
    entries.push((OWN_LOG.to_owned(), own_log.and_then(|text| logs::of_balsa(&text))));
    entries
}

/// Balsa logs to its standard error, which is the journal only under systemd.
async fn own_log(layout: &Layout, given: Option<&Path>) -> Result<String> {
    if let Some(path) = given {
        let mut tail = tail(path.to_owned());
        tail.stdin(Stdio::inherit());
        return output(tail).await;
    }
    if let Ok(Some(process)) = Process::find(layout)
        && let Ok(stderr) = process.file("fd/2").metadata()
    {
        if stderr.is_file() {
            return output(tail(process.file("fd/2"))).await;
        }
        // The journal could only have the lines of an earlier start.
        ensure!(stderr.file_type().is_socket(), "Balsa logs to a pipe or a terminal: {NAME_THE_LOG}");
    }
    let journal = output(command("journalctl", JOURNAL_FLAGS, &[])).await;
    let journal = journal.with_context(|| format!("the journal cannot be read: {NAME_THE_LOG}"))?;
    ensure!(!journal.trim().is_empty(), "the journal does not have Balsa's log: {NAME_THE_LOG}");
    Ok(journal)
}

/// The extra byte makes [`end_of`] drop the line that was cut.
fn tail(path: PathBuf) -> Command {
    command("tail", &format!("-c {} --", OUTPUT_BYTES + 1), &[path])
}

fn command(program: impl AsRef<OsStr>, flags: &str, paths: &[PathBuf]) -> Command {
    let mut command = Command::new(program);
    command.args(flags.split_whitespace()).args(paths).env("LC_ALL", "C").env_remove("BALSA_CONFIG");
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

/// Output counts even if the command fails, as `balsa status` does when it finds a problem.
async fn output(mut command: Command) -> Result<String> {
    let mut child =
        command.spawn().with_context(|| format!("run {}", command.as_std().get_program().display()))?;
    let (out, err) = child.stdout.take().zip(child.stderr.take()).context("the command has no pipes")?;
    let (out, err, status) = tokio::try_join!(end_of(out), end_of(err), child.wait())?;
    ensure!(status.success() || !out.is_empty(), "{status}: {}", phrases::of_foreign(&err));
    Ok(out)
}

/// Keeps only whole lines, because half a line could be taken for a line of another kind.
async fn end_of(mut source: impl AsyncRead + Unpin) -> std::io::Result<String> {
    let (mut kept, mut chunk, mut is_cut) = (VecDeque::<u8>::new(), vec![0_u8; 64 << 10], false);
    while let count @ 1.. = source.read(&mut chunk).await? {
        kept.extend(&chunk[..count]);
        let excess = kept.len().saturating_sub(OUTPUT_BYTES);
        is_cut |= excess > 0;
        kept.drain(..excess);
    }
    let text = String::from_utf8_lossy(kept.make_contiguous());
    Ok(match is_cut {
        true => format!("[earlier lines are left out]\n{}", text.split_once('\n').unwrap_or_default().1),
        false => text.into_owned(),
    })
}

#[cfg(test)]
mod tests {
    #[tokio::test]
    async fn a_long_output_keeps_its_last_whole_lines() {
        let text = "x".repeat(super::OUTPUT_BYTES) + "\nlast\n";
        assert_eq!(super::end_of(text.as_bytes()).await.unwrap(), "[earlier lines are left out]\nlast\n");
    }
}
