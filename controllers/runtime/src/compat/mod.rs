//! Keeps the released forms of [`crate::reconcile`]. Each converts to its successor, which these files import as `new`.

/// Implements `From` in both directions. In the body, `Input` and `Self` are the two types.
macro_rules! both_ways {
    ($released:ty, $successor:ty, |$value:ident| $body:expr) => {
        both_ways!(@one $released, $successor, $value, $body);
        both_ways!(@one $successor, $released, $value, $body);
    };
    (@one $from:ty, $to:ty, $value:ident, $body:expr) => {
        impl From<$from> for $to {
            fn from($value: $from) -> Self {
                type Input = $from;
                let $value: Input = $value;
                $body
            }
        }
    };
}

pub mod act;
pub mod driver;
pub mod questions;
pub mod world;

fn convert_all<A, B: From<A>>(items: impl IntoIterator<Item = A>) -> Vec<B> {
    items.into_iter().map(B::from).collect()
}

// These were released with this trait, which their private fields no longer imply.
impl std::panic::UnwindSafe for world::Findings {}
impl std::panic::UnwindSafe for world::Graph {}
