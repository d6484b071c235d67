//! Expressions with their values, costs and errors, as data. `UPDATE_EXPECT=1` rewrites the expected lines.

use std::fmt::Write;
use std::sync::Arc;

use expect_test::expect_file;
use serde_json::Value as Json;

use super::value::Opaque;
use super::{CompileError, Cost, Environment, Program, Shape, Value, Variable, Variables, limits};

/// The file holds expressions after `>>`, each with its result: the value and, after `#`, its cost. `vars` sets the
/// variables of what follows, which have no schema. The numbers and texts are those of a stock server.
#[test]
fn expressions() {
    let file = include_str!("testdata/expressions.txt");
    let mut out = String::new();
    let mut vars = Json::Null;
    for line in file.lines() {
        if let Some(json) = line.strip_prefix("vars ") {
            vars = serde_json::from_str(json).expect(line);
        }
        if let Some(expression) = line.strip_prefix(">> ") {
            write!(out, "{line}\n{}\n", run(expression, &vars)).expect("a string");
        } else if line.is_empty() || line.starts_with('#') || line.starts_with("vars ") {
            writeln!(out, "{line}").expect("a string");
        }
    }
    expect_file!["testdata/expressions.txt"].assert_eq(&out);
}

fn run(expression: &str, vars: &Json) -> String {
    let names: Vec<&String> = vars.as_object().into_iter().flat_map(|vars| vars.keys()).collect();
    let environment = names.iter().fold(Environment::new(), |environment, name| environment.with_dyn(name));
    let program = match Program::compile(expression, &environment) {
        Ok(program) => program,
        Err(CompileError::Text(problems)) => return format!("compile: {problems}"),
        Err(CompileError::Program(problem)) => return format!("program: {problem}"),
    };
    let variables =
        names.iter().fold(Variables::new(), |variables, name| variables.data(name, &vars[name.as_str()]));
    let mut budget = Cost::new(limits::PER_OBJECT_COST);
    let result = program.evaluate(&variables, &mut budget);
    let cost = limits::PER_OBJECT_COST - budget.remaining();
    match result {
        Ok(value) => format!("{} #{cost}", show(&value)),
        Err(error) => format!("error: {error}"),
    }
}

fn show(value: &Value<'_>) -> String {
    match value {
        Value::Null => "null".into(),
        Value::Bool(bool) => bool.to_string(),
        Value::Int(int) => int.to_string(),
        Value::Uint(uint) => format!("{uint}u"),
        Value::Double(double) => format!("{double:?}"),
        Value::String(text) => Json::from(&**text).to_string(),
        Value::Bytes(bytes) => format!("b{:?}", String::from_utf8_lossy(bytes)),
        Value::Duration(nanos) => {
            format!("google.protobuf.Duration({})", super::library::time::show_duration(*nanos))
        }
        Value::Timestamp(time) => format!("google.protobuf.Timestamp({time})"),
        Value::Type(name) => format!("type({name})"),
        Value::Optional(None) => "optional.none".into(),
        Value::Optional(Some(value)) => format!("optional({})", show(value)),
        Value::List(list) => {
            let items: Vec<String> = list.iter().map(|item| show(&item.expect("an item"))).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Map(map) => {
            let entry = |key: super::value::Key<'_>| {
                let value = map.get(&key).expect("a key").expect("a value");
                format!("{}: {}", show(&key.value()), show(&value))
            };
            let mut entries: Vec<String> = map.keys().into_iter().map(entry).collect();
            entries.sort();
            format!("{{{}}}", entries.join(", "))
        }
        Value::Message(message) => format!("{}{}", message.name, show(&Value::Map(message.as_map()))),
        Value::Opaque(Opaque::Ip(ip)) => format!("net.IP({ip})"),
        Value::Opaque(Opaque::Cidr(cidr)) => format!("net.CIDR({cidr})"),
        Value::Opaque(opaque) => opaque.type_name().to_owned(),
    }
}

/// Whatever the text, there is an answer in bounded time: random pieces of expressions, put together by a seed.
#[test]
fn no_text_panics() {
    const PIECES: [&str; 64] = [
        "self",
        "x",
        ".a",
        ".?b",
        "[0]",
        "[?0]",
        "['k']",
        "(",
        ")",
        "[",
        "]",
        "{",
        "}",
        ",",
        ":",
        "?",
        "&&",
        "||",
        "!",
        "-",
        "+",
        "*",
        "/",
        "%",
        "<",
        ">=",
        "==",
        "!=",
        " in ",
        "1",
        "-9223372036854775808",
        "9223372036854775807",
        "0",
        "2u",
        "1.5",
        "1e308",
        "'a'",
        "''",
        "\"é\"",
        "b'\\xff'",
        "r'(a+)+'",
        "null",
        "true",
        "has(",
        ".all(x, ",
        ".exists(x, ",
        ".map(x, ",
        ".filter(x, ",
        ".map(x, [x, x])",
        "size(",
        ".size()",
        ".replace('', 'aa')",
        ".split('')",
        ".join('x')",
        ".format([x])",
        ".matches(",
        "quantity('9E')",
        "duration('1h')",
        "timestamp('2024-01-01T00:00:00Z')",
        ".substring(1)",
        ".optMap(x, ",
        "optional.of(",
        "int(",
        "string(",
    ];
    let data = serde_json::json!({"a": [1, 2.5, "é", null, {"b": true}], "b": "text"});
    let environment = Environment::new().with_dyn("self").with_dyn("x");
    for seed in 0..20_000_u64 {
        let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        let mut next = |below: u64| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state % below
        };
        let expression: String = (0..=next(12)).map(|_| PIECES[next(PIECES.len() as u64) as usize]).collect();
        let Ok(program) = Program::compile(&expression, &environment) else { continue };
        let variables = Variables::new().data("self", &data).data("x", &data["a"]);
        // The result does not matter: only that there is one.
        let _ = program.evaluate(&variables, &mut Cost::new(limits::PER_OBJECT_COST));
    }
}

