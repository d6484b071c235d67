//! Spells types so that equal ones get equal text, whatever imports, aliases and default parameters their source uses.
//!
//! Lifetimes other than `'static` are left out.

use std::collections::HashMap;

use balsa_base::json::{entries, items, text};
use serde_json::Value;

use crate::api::{Api, inner};

/// The released path of each type and trait, by its id.
pub type Names<'a> = HashMap<&'a Value, String>;

#[derive(Clone)]
pub struct Speller<'a> {
    pub api: &'a Api,
    names: &'a Names<'a>,
    /// The types that stand in for `Self` and for parameters.
    arguments: HashMap<String, String>,
}

impl<'a> Speller<'a> {
    pub fn new(api: &'a Api, names: &'a Names<'a>) -> Self {
        Self { api, names, arguments: HashMap::new() }
    }

    pub fn with_argument(mut self, parameter: &str, argument: String) -> Self {
        self.arguments.insert(parameter.to_owned(), argument);
        self
    }

    /// Makes each parameter that has a default stand for it.
    pub fn with_defaults(self, generics: &Value) -> Self {
        let defaults = parameters(generics).filter(|(_, default)| !default.is_null());
        defaults.fold(self, |speller, (name, default)| {
            let argument = speller.spell(default);
            speller.with_argument(name, argument)
        })
    }

    /// Takes a type, or any part of rustdoc's JSON that holds types.
    pub fn spell(&self, json: &Value) -> String {
        match json {
            Value::Null | Value::Bool(false) => String::new(),
            Value::String(word) if word == "Rust" || word == "none" => String::new(),
            Value::String(word) if word.starts_with('\'') && word != "'static" => String::new(),
            Value::String(word) => word.clone(),
            Value::Array(list) => join(list.iter().map(|json| self.spell(json)), ", "),
            Value::Object(fields) if fields.contains_key("id") => self.path(json),
            Value::Object(_) => join(entries(json).map(|(name, json)| self.field(name, json)), " "),
            Value::Bool(true) | Value::Number(_) => json.to_string(),
        }
    }

    /// Tells whether a program can name all of our types and traits in this part of rustdoc's JSON.
    pub fn is_public(&self, json: &Value) -> bool {
        let item = self.api.item(&json["id"]);
        let is_private =
            item["crate_id"] == 0 && inner(item).0 != "type_alias" && !self.names.contains_key(&json["id"]);
        !is_private && items(json).chain(entries(json).map(|(_, part)| part)).all(|part| self.is_public(part))
    }

    fn field(&self, name: &str, json: &Value) -> String {
        let spelled = match name {
            "inputs" => {
                return format!(
                    "fn({})",
                    join(items(json).map(|input| self.spell(input.get(1).unwrap_or(input))), ", ")
                );
            }
            // An `impl Trait` argument is listed among the parameters too, under its source text.
            "params" => join(
                items(json)
                    .filter(|one| one["kind"]["type"]["is_synthetic"] != true)
                    .map(|one| self.spell(&one["kind"])),
                ", ",
            ),
            _ => self.spell(json),
        };
        match name {
            "generic" => self.arguments.get(&spelled).cloned().unwrap_or(spelled),
            "tuple" => format!("({spelled})"),
            "has_body" | "is_const" => String::new(),
            _ if spelled.is_empty() => spelled,
            "borrowed_ref" => format!("&{spelled}"),
            "is_mutable" => "mut".to_owned(),
            "output" => format!("-> {spelled}"),
            "slice" => format!("[{spelled}]"),
            "args" | "angle_bracketed" | "primitive" | "resolved_path" | "sig" | "trait" | "trait_bound"
            | "traits" | "type" => spelled,
            _ => format!("{name}({spelled})"),
        }
    }

    fn path(&self, path: &Value) -> String {
        let (kind, details) = inner(self.api.item(&path["id"]));
        let given =
            items(&path["args"]["angle_bracketed"]["args"]).filter(|one| one.get("lifetime").is_none());
        let given = Vec::from_iter(given.map(|one| self.spell(one)));
        let declared = Vec::from_iter(parameters(&details["generics"]));
        if kind == "type_alias" {
            let mut inside = Self::new(self.api, self.names).with_defaults(&details["generics"]);
            inside.arguments.extend(declared.iter().map(|(name, _)| (*name).to_owned()).zip(given));
            return inside.spell(&details["type"]);
        }
        let are_defaults =
            !given.is_empty() && declared.iter().map(|(_, default)| self.spell(default)).eq(given);
        let arguments = if are_defaults { String::new() } else { self.spell(&path["args"]) };
        let name = self.name(&path["id"]);
        if arguments.is_empty() { name } else { format!("{name}<{arguments}>") }
    }

    /// A library may move its types between private modules, so only its name and the type's count.
    fn name(&self, id: &Value) -> String {
        self.names.get(id).cloned().unwrap_or_else(|| match self.api.definition(id)[..] {
            [library, .., name] if !library.starts_with("balsa") && !["alloc", "core"].contains(&library) => {
                format!("{library}::{name}")
            }
            [.., name] => name.to_owned(),
            [] => text(&self.api.item(id)["name"]).to_owned(),
        })
    }
}

/// Returns the name and the default of each parameter that is no lifetime.
fn parameters(generics: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let of_types = items(&generics["params"]).filter(|one| one["kind"].get("lifetime").is_none());
    of_types.map(|one| (text(&one["name"]), &one["kind"]["type"]["default"]))
}

fn join(parts: impl Iterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(parts.filter(|part| !part.is_empty())).join(separator)
}
