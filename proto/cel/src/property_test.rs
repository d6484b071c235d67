//! Properties of random expressions. Each case has its own seed, which a failure prints.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value as Json, json};

use super::{Cost, Environment, Program, Shape, Value, Variable, Variables, limits, to_json};

/// The forms of each type: `B` bool, `I` int, `S` string, `L` list of ints. A capital letter stands for an expression of that
/// type. The first two forms of each have no parts.
const FORMS: [(char, &[&str]); 4] = [
    (
        'B',
        &[
            "true",
            "false",
            "(I < I)",
            "(S == S)",
            "(B && B)",
            "(B || B)",
            "!(B)",
            "L.all(x, x < I)",
            "(I in L)",
            "S.matches('^é+|b')",
        ],
    ),
    (
        'I',
        &[
            "3",
            "self.n",
            "(I + I)",
            "(I * I)",
            "(I / I)",
            "size(S)",
            "size(L)",
            "L[0]",
            "L.sum()",
            "(B ? I : I)",
        ],
    ),
    ('S', &["'éa'", "self.s", "(S + S)", "string(I)", "S.replace('a', S)", "S.find('[a-z]+')", "S.trim()"]),
    (
        'L',
        &[
            "[2, 1]",
            "self.l",
            "[I, I]",
            "(L + L)",
            "L.map(x, x + I)",
            "L.filter(x, B)",
            "L.sort()",
            "L.distinct()",
        ],
    ),
];

fn expression(ty: char, depth: u32, random: &mut SmallRng) -> String {
    let Some((_, forms)) = FORMS.iter().find(|(name, _)| *name == ty) else { return ty.to_string() };
    let form = forms[random.random_range(0..if depth == 0 { 2 } else { forms.len() })];
    form.chars().map(|part| expression(part, depth.saturating_sub(1), random)).collect()
}

/// The checker accepts it with its type, and knowing the schema changes neither its value nor its error.
#[test]
fn a_well_typed_expression_has_one_value_with_and_without_a_schema() {
    let schema = json!({"type": "object", "properties": {
        "n": {"type": "integer"}, "s": {"type": "string"}, "l": {"type": "array", "items": {"type": "integer"}},
    }});
    let shape = std::sync::Arc::new(Shape::of(&schema, false, "self").unwrap());
    let typed = Environment::new().with("self", Variable::Shaped(shape.clone()));
    let untyped = Environment::new().with_dyn("self");
    let mut compared = 0;
    for seed in 0..1_000 {
        let mut random = SmallRng::seed_from_u64(seed);
        let (ty, name) =
            [('B', "bool"), ('I', "int"), ('S', "string"), ('L', "list(int)")][seed as usize % 4];
        let source = expression(ty, 4, &mut random);
        let list: Vec<i64> = (0..random.random_range(0..4)).map(|_| random.random_range(-2..3)).collect();
        let data = json!({"n": random.random_range(-2..3), "s": " ab", "l": list});
        let program = Program::compile(&source, &typed).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        assert_eq!(program.ty().to_string(), name, "seed {seed}: {source}");
        // Without a schema, a literal such as `[3, self.n]` has elements of two types.
        let Ok(dynamic) = Program::compile(&source, &untyped) else { continue };
        let with_schema = run(&program, &Variables::new().typed("self", &data, &shape));
        assert_eq!(
            with_schema,
            run(&dynamic, &Variables::new().data("self", &data)),
            "seed {seed}: {source}"
        );
        compared += 1;
    }
    assert!(compared > 500, "{compared}");
}

#[test]
fn doubles_keep_every_digit() {
    let round_trip = Program::compile("double(string(self))", &Environment::new().with_dyn("self")).unwrap();
    for seed in 0..2_000 {
        let double = f64::from_bits(SmallRng::seed_from_u64(seed).random());
        if double.is_finite() {
            let literal = Program::compile(&format!("{double:e}"), &Environment::new()).unwrap();
            let variables = Variables::new().value("self", Value::Double(double));
            for program in [&literal, &round_trip] {
                assert_eq!(run(program, &variables), Ok(json!(double)), "seed {seed}");
            }
        }
    }
}

fn run<'a>(program: &'a Program, variables: &Variables<'a>) -> Result<Json, String> {
    let value = program.evaluate(variables, &mut Cost::new(limits::PER_OBJECT_COST));
    to_json(&value.map_err(|error| error.to_string())?)
}
