//! Makes CEL expressions from the templates of `expressions.yaml`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use regex::{Captures, Regex};
use serde::Deserialize;

use super::limits;
use super::script::{Script, Step, Verb};

/// The name by which `--only` selects these scripts.
pub(super) const ID: &str = "expressions";

/// The ways to write a value of each type. `$TYPE` in a template stands for another expression.
#[derive(Deserialize)]
pub(super) struct Templates(BTreeMap<String, Vec<String>>);

impl Templates {
    pub fn script(&self, random: &mut StdRng) -> Script {
        let steps = (0..limits::EXPRESSIONS).map(|_| {
            let expression = self.expression("printable", limits::EXPRESSION_DEPTH, random);
            Step::new(Verb::Evaluate, expression.into())
        });
        let collection = "/apis/apps/v1/namespaces/differ/deployments".to_owned();
        Script { comments: Vec::new(), collection, name: "sample".to_owned(), steps: steps.collect() }
    }

    fn expression(&self, of_type: &str, depth: usize, random: &mut StdRng) -> String {
        static HOLE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\$([a-z]+)").expect("a valid pattern"));
        let all = self.0.get(of_type).unwrap_or_else(|| panic!("expressions.yaml has no type {of_type}"));
        let allowed: Vec<_> = all.iter().filter(|template| depth > 0 || !HOLE.is_match(template)).collect();
        let template = allowed.choose(random).expect("each type has a template without holes");
        HOLE.replace_all(template, |hole: &Captures<'_>| self.expression(&hole[1], depth - 1, random))
            .into_owned()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rand::SeedableRng;

    use super::super::data;
    use super::*;

    #[test]
    fn every_hole_can_be_filled() {
        let templates: Templates = data::read(Path::new(data::FOLDER), "expressions.yaml").unwrap();
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..100 {
            let script = templates.script(&mut random);
            assert_eq!(Script::parse(&script.to_string()).unwrap(), script);
        }
    }
}
