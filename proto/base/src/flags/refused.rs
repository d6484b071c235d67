//! Flags of a stock program whose subject does not exist here, or that would break a promise.
//!
//! A value that asks for what happens anyway is taken: a manifest that spells out the defaults starts ours.

use std::fmt;
use std::marker::PhantomData;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command};

/// One flag: its name, the values that are taken, and why no other is.
pub struct Refusal {
    pub flag: &'static str,
    pub taken: &'static [&'static str],
    pub why: &'static str,
}

pub const fn no(flag: &'static str, taken: &'static [&'static str], why: &'static str) -> Refusal {
    Refusal { flag, taken, why }
}

/// The flags that one program refuses.
pub trait Table {
    /// In groups, of which programs may share some.
    const REFUSALS: &'static [&'static [Refusal]];

    /// The environment variable that says the same as a flag.
    fn variable(_flag: &str) -> Option<String> {
        None
    }

    /// Whether flags count at all.
    ///
    /// # Errors
    ///
    /// When what was given contradicts itself.
    fn counts(_matches: &ArgMatches) -> Result<bool, clap::Error> {
        Ok(true)
    }
}

/// Makes clap know the flags of the table, so that it can say more than that they do not exist. The first field of a
/// command line: it looks at all that was given, and reading takes that away.
pub struct Refused<T>(PhantomData<T>);

impl<T> Default for Refused<T> {
    fn default() -> Self {
        Refused(PhantomData)
    }
}

impl<T> Clone for Refused<T> {
    fn clone(&self) -> Self {
        Refused(PhantomData)
    }
}

impl<T> fmt::Debug for Refused<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Refused")
    }
}

impl<T: Table> clap::Args for Refused<T> {
    fn augment_args(command: Command) -> Command {
        all::<T>().fold(command, |command, refusal| {
            let arg = Arg::new(refusal.flag)
                .long(refusal.flag)
                .action(ArgAction::Set)
                .num_args(0..=1)
                .default_missing_value("true")
                .hide(true);
            command.arg(match T::variable(refusal.flag) {
                // clap asks for names that live as long as the process.
                Some(variable) => arg.env(&*variable.leak()),
                None => arg,
            })
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<T: Table> clap::FromArgMatches for Refused<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        if !T::counts(matches)? {
            return Ok(Self::default());
        }
        let refused = all::<T>().filter_map(|refusal| {
            let value = matches.get_one::<String>(refusal.flag)?;
            let is_taken = refusal.taken.contains(&value.as_str());
            (!is_taken).then(|| refuse::<T>(refusal, value, matches.value_source(refusal.flag)))
        });
        let refused: Vec<String> = refused.collect();
        match refused.is_empty() {
            true => Ok(Self::default()),
            false => Err(clap::Error::raw(ErrorKind::InvalidValue, refused.join("\n") + "\n")),
        }
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(drop)
    }
}

fn all<T: Table>() -> impl Iterator<Item = &'static Refusal> {
    T::REFUSALS.iter().copied().flatten()
}

fn refuse<T: Table>(refusal: &Refusal, value: &str, source: Option<ValueSource>) -> String {
    let variable = T::variable(refusal.flag).filter(|_| source == Some(ValueSource::EnvVariable));
    let from = variable.unwrap_or_else(|| format!("--{}", refusal.flag));
    format!("{from}={value} is not supported: {}", refusal.why)
}
