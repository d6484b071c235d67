//! Compiles the validations of one policy once for each kind that its rules name.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_cel::{CompileError, Environment, Program, Shape, Type, Variable, admission};
use balsa_client::ResourceType;
use balsa_controller_runtime::object::name_of;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use jiff::Timestamp;
use k8s_openapi::api::admissionregistration::v1::{
    ExpressionWarning, TypeChecking, ValidatingAdmissionPolicy, ValidatingAdmissionPolicySpec as Spec,
};

use super::schema::{GroupVersionKind, Schemas};
use crate::limits::{POLICY_KINDS_CHECKED, POLICY_WARNING_CHARACTERS, POLICY_WARNINGS};

pub struct TypeCheck(pub Arc<ValidatingAdmissionPolicy>);

#[async_trait]
impl Question for TypeCheck {
    async fn ask(self: Box<Self>, outside: &dyn Outside, _: &World, _: Timestamp) -> Answer {
        let mut policy = Arc::unwrap_or_clone(self.0);
        let spec = policy.spec.get_or_insert_default();
        let mut schemas = Schemas::new(outside);
        let params = match param_kind(spec) {
            Some(kind) => schemas.shape(&kind).await?,
            None => None,
        };
        let mut objects = Vec::new();
        for kind in
            matched_kinds(spec, &outside.discovery().await?.types).into_iter().take(POLICY_KINDS_CHECKED)
        {
            objects.extend(schemas.shape(&kind).await?.map(|shape| (kind, shape)));
        }
        let warnings = balsa_cel::aside(|| warnings(spec, &objects, params.as_ref()));
        let status = policy.status.get_or_insert_default();
        status.observed_generation = policy.metadata.generation;
        status.type_checking =
            Some(TypeChecking { expression_warnings: (!warnings.is_empty()).then_some(warnings) });
        Ok(vec![Action::update_status(policy)])
    }
}

fn param_kind(spec: &Spec) -> Option<GroupVersionKind> {
    let param = spec.param_kind.as_ref()?;
    let api_version = param.api_version.as_deref()?;
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    Some(GroupVersionKind { group: group.to_owned(), version: version.to_owned(), kind: param.kind.clone()? })
}

/// Wildcards and subresources name no kind.
fn matched_kinds(spec: &Spec, served: &[ResourceType]) -> BTreeSet<GroupVersionKind> {
    let has =
        |list: &Option<Vec<String>>, name: &String| list.as_ref().is_some_and(|list| list.contains(name));
    let is_version = |text: &&String| text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let mut kinds = BTreeSet::new();
    for rule in
        spec.match_constraints.iter().flat_map(|constraints| constraints.resource_rules.iter().flatten())
    {
        for ty in
            served.iter().filter(|ty| has(&rule.api_groups, &ty.group) && has(&rule.resources, &ty.resource))
        {
            let versions =
                rule.api_versions.iter().flatten().filter(is_version).take(POLICY_KINDS_CHECKED).cloned();
            kinds.extend(versions.map(|version| GroupVersionKind {
                group: ty.group.clone(),
                version,
                kind: ty.kind.clone(),
            }));
        }
    }
    kinds
}

fn warnings(
    spec: &Spec,
    objects: &[(GroupVersionKind, Arc<Shape>)],
    params: Option<&Arc<Shape>>,
) -> Vec<ExpressionWarning> {
    let environments: Vec<_> =
        objects.iter().map(|(kind, shape)| (kind, environment(spec, shape, params))).collect();
    let check = |(at, field, source): (usize, &str, Option<&String>)| {
        let source = source.filter(|source| !source.is_empty())?;
        let problems = environments.iter().filter_map(|(kind, environment)| {
            let Err(CompileError::Text(problem)) = Program::compile(source, environment) else { return None };
            Some(format!("{kind}: {problem}\n"))
        });
        let warning: String =
            problems.collect::<Vec<_>>().join("\n").chars().take(POLICY_WARNING_CHARACTERS).collect();
        (!warning.is_empty())
            .then(|| ExpressionWarning { field_ref: format!("spec.validations[{at}].{field}"), warning })
    };
    let expressions = spec.validations.iter().flatten().enumerate().flat_map(|(at, validation)| {
        [
            (at, "expression", Some(&validation.expression)),
            (at, "messageExpression", validation.message_expression.as_ref()),
        ]
    });
    expressions.filter_map(check).take(POLICY_WARNINGS).collect()
}

/// Parameters without a schema, and variables that do not compile, can have any type.
fn environment(spec: &Spec, object: &Arc<Shape>, params: Option<&Arc<Shape>>) -> Environment {
    let mut environment = admission::environment(spec.param_kind.is_some(), true)
        .with("object", Variable::Shaped(object.clone()))
        .with("oldObject", Variable::Shaped(object.clone()));
    if let Some(params) = params {
        environment = environment.with("params", Variable::Shaped(params.clone()));
    }
    for variable in spec.variables.iter().flatten() {
        let ty = Program::compile(&variable.expression, &environment)
            .map_or(Type::Dyn, |program| program.ty().clone());
        environment = environment.with(&format!("variables.{}", variable.name), Variable::Typed(ty));
    }
    environment
}

impl fmt::Display for TypeCheck {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "check the types of {}", name_of(&self.0.metadata))
    }
}
