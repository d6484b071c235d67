//! Small expressions that ask for much work or memory end at a limit. No test here looks at a clock.

use std::sync::Arc;

use serde_json::{Value as Json, json};

use super::{
    Cost, Environment, EvalError, Program, Shape, Value, Variable, Variables, device, limits, to_json,
};

fn compile(expression: &str) -> Program {
    Program::compile(expression, &Environment::new().with_dyn("self")).unwrap()
}

fn refusal(expression: &str) -> String {
    Program::compile(expression, device::environment()).err().expect("a refusal").to_string()
}

fn holds(expression: &str, data: &Json) -> Result<bool, EvalError> {
    let (program, variables) = (compile(expression), Variables::new().data("self", data));
    let result = program.evaluate(&variables, &mut Cost::new(limits::PER_OBJECT_COST));
    result.map(|value| matches!(value, Value::Bool(true)))
}

#[test]
fn types_that_double_are_refused() {
    let chain = |start: &str, step: &str| format!("{start}{}.size() > 0", step.repeat(40));
    for expression in [
        chain("[1]", ".map(x,{x:x})"),
        chain("[[]]", ".map(x,{x:x})"),
        chain("[1]", ".transformList(i,x,{x:x})"),
        chain("optional.of(1)", ".optMap(x,{x:x})"),
        format!("cel.bind(x,1,{}x == x{})", "cel.bind(x,{x:x},".repeat(40), ")".repeat(40)),
        format!("[1]{}", format!(".map(x,{}x{})", "[".repeat(100), "]".repeat(100)).repeat(100)),
    ] {
        assert!(refusal(&expression).contains("too complex to check"), "{expression}");
    }
}

#[test]
fn long_and_deep_expressions_with_small_types_are_accepted() {
    compile(&vec!["self.a<1"; 9_000].join("&&"));
    compile(&("[".repeat(100) + "1" + &"]".repeat(100)));
    compile(&format!("[1]{}", ".map(x,{x:x})".repeat(6)));
}

#[test]
fn errors_are_short() {
    let many = refusal(&format!("[{}]", "a,".repeat(8_000)));
    assert!(many.len() < 2 * limits::PROBLEMS_BYTES && many.ends_with("more errors were truncated"));
    let large_type = refusal(&format!("[1]{} + 1", ".map(x,{x:x})".repeat(8)));
    assert!(large_type.contains("no matching overload") && large_type.len() < 2 * limits::TYPE_NAME_BYTES);
}

#[test]
fn constant_patterns_share_a_budget() {
    let many = |pattern: &str, times: usize| vec![format!("'é'.matches(r'{pattern}')"); times].join("&&");
    // Only the first ones are kept compiled.
    assert_eq!(holds(&many(r"^\pL{1,1000}$", 50), &Json::Null), Ok(true));
    assert!(refusal(&many(&".{1000}".repeat(100), 100)).contains("expression too large"));
}

#[test]
fn work_that_costs_little_is_counted() {
    let data = json!({"text": "a".repeat(1 << 20)});
    for expression in [
        "lists.range(50000).all(i, size(self.text) > 0)",
        "lists.range(50000).map(i, self.text).isSorted()",
        "dyn(lists.range(50000).map(i, self.text)).sort().size() > 0",
        "lists.range(50000).all(i, {self.text: i}.size() > 0)",
    ] {
        let result = holds(expression, &data);
        assert!(matches!(result, Err(EvalError::CostExceeded | EvalError::OutOfBudget)), "{expression}");
    }
}

#[test]
fn evaluations_share_their_steps() {
    let program = compile("lists.range(2000).all(i, self.size() > 0)");
    let data = json!("a".repeat(1 << 20));
    let variables = Variables::new().data("self", &data);
    let mut budget = Cost::new(limits::PER_OBJECT_COST);
    let failure = (0..10).find_map(|_| program.evaluate(&variables, &mut budget).err());
    assert_eq!(failure, Some(EvalError::OutOfBudget));
}

#[test]
fn a_value_that_shares_its_parts_does_not_become_json() {
    let program = compile(&format!("['{}']{}", "a".repeat(1000), ".map(x, dyn([x, x]))".repeat(60)));
    let variables = Variables::new();
    let value = program.evaluate(&variables, &mut Cost::new(limits::PER_OBJECT_COST)).unwrap();
    assert!(to_json(&value).unwrap_err().contains("too large"));
}

#[test]
fn a_chain_of_variables_does_not_use_up_the_stack() {
    let names: Vec<String> = (0..=10_000).map(|number| format!("variables.v{number}")).collect();
    let link = |name: &String| Program::compile(name, &Environment::new().with_dyn(name)).unwrap();
    let programs: Vec<Program> = names.iter().map(link).collect();
    let chain = names[1..].iter().zip(&programs);
    let first = Variables::new().value(&names[0], Value::Bool(true));
    let variables = chain.fold(first, |variables, (name, program)| variables.computed(name, program));
    let run = |at: usize| programs[at].evaluate(&variables, &mut Cost::new(limits::PER_OBJECT_COST)).err();
    assert_eq!((run(100), run(10_000)), (None, Some(EvalError::CostExceeded)));
}

/// Item by item, 5,000 entries take more than [`limits::STEPS`].
#[test]
fn long_sets_and_list_maps_are_compared_and_joined() {
    let entry = json!({"type": "object", "properties": {"name": {"type": "string"}}});
    let entries: Vec<Json> = (0..5_000).map(|number| json!({"name": number.to_string()})).collect();
    let (new, old) = (json!(entries), Json::from_iter(entries.iter().rev().cloned()));
    for list_type in ["set", "map"] {
        let schema = json!({
            "type": "array", "items": entry,
            "x-kubernetes-list-type": list_type, "x-kubernetes-list-map-keys": ["name"],
        });
        let shape = Arc::new(Shape::of(&schema, false, "self").unwrap());
        let variable = Variable::Shaped(shape.clone());
        let environment = Environment::new().with("self", variable.clone()).with("oldSelf", variable);
        let program =
            Program::compile("self == oldSelf && size(self + oldSelf) == 5000", &environment).unwrap();
        let variables = Variables::new().typed("self", &new, &shape).typed("oldSelf", &old, &shape);
        let result = program.evaluate(&variables, &mut Cost::new(limits::PER_OBJECT_COST));
        assert!(matches!(result, Ok(Value::Bool(true))), "{list_type}: {result:?}");
    }
}
