//! Reads the types of all functions from `signatures.txt`.

use std::collections::HashMap;
use std::sync::LazyLock;

use super::types::{Known, Type};

/// One variant of a function. Single capital letters in its types are parameters.
#[derive(Debug)]
pub struct Signature {
    pub function: &'static str,
    pub overload: &'static str,
    /// The first argument stands before the dot.
    pub is_member: bool,
    pub args: Vec<Type>,
    pub result: Type,
    parameters: u32,
}

static TABLE: LazyLock<HashMap<&'static str, Vec<Signature>>> = LazyLock::new(|| {
    let mut table: HashMap<&'static str, Vec<Signature>> = HashMap::new();
    for signature in include_str!("signatures.txt").lines().filter_map(parse) {
        table.entry(signature.function).or_default().push(signature);
    }
    table
});

/// All variants of a function; None if there is none of that name.
pub fn find(function: &str) -> Option<&'static [Signature]> {
    TABLE.get(function).map(Vec::as_slice)
}

/// Types that expressions can name, as in `type(self.port) == int`.
pub fn type_value(name: &str) -> Option<&'static str> {
    const TYPES: [&str; 20] = [
        "bool",
        "bytes",
        "double",
        "int",
        "list",
        "map",
        "null_type",
        "string",
        "type",
        "uint",
        "google.protobuf.Duration",
        "google.protobuf.Timestamp",
        "optional_type",
        "net.IP",
        "net.CIDR",
        "kubernetes.Quantity",
        "kubernetes.URL",
        "kubernetes.Semver",
        "kubernetes.NamedFormat",
        "dyn",
    ];
    TYPES.into_iter().find(|known| *known == name)
}

impl Signature {
    /// The types of arguments and result, with fresh variables for the parameters.
    pub fn instance(&self, known: &mut Known) -> (Vec<Type>, Type) {
        if self.parameters == 0 {
            return (self.args.clone(), self.result.clone());
        }
        let fresh: Vec<Type> = (0..self.parameters).map(|_| known.fresh()).collect();
        (self.args.iter().map(|arg| put(arg, &fresh)).collect(), put(&self.result, &fresh))
    }
}

fn put(ty: &Type, fresh: &[Type]) -> Type {
    match ty {
        Type::Variable(index) => fresh.get(*index as usize).cloned().unwrap_or(Type::Dyn),
        Type::List(inner) => Type::list(put(inner, fresh)),
        Type::Optional(inner) => Type::optional(put(inner, fresh)),
        Type::Map(inner) => Type::map(put(&inner.0, fresh), put(&inner.1, fresh)),
        _ => ty.clone(),
    }
}

/// `overload .function (type, type) -> type`
fn parse(line: &'static str) -> Option<Signature> {
    let (head, result) = line.split_once(" -> ")?;
    let (names, args) = head.split_once(" (")?;
    let (overload, function) = names.split_once(' ')?;
    let is_member = function.starts_with('.');
    let mut letters = Vec::new();
    let args = separated(args.strip_suffix(')')?).into_iter().map(|arg| ty(arg, &mut letters)).collect();
    let result = ty(result, &mut letters);
    let function = function.trim_start_matches('.');
    Some(Signature { function, overload, is_member, args, result, parameters: letters.len() as u32 })
}

/// The parts between commas that are in no parentheses.
fn separated(text: &'static str) -> Vec<&'static str> {
    let mut depth = 0;
    let parts = text.split(move |char| {
        match char {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        char == ',' && depth == 0
    });
    parts.map(str::trim).filter(|part| !part.is_empty()).collect()
}

fn ty(text: &'static str, letters: &mut Vec<&'static str>) -> Type {
    if let Some((outer, inner)) = text.split_once('(') {
        let mut inner =
            separated(inner.strip_suffix(')').unwrap_or(inner)).into_iter().map(|inner| ty(inner, letters));
        let first = inner.next().unwrap_or(Type::Dyn);
        return match outer {
            "list" => Type::list(first),
            "map" => Type::map(first, inner.next().unwrap_or(Type::Dyn)),
            "optional_type" => Type::optional(first),
            _ => Type::Type,
        };
    }
    match text {
        "bool" => Type::Bool,
        "int" => Type::Int,
        "uint" => Type::Uint,
        "double" => Type::Double,
        "string" => Type::String,
        "bytes" => Type::Bytes,
        "duration" => Type::Duration,
        "timestamp" => Type::Timestamp,
        "null_type" => Type::Null,
        "type" => Type::Type,
        "dyn" => Type::Dyn,
        letter if letter.len() == 1 => {
            let index = letters.iter().position(|known| *known == letter).unwrap_or_else(|| {
                letters.push(letter);
                letters.len() - 1
            });
            Type::Variable(index as u32)
        }
        name => Type::Opaque(name),
    }
}
