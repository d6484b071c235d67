//! A run of the differ: start both servers, then generate and compare, or replay given scripts.

use anyhow::{Context, Result, ensure};

use super::catalog::{Catalog, Resource};
use super::generate::Generator;
use super::options::Options;
use super::pair::Pair;
use super::report::{self, Cause, Report};
use super::script::{Script, Verb};
use super::server::Binary;
use super::shrink::shrink;
use super::{data, upstream};

/// Prints the differences, and returns the number of causes that are not accepted.
pub async fn run(options: &Options) -> Result<usize> {
    let kube_apiserver = match &options.kube_apiserver {
        Some(path) => path.clone(),
        None => upstream::build(options.go_output.as_deref().context("--go-output is missing")?).await?,
    };
    let (upstream, balsa) = (Binary::Upstream(kube_apiserver), Binary::Balsa(options.balsa.clone()));
    let mut pair = Pair::start(upstream, balsa, &options.data).await?;
    if !options.replay.is_empty() {
        return replay(&mut pair, options).await;
    }
    let report = explore(&mut pair, options).await?;
    let folder = options.output.join(format!("seed-{}", options.seed));
    std::fs::create_dir_all(&folder).with_context(|| format!("create {}", folder.display()))?;
    let causes = report.causes();
    for (rank, cause) in causes.iter().enumerate() {
        let mut script =
            if rank < options.shrink { shrunk(&mut pair, cause).await? } else { cause.script.clone() };
        script.comments.insert(0, cause.difference.cause.clone());
        let path = folder.join(format!("{}.txt", rank + 1));
        script.write(&path)?;
        println!("{}\n  REPLAY    ./dev differ --replay {}", cause.describe(), path.display());
    }
    for (script, number) in report.kept.iter().zip(1..) {
        script.write(&folder.join(format!("whole-{number}.txt")))?;
    }
    println!("seed {}\n{}", options.seed, report.summary());
    Ok(causes.len())
}

/// Plays each valid sample once, and then random scripts for one resource after the other.
async fn explore(pair: &mut Pair, options: &Options) -> Result<Report> {
    let values = data::read(&options.data, "values.yaml")?;
    let Catalog { mut resources, schemas } =
        Catalog::discover(&mut pair.upstream.client, &options.data).await?;
    resources.retain(|resource| options.only.as_ref().is_none_or(|only| only.is_match(&resource.id)));
    ensure!(!resources.is_empty(), "--only matches no resource: they are named like apps/v1/deployments");
    let mut report = Report::default();
    for resource in &resources {
        let mut script = Generator::valid(resource);
        let comparison = pair.play(&mut script).await?;
        warn_of_invalid_sample(resource, &script);
        report.add(&script, comparison);
    }
    let mut generator = Generator::new(&schemas, &values, options.seed);
    for resource in resources.iter().cycle() {
        if report.requests >= options.requests {
            break;
        }
        let (mut script, thousands) = (generator.random(resource), report.requests / 1000);
        let comparison = pair.play(&mut script).await?;
        report.add(&script, comparison);
        if report.requests / 1000 > thousands {
            eprintln!("{} requests, {} causes", report.requests, report.causes().len());
        }
    }
    Ok(report)
}

/// An invalid sample hides every rule that is checked after the one that it breaks.
fn warn_of_invalid_sample(resource: &Resource, script: &Script) {
    for step in script.steps.iter().filter(|step| step.verb != Verb::GetProtobuf) {
        if let Some(answer) = step.recorded.as_ref().filter(|answer| matches!(answer.code, 400 | 403 | 422)) {
            eprintln!(
                "kube-apiserver refuses the sample of {} ({}): {}",
                resource.id,
                step.head(),
                answer.body["message"]
            );
        }
    }
}

async fn shrunk(pair: &mut Pair, cause: &Cause) -> Result<Script> {
    let mut shows_cause = async |script: &mut Script| {
        let differences = pair.play(script).await?.differences;
        Ok(differences.iter().any(|difference| difference.cause == cause.difference.cause))
    };
    let mut script = cause.script.clone();
    if !shows_cause(&mut script).await? {
        script
            .comments
            .push("The difference did not show again: it depends on timing or on an earlier script.".into());
        return Ok(script);
    }
    shrink(script, shows_cause).await
}

async fn replay(pair: &mut Pair, options: &Options) -> Result<usize> {
    let mut report = Report::default();
    for path in &options.replay {
        let mut script = Script::read(path)?;
        let comparison = pair.play(&mut script).await?;
        for difference in &comparison.differences {
            println!("{}: {}", path.display(), report::describe(&script, difference));
        }
        if options.record {
            script.write(path)?;
        }
        report.add(&script, comparison);
    }
    println!("{}", report.summary());
    Ok(report.causes().len())
}
