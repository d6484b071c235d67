//! Keeps the Rust paths of earlier releases.

pub mod verbs;

pub mod watch_interactive {
    pub use crate::watch::interactive::*;
}

pub(crate) mod get {
    use crate::get::{Args, Get, read};
    use crate::{Failure, Flags};

    impl From<Args> for Get {
        fn from(args: Args) -> Self {
            Self { args, stream: false, at: None }
        }
    }

    pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
        read(flags, args.into()).await
    }
}

pub(crate) mod member {
    pub use crate::connect::members as list;
}

/// Runs the whole program, and decodes only JSON values.
pub fn main() -> std::process::ExitCode {
    crate::main_with(|_| None)
}
