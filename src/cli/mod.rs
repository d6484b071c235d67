//! Serves all subcommands: aliases of the binary, manual pages, tables and the log.

pub mod alias;
pub mod logging;
pub mod manual;
pub mod table;