/// Expressions made to take all time, memory or stack. They run on a stack as small as a server's threads have.
#[test]
fn hostile_expressions_end() {
    let doubled = |start: &str, step: &str, times: usize| start.to_owned() + &step.repeat(times);
    let nested = |open: &str, close: &str, times: usize| open.repeat(times) + "1" + &close.repeat(times);
    let list = "[0,1,2,3,4,5,6,7,8,9]";
    let loops = format!("{list}.all(a, ").repeat(9) + "true" + &")".repeat(9);
    for expression in [
        doubled("[[1]]", ".map(x, [x, x])", 60) + " == [[1]]",
        format!("{0} == {0}", doubled("[[1]]", ".map(x, [x, x])", 60)),
        format!("'%s'.format([{}])", doubled("[[1]]", ".map(x, [x, x])", 60)),
        doubled("['aaaaaaaaaa']", ".map(x, x + x)", 60) + ".size() > 0",
        doubled("['aaaaaaaaaa']", ".map(x, x.replace('', x))", 60) + ".size() > 0",
        doubled("[[1]]", ".map(x, [[[[[[x]]]]]])", 200) + ".size() > 0",
        loops,
        "lists.range(9223372036854775807).size() > 0".to_owned(),
        "['(a{1000}){1000}'].map(x, 'aaaa'.matches(x))".to_owned(),
        "'%.999999999f'.format([1.0])".to_owned(),
        nested("(", ")", 100_000 / 2 - 1),
        nested("[", "]", 249),
        nested("[", "]", 251),
        nested("-(", ")", 240),
        nested("size([", "])", 120),
        nested("true ? 1 : (", ")", 240),
        nested("[1].map(x, ", ")", 120),
        nested("!", "", 99_000),
        vec!["1"; 240].join(" + "),
        vec!["1"; 49_000].join(" + "),
        vec!["true"; 20_000].join(" && "),
        doubled("self", ".a", 240),
        doubled("optional.of(1)", ".optMap(x, x)", 100),
        doubled("[1]", ".sortBy(x, x)", 60),
    ] {
        let shown: String = expression.chars().take(60).collect();
        let started = std::time::Instant::now();
        if let Ok(program) = Program::compile(&expression, &Environment::new().with_dyn("self")) {
            let data = Json::Null;
            let _ = program
                .evaluate(&Variables::new().data("self", &data), &mut Cost::new(limits::PER_OBJECT_COST));
        }
        assert!(started.elapsed().as_secs() < 20, "{shown}: {:?}", started.elapsed());
    }
}

/// With a schema, wrong names and types are found before anything runs.
#[test]
fn schemas_are_checked() {
    let schema: Json = serde_json::json!({
        "type": "object",
        "properties": {
            "replicas": {"type": "integer"},
            "my-name": {"type": "string", "maxLength": 10},
            "port": {"x-kubernetes-int-or-string": true},
            "tags": {"type": "array", "maxItems": 5, "items": {"type": "string", "maxLength": 5}},
            "started": {"type": "string", "format": "date-time"},
        },
    });
    let shape = Arc::new(Shape::of(&schema, true, "self").expect("a shape"));
    let environment = Environment::new().with("self", Variable::Shaped(shape.clone()));
    let data = serde_json::json!({"replicas": 3, "my-name": "x", "port": "80%", "tags": ["a"], "started": "2024-02-03T04:05:06Z"});
    for (expression, wanted) in [
        ("self.replicas > 2", "true"),
        ("self.my__dash__name == 'x'", "true"),
        ("self.replicaz > 2", "undefined field 'replicaz'"),
        ("self.replicas == 'a'", "found no matching overload for '_==_' applied to '(int, string)'"),
        ("type(self.port) == string && self.port.endsWith('%')", "true"),
        ("self.started.getMonth() == 1", "true"),
        ("has(self.metadata.name)", "no such key: metadata"),
        ("has(self.metadata)", "false"),
        ("self.tags.all(tag, tag.size() < 3)", "true"),
    ] {
        let result = match Program::compile(expression, &environment) {
            Err(error) => error.to_string(),
            Ok(program) => match program.evaluate(
                &Variables::new().typed("self", &data, &shape),
                &mut Cost::new(limits::PER_OBJECT_COST),
            ) {
                Ok(value) => show(&value),
                Err(error) => error.to_string(),
            },
        };
        assert!(result.contains(wanted), "{expression}: {result}");
    }
}

#[test]
fn a_reserved_word_names_its_field_with_and_without_the_escape() {
    let schema = serde_json::json!({ "type": "object", "properties": { "namespace": { "type": "string" } } });
    let shape = Arc::new(Shape::of(&schema, false, "self").unwrap());
    let environment = Environment::new().with("self", Variable::Shaped(shape.clone()));
    let program =
        Program::compile("has(self.namespace) && self.namespace + self.__namespace__ == 'aa'", &environment)
            .unwrap();
    let object = serde_json::json!({ "namespace": "a" });
    let variables = Variables::new().typed("self", &object, &shape);
    assert!(matches!(program.evaluate(&variables, &mut Cost::new(100)), Ok(Value::Bool(true))));
}
