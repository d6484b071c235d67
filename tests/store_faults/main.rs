//! Processes of the store that end, stand still or stumble; what was acknowledged stays true. And what a process makes of
//! its settings and of a damaged directory, and what it keeps to itself.

mod alone;
mod crash;
mod damage;
mod endpoints;
mod foreign;
mod load;
#[path = "../../store/tests/store/harness/loopback.rs"]
mod loopback;
mod members;
mod past;
mod pause;
mod power;
mod repair;
mod secrets;
mod settings;
mod space;
mod wake_ups;
