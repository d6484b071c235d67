//! What the selectors of `resource.k8s.io` see: the variable `device`, and `cel.bind`. The sizes are the bounds of a ResourceSlice.

use std::sync::{Arc, LazyLock};

use super::shape::{Field, Kind, Object, Shape};
use super::{Environment, Variable};

pub fn environment() -> &'static Environment {
    static ENVIRONMENT: LazyLock<Environment> =
        LazyLock::new(|| Environment::new().with("device", Variable::Shaped(device())).with_bindings());
    &ENVIRONMENT
}

fn device() -> Arc<Shape> {
    let shape = |kind, most| Arc::new(Shape { kind, nullable: false, most, least_bytes: 1 });
    let by_domain_and_name = |each| shape(Kind::Map(shape(Kind::Map(each), 32)), 32);
    let fields = [
        ("driver", shape(Kind::String, 63)),
        ("allowMultipleAllocations", shape(Kind::Bool, 1)),
        ("attributes", by_domain_and_name(shape(Kind::Dyn, 64))),
        ("capacity", by_domain_and_name(shape(Kind::Quantity, 0))),
    ];
    let fields = fields.map(|(name, shape)| (name.to_owned(), Field { name: name.to_owned(), shape })).into();
    shape(Kind::Object(Arc::new(Object { name: "kubernetes.DRADevice".to_owned(), fields })), 0)
}
