//! Device plugins (API v1beta1): each lists the devices of one extended resource, and says how a container gets them.

pub mod choice;
mod client;
mod health;
mod inventory;
mod registration;

pub use inventory::{Inventory, Resources};
pub use registration::serve;
