//! `elect` campaigns in an election, or follows one.

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::v3electionpb::LeaderRequest;
use balsa_wire::etcd::v3electionpb::election_client::ElectionClient;
use tonic::Status;

use super::failure::Failure;
use super::flags::Flags;
use super::session::Session;
use super::turn::Place;
use super::{Answer, connect, print, raw_word, signal};

/// As stock's sessions live by default.
const TTL_SECONDS: i64 = 60;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// The name of the election, and the value to publish as its leader
    #[arg(value_name = "ELECTION-NAME [PROPOSAL]", value_parser = raw_word::parser())]
    words: Vec<String>,
    /// Print each new leader instead of campaigning
    #[arg(short, long)]
    listen: bool,
}

pub async fn run(flags: &Flags, args: Args) -> Result<(), Failure> {
    let words: Vec<&str> = args.words.iter().map(String::as_str).collect();
    match (&words[..], args.listen) {
        ([name], true) => observe(flags, name).await,
        ([_, _], true) => Err(Failure::bad_args("proposal given but -l is set")),
        ([name, proposal], false) => campaign(flags, name, proposal).await,
        ([_], false) => Err(Failure::bad_args("no proposal argument but -l not set")),
        _ => {
            Err(Failure::bad_args("elect takes one election name argument and an optional proposal argument"))
        }
    }
}

async fn observe(flags: &Flags, name: &str) -> Result<(), Failure> {
    let mut stop = std::pin::pin!(signal::asked_to_stop());
    let mut shown = None;
    loop {
        let status = tokio::select! {
            ended = show_leaders(flags, name, &mut shown) => ended?,
            () = &mut stop => return Ok(()),
        };
        if !connect::is_broken(&status) {
            return Err(status.into());
        }
        if let Some(remedy) = flags.plain_endpoints.remedy(flags.dial_timeout).await {
            return Err(Failure::error(remedy));
        }
        tokio::time::sleep(connect::PAUSE).await;
    }
}

/// Returns what has ended the stream. `shown` is the revision of the last proposal, which a new stream repeats.
async fn show_leaders(flags: &Flags, name: &str, shown: &mut Option<i64>) -> Result<Status, Failure> {
    let mut client = ElectionClient::new(connect::patiently(flags).await?);
    let request = LeaderRequest { name: raw_word::bytes(name).into() };
    let mut leaders = match client.observe(connect::needing_leader(flags, request)).await {
        Ok(leaders) => leaders.into_inner(),
        Err(status) => return Ok(status),
    };
    loop {
        let leader = match leaders.message().await {
            Ok(Some(leader)) => leader,
            Ok(None) => return Ok(Status::unavailable("the server ended the stream")),
            Err(status) => return Ok(status),
        };
        let revision = leader.kv.as_ref().map(|kv| kv.mod_revision);
        if std::mem::replace(shown, revision) == revision {
            continue;
        }
        let kvs: Vec<_> = leader.kv.into_iter().collect();
        let response = pb::RangeResponse { header: leader.header, kvs, ..pb::RangeResponse::default() };
        print(flags, &Answer::Get { response, value_only: false })?;
    }
}

async fn campaign(flags: &Flags, name: &str, proposal: &str) -> Result<(), Failure> {
    let connection = connect::patiently(flags).await?;
    let session = Session::open(flags, connection.clone(), TTL_SECONDS).await?;
    let stop = signal::asked_to_stop();
    let mut place = Place::take(flags, connection, name, session.lease(), proposal).await?;
    let led = tokio::select! {
        led = lead(flags, &mut place, stop) => led,
        () = session.lost() => return Err(Failure::error("elect: session expired")),
    };
    let released = place.release(flags, session).await;
    led.and(released)
}

/// A signal before the election is won is a failure.
async fn lead(flags: &Flags, place: &mut Place, stop: impl Future<Output = ()>) -> Result<(), Failure> {
    let mut stop = std::pin::pin!(stop);
    let response = tokio::select! {
        biased;
        () = &mut stop => return Err(signal::canceled()),
        response = place.acquire(flags) => response?,
    };
    print(flags, &Answer::Get { response, value_only: false })?;
    stop.await;
    Ok(())
}
