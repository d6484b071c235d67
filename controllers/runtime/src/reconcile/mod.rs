//! Runs controllers: watches feed the [`world`], the [`driver`] plans the keys that changed, and [`act`] writes the result.

pub mod act;
mod cause;
pub mod driver;
pub mod questions;
pub mod world;
