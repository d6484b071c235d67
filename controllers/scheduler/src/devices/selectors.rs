//! The CEL selectors of classes and requests. Each is compiled once, and evaluated once for each state of a device.

use std::collections::HashMap;
use std::sync::Arc;

use balsa_cel::{Program, device};
use k8s_openapi::api::resource::v1::DeviceSelector;
use parking_lot::Mutex;
use serde_json::json;

use super::pools::Offer;
use super::{Budget, Miss};
use crate::limits::{SELECTORS_CACHED, VERDICTS_PER_DEVICE};

#[derive(Default)]
pub struct Selectors(Mutex<HashMap<String, Arc<Program>>>);

pub struct Selector {
    /// Names the selector in errors.
    origin: String,
    program: Arc<Program>,
}

/// The results of selectors for one device.
#[derive(Default)]
pub struct Verdicts(Mutex<Vec<(Arc<Program>, bool)>>);

impl Selectors {
    pub fn compile(
        &self,
        owner: &str,
        selectors: Option<&[DeviceSelector]>,
    ) -> Result<Vec<Selector>, String> {
        let compiled = selectors.into_iter().flatten().enumerate().map(|(at, selector)| {
            let origin = format!("{owner}: selector #{at}");
            let expression = selector.cel.as_ref().map_or("", |cel| &cel.expression);
            let program =
                self.program(expression).map_err(|error| format!("{origin}: CEL compile error: {error}"))?;
            Ok(Selector { origin, program })
        });
        compiled.collect()
    }

    fn program(&self, expression: &str) -> Result<Arc<Program>, balsa_cel::CompileError> {
        let mut cache = self.0.lock();
        if let Some(program) = cache.get(expression) {
            return Ok(program.clone());
        }
        if cache.len() >= SELECTORS_CACHED {
            cache.clear();
        }
        let program = Arc::new(Program::compile(expression, device::environment())?);
        cache.insert(expression.to_owned(), program.clone());
        Ok(program)
    }
}

impl Selector {
    pub fn selects(&self, offer: &Offer, budget: &Budget) -> Result<bool, Miss> {
        let mut known = offer.verdicts.0.lock();
        if let Some((_, verdict)) = known.iter().find(|(program, _)| Arc::ptr_eq(program, &self.program)) {
            return Ok(*verdict);
        }
        budget.check_time()?;
        let verdict = device::selects(&self.program, &offer.slice.spec.driver, &json!(offer.device()))
            .map_err(|error| Miss::Error(format!("{}: CEL runtime error: {error}", self.origin)))?;
        if known.len() >= VERDICTS_PER_DEVICE {
            known.clear();
        }
        known.push((self.program.clone(), verdict));
        Ok(verdict)
    }
}
