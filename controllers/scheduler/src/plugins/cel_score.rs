//! CELScore: scores nodes by an expression over `node` and `pod`, which is checked against their schemas at the start.
//!
//! A failing expression never holds a pod up: a node for which it fails scores 0, and if it costs too much, all do.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use balsa_cel::{Cost, Environment, EvalError, Program, Shape, Type, Value, Variable, Variables};
use serde::Deserialize;
use serde_json::json;
use tracing::warn;

use super::cel_types::shape_of;
use super::{Built, BuiltIn};
use crate::facts::{NodeInfo, PodFacts};
use crate::limits::SCORE_COST;
use crate::parse::{decode, ensure};
use crate::plugin::{BEST, Plugin};
use crate::snapshot::Snapshot;

const NO_NUMBER: &str =
    "the result must be a number from 0 to 100; write a condition as `condition ? 100 : 0`";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    expression: Option<String>,
}

struct CelScore {
    program: Program,
    node: Arc<Shape>,
    pod: Arc<Shape>,
    failures: AtomicU64,
}

pub fn build(args: serde_json::Value) -> Built {
    let Some(expression) = decode::<Args>(args)?.expression else { return Ok(Arc::new(BuiltIn)) };
    let (node, pod) = (shape_of("Node"), shape_of("Pod"));
    let environment = Environment::new()
        .with("node", Variable::Shaped(node.clone()))
        .with("pod", Variable::Shaped(pod.clone()));
    let program = Program::compile(&expression, &environment).map_err(|error| error.to_string())?;
    ensure(matches!(program.ty(), Type::Int | Type::Uint | Type::Double | Type::Dyn), NO_NUMBER)?;
    Ok(Arc::new(CelScore { program, node, pod, failures: AtomicU64::new(0) }))
}

impl Plugin for CelScore {
    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], _: &Snapshot) -> Option<Vec<i64>> {
        let pod = json!(self.program.uses("pod").then_some(&pod.pod));
        let mut budget = Cost::new(SCORE_COST);
        let scores = nodes.iter().map(|node| {
            let variables =
                Variables::new().typed("node", node.whole(), &self.node).typed("pod", &pod, &self.pod);
            let score = self.program.evaluate(&variables, &mut budget).and_then(number);
            match score.inspect_err(|error| self.complain(node, error)) {
                Ok(score) => Some(score.clamp(0, BEST)),
                Err(EvalError::Failed(_)) => Some(0),
                Err(EvalError::CostExceeded | EvalError::OutOfBudget) => None,
            }
        });
        scores.collect()
    }

    fn reads_whole_nodes(&self) -> bool {
        true
    }
}

impl CelScore {
    /// Logs ever more seldom, since an expression may fail for each node and pod.
    fn complain(&self, node: &NodeInfo, error: &EvalError) {
        let failures = self.failures.fetch_add(1, Ordering::Relaxed) + 1;
        if failures.is_power_of_two() {
            warn!(node = node.name, %error, failures, "the expression of CELScore failed and scores 0; correct it in --config");
        }
    }
}

fn number(value: Value<'_>) -> Result<i64, EvalError> {
    match value {
        Value::Int(int) => Ok(int),
        Value::Uint(uint) => Ok(uint.try_into().unwrap_or(BEST)),
        Value::Double(double) => Ok(double.round() as i64),
        _ => Err(EvalError::Failed(NO_NUMBER.to_owned())),
    }
}
