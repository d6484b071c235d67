//! `lease` creates, renews, inspects and revokes leases.

use std::time::Duration;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use clap::Subcommand;

use super::connect::{self, Connection};
use super::failure::{BAD_ARGS, BAD_CONNECTION, Failure};
use super::flags::Flags;
use super::put::lease_id;
use super::renewals::Renewals;
use super::{Answer, print, say};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Create a lease with a time to live in seconds
    Grant {
        /// Time to live, in seconds
        #[arg(value_name = "TTL", allow_negative_numbers = true)]
        words: Vec<String>,
    },
    /// Revoke a lease and delete its keys
    Revoke {
        /// ID of the lease, in hexadecimal
        #[arg(value_name = "LEASE_ID")]
        words: Vec<String>,
    },
    /// Show the remaining time of a lease
    Timetolive {
        /// ID of the lease, in hexadecimal
        #[arg(value_name = "LEASE_ID")]
        words: Vec<String>,
        /// Also list the lease's keys
        #[arg(long)]
        keys: bool,
    },
    /// Print the IDs of all leases
    List,
    /// Renew a lease until interrupted
    KeepAlive {
        /// ID of the lease, in hexadecimal
        #[arg(value_name = "LEASE_ID")]
        words: Vec<String>,
        /// Renew once and exit
        #[arg(long)]
        once: bool,
    },
}

pub async fn run(flags: &Flags, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Grant { words } => grant(flags, &words).await,
        Verb::Revoke { words } => revoke(flags, revoked(&words)?).await,
        Verb::Timetolive { words, keys } => time_to_live(flags, lease_arg("timetolive", &words)?, keys).await,
        Verb::List => list(flags).await,
        Verb::KeepAlive { words, once } => keep_alive(flags, lease_arg("keep-alive", &words)?, once).await,
    }
}

fn lease_arg(verb: &str, words: &[String]) -> Result<i64, Failure> {
    match words {
        [word] => arg_id(word),
        _ => Err(Failure::new(BAD_ARGS, format!("lease {verb} command needs lease ID as argument"))),
    }
}

fn revoked(words: &[String]) -> Result<i64, Failure> {
    match words {
        [word] => arg_id(word),
        _ => Err(Failure::bad_args("lease revoke command needs 1 argument")),
    }
}

fn arg_id(word: &str) -> Result<i64, Failure> {
    lease_id(word)
        .map_err(|failure| failure.within(|text| text.replacen("bad lease ID", "bad lease ID arg", 1)))
}

async fn connected(flags: &Flags) -> Result<LeaseClient<Connection>, Failure> {
    Ok(LeaseClient::new(connect::any(flags).await?))
}

async fn grant(flags: &Flags, words: &[String]) -> Result<(), Failure> {
    let [word] = words else {
        return Err(Failure::bad_args("lease grant command needs TTL argument"));
    };
    let bad = |_| Failure::bad_args(format!("bad TTL (strconv.ParseInt: parsing {word:?}: invalid syntax)"));
    let ttl: i64 = word.parse().map_err(bad)?;
    let request = pb::LeaseGrantRequest { ttl, id: 0 };
    let failed = |failure: Failure| failure.within(|text| format!("failed to grant lease ({text})"));
    let response = connect::ask(flags, connected(flags).await?.lease_grant(request)).await.map_err(failed)?;
    print(flags, &Answer::LeaseGrant(response))
}

async fn revoke(flags: &Flags, id: i64) -> Result<(), Failure> {
    let request = pb::LeaseRevokeRequest { id };
    let failed = |failure: Failure| failure.within(|text| format!("failed to revoke lease ({text})"));
    let response =
        connect::ask(flags, connected(flags).await?.lease_revoke(request)).await.map_err(failed)?;
    print(flags, &Answer::LeaseRevoke { id, response })
}

async fn time_to_live(flags: &Flags, id: i64, keys: bool) -> Result<(), Failure> {
    let request = pb::LeaseTimeToLiveRequest { id, keys };
    let response = connect::ask(flags, connected(flags).await?.lease_time_to_live(request)).await?;
    print(flags, &Answer::LeaseTimeToLive { response, keys })
}

async fn list(flags: &Flags) -> Result<(), Failure> {
    let request = pb::LeaseLeasesRequest::default();
    let response = connect::ask(flags, connected(flags).await?.lease_leases(request)).await?;
    print(flags, &Answer::LeaseList(response))
}

/// Renews three times per time to live, until the lease is gone.
async fn keep_alive(flags: &Flags, id: i64, once: bool) -> Result<(), Failure> {
    let mut renewals = Renewals::new(flags, connect::any(flags).await?, id);
    let mut patience = flags.command_timeout;
    loop {
        let response =
            tokio::time::timeout(patience, renewals.renew()).await.map_err(|_| Failure::deadline())??;
        if response.ttl <= 0 && once {
            return Err(Failure::new(BAD_CONNECTION, balsa_store::error::Error::LeaseNotFound.text()));
        }
        if response.ttl <= 0 {
            return say(format!("lease {id:016x} expired or revoked.\n"));
        }
        let ttl = Duration::from_secs(response.ttl.unsigned_abs());
        print(flags, &Answer::LeaseKeepAlive(response))?;
        if once {
            return Ok(());
        }
        tokio::time::sleep(ttl / 3).await;
        patience = ttl.max(flags.command_timeout);
    }
}
