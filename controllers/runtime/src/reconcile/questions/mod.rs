//! Asks the API server to confirm what a cache says.

mod existence;
mod owner;
mod unchanged;

pub use self::existence::{IfGone, StillAlive};
pub use self::owner::OwnerExists;
pub use self::unchanged::IfUnchanged;
