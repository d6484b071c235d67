//! Plays the scripts in `suites/differ/scripts` on Balsa alone, against the answers of kube-apiserver recorded in them.

use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::accepted::Accepted;
use super::compare::compare;
use super::script::Script;
use super::server::{Binary, Server};
use super::{data, report, session};

/// A description of each difference that is not accepted.
pub async fn replay_recorded(balsa: &Path) -> Result<Vec<String>> {
    let folder = Path::new(data::FOLDER);
    let accepted = Accepted::read(folder)?.without_broad_entries();
    let listed = std::fs::read_dir(folder.join("scripts"))?.map(|entry| entry.map(|entry| entry.path()));
    let mut paths = listed.collect::<Result<Vec<_>, _>>()?;
    paths.sort();
    ensure!(!paths.is_empty(), "{} holds no scripts", folder.display());
    let mut server = Server::start(Binary::Balsa(balsa.to_owned()), folder).await?;
    let mut failures = Vec::new();
    for path in paths {
        let script = Script::read(&path)?;
        let replay = format!("./dev differ --replay {}", path.display());
        let recorded: Option<Vec<_>> = script.steps.iter().map(|step| step.recorded.clone()).collect();
        let recorded = recorded.with_context(|| format!("a request has no answer: run {replay} --record"))?;
        let answers = session::play(&mut server, &script).await?;
        for difference in compare(&script, &recorded, &answers, &accepted).differences {
            failures.push(format!("{}\n  REPLAY    {replay}", report::describe(&script, &difference)));
        }
    }
    Ok(failures)
}
