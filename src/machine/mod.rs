//! Starts, joins, stops and inspects this machine.

pub mod down;
pub mod image;
pub mod join;
pub mod support_bundle;
pub mod sync;
pub mod up;
pub mod vip;
