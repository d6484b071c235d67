//! Holds the default objects and the shuffle sharding of API Priority and Fairness.

pub mod hand;
pub mod objects;
