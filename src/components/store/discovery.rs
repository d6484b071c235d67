//! Finds the members of a new cluster through another store, with etcd's v3 discovery protocol.
//!
//! Below `/_etcd/registry/TOKEN`, the operator writes `_config/size`, and each member writes `members/ID`. The first ones form the cluster.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use balsa_store::Config;
use balsa_store::config::parse_initial_cluster;
use balsa_store::membership::id_file;
use balsa_wire::etcd::etcdserverpb::range_request::{SortOrder, SortTarget};
use balsa_wire::etcd::etcdserverpb::{PutRequest, RangeRequest};
use balsactl::connect;
use balsactl::failure::{ERROR, Failure};
use balsactl::flags::Flags;
use clap::{Args as _, Command, FromArgMatches};
use tonic::{Code, Status};

const POLL: Duration = Duration::from_millis(500);

pub struct Discovery {
    token: String,
    client: Flags,
}

impl Discovery {
    pub fn of(
        balsa_store::args::Flags { member, discovery, .. }: &balsa_store::args::Flags,
    ) -> Result<Option<Self>> {
        let given = discovery.clone();
        let (token, endpoints) = match (given.token, given.endpoints) {
            (None, None) => return Ok(None),
            (Some(token), Some(endpoints)) => (token, endpoints),
            _ => bail!("give --discovery-token and --discovery-endpoints together"),
        };
        ensure!(
            member.initial_cluster.is_none() && member.initial_cluster_state == "new",
            "discovery creates a new cluster: remove it, or remove --initial-cluster and --initial-cluster-state"
        );
        // `ETCDCTL_*` variables are meant for this member's clients.
        let command = Flags::augment_args(Command::new("store").no_binary_name(true))
            .mut_args(|arg| arg.env(None::<&str>));
        let defaults =
            Flags::from_arg_matches(&command.try_get_matches_from([format!("--endpoints={endpoints}")])?)?;
        let mut client = Flags {
            cacert: given.cacert,
            cert: given.cert,
            key: given.key,
            user: given.user,
            password: given.password,
            insecure_transport: given.insecure_transport.unwrap_or(defaults.insecure_transport),
            insecure_skip_tls_verify: given.insecure_skip_tls_verify.unwrap_or(false),
            dial_timeout: given.dial_timeout.unwrap_or(defaults.dial_timeout),
            command_timeout: given.request_timeout.unwrap_or(defaults.command_timeout),
            keepalive_time: given.keepalive_time.unwrap_or(defaults.keepalive_time),
            keepalive_timeout: given.keepalive_timeout.unwrap_or(defaults.keepalive_timeout),
            ..defaults
        };
        client.resolve().map_err(as_error)?;
        Ok(Some(Self { token, client }))
    }

    /// Waits until the cluster is full, and puts its members into `config`. A member that has started before knows them.
    pub async fn complete(&self, config: &mut Config) -> Result<()> {
        config.initial_cluster_token.clone_from(&self.token);
        balsa_store::data_dir::check(&config.data_dir)?;
        if id_file::read(&config.data_dir.join("member"))?.is_some_and(|found| found.has_started) {
            return Ok(());
        }
        tracing::info!("waiting for the other members to register with the discovery service");
        loop {
            let attempt = tokio::time::timeout(self.client.command_timeout, self.members(config)).await;
            match attempt.unwrap_or_else(|_| {
                Err(Status::unavailable("no answer: check the endpoints and certificates").into())
            }) {
                Ok(Some(members)) => {
                    config.initial_cluster = parse_initial_cluster(&members.join(","))?;
                    ensure!(
                        config.initial_cluster.len() == members.len(),
                        "two members have the same --name: start again with a new token"
                    );
                    ensure!(
                        config.initial_cluster.contains_key(&config.name),
                        "this member registered under another --name"
                    );
                    return Ok(());
                }
                Ok(None) => {}
                Err(error) if error.downcast_ref().is_some_and(is_temporary) => {
                    tracing::warn!(%error, "cannot use the discovery service")
                }
                Err(error) => return Err(error),
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Registers this member. Returns `NAME=URL,…` of each member, once all have registered.
    async fn members(&self, config: &Config) -> Result<Option<Vec<String>>> {
        let mut kv = connect::kv(&self.client, connect::any(&self.client).await.map_err(as_error)?);
        let key = |rest: &str| format!("/_etcd/registry/{}/{rest}", self.token.trim_matches('/'));
        let size = kv
            .range(RangeRequest { key: key("_config/size").into(), ..RangeRequest::default() })
            .await?
            .into_inner()
            .kvs
            .pop();
        let size = size
            .and_then(|size| String::from_utf8_lossy(&size.value).trim().parse::<u8>().ok())
            .filter(|size| *size > 0);
        let size =
            size.with_context(|| format!("put the number of members into the key {}", key("_config/size")))?;
        let oldest = RangeRequest {
            key: key("members/").into(),
            range_end: key("members0").into(),
            limit: size.into(),
            sort_order: SortOrder::Ascend.into(),
            sort_target: SortTarget::Create.into(),
            ..RangeRequest::default()
        };
        let members = kv.range(oldest).await?.into_inner().kvs;
        let (own, is_full) =
            (key(&format!("members/{:x}", config.own_id())), members.len() == usize::from(size));
        if members.iter().all(|member| member.key != own.as_bytes()) {
            ensure!(!is_full, "the cluster is full: add this member with `balsactl member add` instead");
            let urls: Vec<_> = config
                .initial_advertise_peer_urls
                .iter()
                .map(|url| format!("{}={url}", config.name))
                .collect();
            kv.put(PutRequest { key: own.into(), value: urls.join(",").into(), ..PutRequest::default() })
                .await?;
        }
        Ok(is_full.then(|| {
            members.iter().map(|member| String::from_utf8_lossy(&member.value).trim().to_owned()).collect()
        }))
    }
}

fn as_error(failure: Failure) -> anyhow::Error {
    if failure.code == ERROR { Status::unavailable(failure.text).into() } else { anyhow!(failure.text) }
}

fn is_temporary(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::Unknown | Code::Cancelled | Code::DeadlineExceeded)
}
