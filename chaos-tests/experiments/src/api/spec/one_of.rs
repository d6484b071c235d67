//! An enum whose variant is the name of a field, as in `{at: 5s, kill: {…}}`.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

pub struct OneOf<T> {
    /// The name of the field.
    pub name: String,
    pub value: T,
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for OneOf<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = Map::deserialize(deserializer)?;
        let [name] = Vec::from_iter(fields.keys())[..] else {
            return Err(Error::custom(
                "give exactly one type: see kubectl explain experiment.spec --recursive",
            ));
        };
        Ok(Self { name: name.clone(), value: T::deserialize(&Value::Object(fields)).map_err(Error::custom)? })
    }
}

impl<T: JsonSchema> JsonSchema for OneOf<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("OneOf{}", T::schema_name()).into()
    }

    /// A structural schema cannot declare fields inside `oneOf`, so each variant becomes an optional field.
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let choice = T::json_schema(generator).to_value();
        let mut properties = Map::new();
        for variant in balsa_machinery::json::items(&choice, "/oneOf") {
            for (name, body) in balsa_machinery::json::entries(variant, "/properties") {
                let field = properties.entry(name).or_insert(body.clone());
                for key in ["description", super::NAMESPACED] {
                    if let Some(value) = variant.get(key) {
                        field[key] = value.clone();
                    }
                }
            }
        }
        json_schema!({ "type": "object", "properties": properties })
    }
}
