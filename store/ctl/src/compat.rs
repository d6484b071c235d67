//! Keeps the Rust paths of earlier releases.

pub mod watch_interactive {
    pub use crate::watch::interactive::*;
}

pub(crate) mod member {
    pub use crate::connect::members as list;
}
