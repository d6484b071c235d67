//! Answers ARP for the addresses that the local provider gave to Services of type LoadBalancer.
//!
//! In: the proxy's view of those Services. Out: ARP frames. The address is never put on an interface, since the proxy's rules
//! take the packets that arrive for it; so an agent that dies leaves nothing behind that answers.
//!
//! A node is a candidate while it has a ready pod of the Service and reaches the apiserver (`contact.rs`). The candidates
//! elect one holder among themselves, on the link (`election.rs`). Not promised: that connections survive a move.
//! Under `externalTrafficPolicy: Local`, the holder shares TCP connections with the other candidates (`offers.rs`, `spread.rs`).
//!
//! [`floating`] uses the same election for the address of a server on the machine itself.

mod arp;
mod contact;
mod election;
pub mod floating;
mod link;
mod local_address;
mod offers;
mod run;
mod spread;
#[cfg(test)]
mod spread_test;

pub use self::contact::Contact;
pub use self::run::run;
pub(crate) use self::spread::remove;
