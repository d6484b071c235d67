//! Builds the CEL types of Node and Pod from `cel_types.txt`.
//!
//! A line of that table has a type and its fields as `name:type`, where `[T]` is a list and `{T}` a map. The test below fails when it
//! differs from the API server's table of all types, and `UPDATE_EXPECT=1` rewrites it.

use std::sync::Arc;

use balsa_cel::Shape;
use serde_json::{Map, Value, json};

pub fn shape_of(kind: &str) -> Arc<Shape> {
    Shape::declared(&schema(kind), kind)
}

fn schema(ty: &str) -> Value {
    let inner = || schema(&ty[1..ty.len() - 1]);
    match ty {
        "string" => json!({ "type": "string" }),
        "bool" => json!({ "type": "boolean" }),
        "int32" | "int64" => json!({ "type": "integer" }),
        "time" => json!({ "type": "string", "format": "date-time" }),
        "int-or-string" | "quantity" => json!({ "x-kubernetes-int-or-string": true }),
        "any" => json!({ "type": "object" }),
        _ if ty.starts_with('[') => json!({ "type": "array", "items": inner() }),
        _ if ty.starts_with('{') => json!({ "type": "object", "additionalProperties": inner() }),
        _ => {
            let line = include_str!("cel_types.txt").lines().find(|line| line.split(' ').next() == Some(ty));
            let fields = line
                .expect("the test resolves every type")
                .split(' ')
                .filter_map(|field| field.split_once(':'));
            let fields: Map<_, _> = fields.map(|(name, ty)| (name.to_owned(), schema(ty))).collect();
            json!({ "type": "object", "properties": fields })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    const ALL_TYPES: &str = include_str!("../../../../apiserver/schema/src/types.txt");

    #[test]
    fn the_table_agrees_with_the_api_server() {
        let short = |name: &'static str| name.rsplit('.').next().unwrap();
        let (mut open, mut table) =
            (vec!["io.k8s.api.core.v1.Node", "io.k8s.api.core.v1.Pod"], BTreeMap::new());
        while let Some(name) = open.pop() {
            let rest = ALL_TYPES.lines().skip_while(|line| line.split(' ').next() != Some(name)).skip(1);
            let mut line = short(name).to_owned();
            for (field, ty) in rest.map_while(|line| line.strip_prefix(' ')?.split_once(' ')) {
                let inner = ty.trim_matches(['[', ']', '{', '}']);
                open.extend(inner.contains('.').then_some(inner));
                line += &format!(" {}:{}", field.trim_end_matches('!'), ty.replace(inner, short(inner)));
            }
            table.insert(short(name), line + "\n");
        }
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/plugins/cel_types.txt");
        expect_test::expect_file![path].assert_eq(&table.into_values().collect::<String>());
        assert!(super::shape_of("Pod").places() > super::shape_of("Node").places());
    }
}
