//! Balsa as process 1 of a container.

use std::process::Command;

use anyhow::Result;
use balsa_lab::binary;

/// A zombie keeps its folder in `/proc`. The exit code 7 needs SIGTERM to arrive here.
const SCRIPT: &str = r#"
    for signal in TERM 40; do
        orphan=$(sleep 1000 >/dev/null & echo $!)
        kill -$signal "$orphan"
        timeout 60 sh -c "while [ -e /proc/$orphan ]; do sleep 0.1; done"
    done
    trap 'exit 7' TERM
    kill 1
    sleep 60 & wait
"#;

#[test]
fn process_1_reaps_orphans_and_passes_on_signals_and_the_exit_code() -> Result<()> {
    for (script, code) in [(SCRIPT, 7), ("kill -KILL $PPID", 137)] {
        let folder = tempfile::tempdir()?;
        let mut command = Command::new("unshare");
        command.args(["--pid", "--fork", "--mount-proc", "--kill-child"]).arg(binary("balsa")?);
        command.args(["sandbox", "--temp-dir"]).arg(folder.path()).args(["--", "sh", "-ec", script]);
        let output = command.output()?;
        assert_eq!(output.status.code(), Some(code), "{script}: {output:?}");
    }
    Ok(())
}
