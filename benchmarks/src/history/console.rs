//! Times the console's pages until their HTML has arrived. A browser's rendering is not included.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_lab::{Process, process};

use super::print_times;
use crate::servers::balsa;

pub fn measure(kubeconfig: &Path, pods: usize) -> Result<()> {
    let mut console = Process::start(
        balsa("console")?.env("KUBECONFIG", kubeconfig),
        &kubeconfig.with_extension(format!("{pods}.log")),
    )?;
    console.wait_for_log("/login?", Duration::from_secs(60))?;
    let (log, cookies) = (console.log(), kubeconfig.with_extension("cookies"));
    let link = log.lines().find(|line| line.starts_with("http")).context("find the console's link")?;
    let get = |url: &str| {
        process::output(
            Command::new("curl")
                .args(["-sSf", "--noproxy", "*", url, "-b"])
                .arg(&cookies)
                .arg("-c")
                .arg(&cookies),
        )
    };
    get(link)?;
    let root = link.split("login?").next().unwrap_or_default();
    for (name, page, aim) in [
        ("first page", "overview", 300),
        ("table", "table?kind=pods", 1000),
        ("table filtered by a word", "table?kind=pods&q=web-10000", 1000),
    ] {
        print_times(&format!("console at {pods} pods: {name}"), aim, || {
            ensure!(get(&format!("{root}{page}"))?.contains("name=web-"), "{page} shows no pod");
            Ok(())
        })?;
    }
    Ok(())
}
