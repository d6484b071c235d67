//! Collects the output of read-only commands, and the ends of log files.
//!
//! Files are read by `tail`, because a process can be abandoned when a disk hangs. No command prints the arguments or the
//! environment of other processes.

use std::collections::VecDeque;
use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;

use super::Entry;
use crate::cluster::status::survey::within;
use crate::host::layout::Layout;

/// The end of a longer output is kept.
const OUTPUT_BYTES: usize = 8 << 20;
/// The machine may be overloaded already.
const PARALLEL: usize = 4;

const COMMANDS: &[(&str, &str)] = &[
    ("logs/balsa.log", "journalctl --no-pager --all -o short-iso -n 20000 -u balsa.service -u balsa@*"),
    ("logs/kernel.log", "dmesg --time-format=iso"),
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

pub async fn collect(layout: &Layout, patience: Duration) -> Vec<Entry> {
    let (own, data_dir) = (crate::host::process::Process::own().file("exe"), &layout.data_dir);
    let balsa = |flags: &str| {
        let mut command = command(&own, flags, std::slice::from_ref(data_dir));
        command.arg0("balsa");
        command
    };
    // The extra byte makes `end_of` drop the line that was cut.
    let tail = |path: PathBuf| command("tail", &format!("-c {}", OUTPUT_BYTES + 1), &[path]);
    let folders =
        [data_dir.clone(), layout.pki_dir(), layout.member_dir(), layout.programs_dir(), layout.apply_dir()];
    let mut commands = vec![
        ("status.txt", balsa("status --data-dir")),
        ("status.json", balsa("status -o json --data-dir")),
        ("versions/balsa.txt", command(&own, "--version", &[])),
        ("machine/report.json", tail(layout.report_file())),
        ("machine/files.txt", command("ls", "-lAH --full-time", &folders)),
        ("logs/containerd.log", tail(layout.runtime_dir().join("containerd/containerd.log"))),
        ("logs/upgrade.log", tail(crate::cluster::upgrade::Programs::of(layout).log_file())),
    ];
    commands.extend(COMMANDS.iter().map(|&(name, line)| {
        let (program, flags) = line.split_once(' ').unwrap_or((line, ""));
        (name, command(program, flags, &[]))
    }));
    let outputs = futures::stream::iter(commands)
        .map(|(name, command)| async move { (name.to_owned(), within(patience, output(command)).await) });
    outputs.buffer_unordered(PARALLEL).collect().await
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
    ensure!(status.success() || !out.is_empty(), "{status}: {}", err.trim());
    Ok(out)
}

/// Keeps only whole lines, because the redactor would not recognise half a token.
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
