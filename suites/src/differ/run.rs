//! A run of the differ: start both servers, then generate and compare, or replay given scripts.

use anyhow::{Context, Result, ensure};

use super::catalog::{Catalog, Resource};
use super::generate::Generator;
use super::manifests::Manifests;
use super::options::Options;
use super::pair::Pair;
use super::report::{self, Cause, Report};
use super::script::{Script, Verb};
use super::server::Binary;
use super::shrink::shrink;
use super::{data, expressions, upstream};

/// Prints the differences, and returns the number of causes that are not accepted.
pub async fn run(options: &Options) -> Result<usize> {
    let kube_apiserver = match &options.kube_apiserver {
        Some(path) => path.clone(),
        None => upstream::build(options.go_output.as_deref().context("--go-output is missing")?).await?,
    };
    let manifests = options.manifests.as_deref().map(Manifests::read).transpose()?;
    let mut pair =
        Pair::start(Binary::Upstream(kube_apiserver), Binary::Balsa(options.balsa.clone()), &options.data)
            .await?;
    if !options.replay.is_empty() {
        if let Some(manifests) = &manifests {
            manifests.prepare(&mut pair).await?;
        }
        return replay(&mut pair, options).await;
    }
    let (name, report) = match &manifests {
        Some(manifests) => ("manifests".to_owned(), manifests.play(&mut pair).await?),
        None => (format!("seed-{}", options.seed), explore(&mut pair, options).await?),
    };
    let folder = options.output.join(&name);
    let context = options
        .manifests
        .iter()
        .map(|folder| format!(" --manifests {}", folder.display()))
        .collect::<String>();
    std::fs::create_dir_all(&folder).with_context(|| format!("create {}", folder.display()))?;
    let causes = report.causes();
    for (rank, cause) in causes.iter().enumerate() {
        let mut script =
            if rank < options.shrink { shrunk(&mut pair, cause).await? } else { cause.script.clone() };
        script.comments.insert(0, cause.difference.cause.clone());
        let path = folder.join(format!("{}.txt", rank + 1));
        script.write(&path)?;
        println!("{}\n  REPLAY    ./dev differ{context} --replay {}", cause.describe(), path.display());
    }
    for (script, number) in report.kept.iter().zip(1..) {
        script.write(&folder.join(format!("whole-{number}.txt")))?;
    }
    println!("{name}\n{}", report.summary());
    Ok(causes.len())
}

/// Plays each valid sample once, and then random scripts for one resource after the other.
async fn explore(pair: &mut Pair, options: &Options) -> Result<Report> {
    let values = data::read(&options.data, "values.yaml")?;
    let Catalog { mut resources, schemas } =
        Catalog::discover(&mut pair.upstream.client, &options.data).await?;
    let templates = data::read(&options.data, "expressions.yaml")?;
    let is_chosen = |id: &str| options.only.as_ref().is_none_or(|only| only.is_match(id));
    resources.retain(|resource| is_chosen(&resource.id));
    // `None` is the turn of the expressions.
    let turns: Vec<_> =
        resources.iter().map(Some).chain(is_chosen(expressions::ID).then_some(None)).collect();
    ensure!(!turns.is_empty(), "--only matches no resource: they are named like apps/v1/deployments");
    let mut report = Report::default();
    for resource in &resources {
        let mut script = Generator::valid(resource);
        let comparison = pair.play(&mut script).await?;
        warn_of_invalid_sample(resource, &script);
        report.add(&script, comparison);
    }
    let mut generator = Generator::new(&schemas, &values, options.seed);
    for turn in turns.iter().cycle() {
        if report.requests >= options.requests {
            break;
        }
        let thousands = report.requests / 1000;
        let mut script = match turn {
            Some(resource) => generator.random(resource),
            None => generator.expressions(&templates),
        };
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
