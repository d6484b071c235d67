//! Decides which source answers a query, and follows aliases.
//!
//! The order is: rewrites and hosts of `coredns-custom`, the cluster's names, the nodes' names, stub domains, and the host's
//! name servers. Only the answers of other servers are cached.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use balsa_client::Store;
use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, Record, RecordType};
use k8s_openapi::api::core::v1::Node;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout_at};

use super::cache::Cache;
use super::custom::{Route, Rules};
use super::{Answer, Upstreams, Zone, nodes};
use crate::limits::{DNS_ALIASES, DNS_FORWARDED, DNS_FORWARDED_PER_CLIENT, DNS_RULES_WAIT};

pub(crate) struct Resolver {
    zone: Zone,
    upstreams: Upstreams,
    nodes: Store<Node>,
    /// `None` until the API server has answered.
    rules: watch::Receiver<Option<Arc<Rules>>>,
    started: Instant,
    cache: Mutex<Cache>,
    forwarded: Semaphore,
    /// By the last byte of the client's address, in which the pods of a node usually differ.
    forwarded_by_client: [Semaphore; 256],
}

/// One query of a client.
pub(super) struct Lookup {
    pub query: Query,
    /// A message without a question, which has the flags that upstream servers get.
    pub flags: Message,
    pub client: IpAddr,
}

#[derive(Default)]
pub(super) struct Reply {
    pub code: ResponseCode,
    pub is_authoritative: bool,
    pub answers: Vec<Record>,
    pub authorities: Vec<Record>,
    pub additionals: Vec<Record>,
}

impl Resolver {
    pub(crate) fn new(
        zone: Zone,
        upstreams: Upstreams,
        nodes: Store<Node>,
        rules: watch::Receiver<Option<Arc<Rules>>>,
    ) -> Self {
        Self {
            zone,
            upstreams,
            nodes,
            rules,
            started: Instant::now(),
            cache: Mutex::default(),
            forwarded: Semaphore::new(DNS_FORWARDED),
            forwarded_by_client: std::array::from_fn(|_| Semaphore::new(DNS_FORWARDED_PER_CLIENT)),
        }
    }

    /// Stub resolvers do not follow a CNAME, so the answer holds the whole chain (RFC 1034 §4.3.2).
    pub(super) async fn resolve(&self, mut lookup: Lookup) -> Reply {
        let rules = self.rules().await;
        let mut aliases = Vec::new();
        for _ in 0..=DNS_ALIASES {
            let (reply, target) = self.resolve_name(&rules, &lookup).await;
            match target.filter(|_| lookup.query.query_type != RecordType::CNAME) {
                Some(target) => lookup.query.name = target,
                None if aliases.is_empty() => return reply,
                None => {
                    aliases.extend(reply.answers);
                    return Reply { authorities: reply.authorities, ..Reply::own(aliases) };
                }
            }
            aliases.extend(reply.answers);
        }
        Reply::error(ResponseCode::ServFail)
    }

    /// Waits only just after the start, when the host's servers would deny the names of a stub domain.
    async fn rules(&self) -> Arc<Rules> {
        let mut rules = self.rules.clone();
        timeout_at(self.started + DNS_RULES_WAIT, rules.wait_for(Option::is_some)).await.ok();
        rules.borrow().clone().unwrap_or_default()
    }

    /// Also returns the target if the name is an alias.
    async fn resolve_name(&self, rules: &Rules, lookup: &Lookup) -> (Reply, Option<Name>) {
        let asked = &lookup.query.name;
        let text = plain(asked);
        let blocks = rules.blocks_for(&text);
        let name = blocks.rewritten(&text).unwrap_or(asked);
        let text = plain(name);
        let record_type = lookup.query.query_type;
        let mut alias_target = None;
        let mut reply = match blocks.hosts_answer(&text, record_type) {
            Some(records) => Reply::own(records),
            None => match self.zone.answer(&text, record_type) {
                Answer::Ours { code, records, additionals, authorities } => {
                    Reply { code, additionals, authorities, ..Reply::own(records) }
                }
                Answer::External { records, target } => {
                    alias_target = Some(target);
                    Reply::own(records)
                }
                Answer::Foreign => {
                    match (nodes::answer(&self.nodes, &text, record_type), blocks.route(&text)) {
                        (Some(records), _) => Reply::own(records),
                        (None, Route::Nowhere) => Reply::error(ResponseCode::ServFail),
                        (None, Route::Servers(servers)) => self.forward(servers, name, lookup).await,
                        (None, Route::Host) => self.forward(&self.upstreams, name, lookup).await,
                    }
                }
            },
        };
        if name != asked {
            for record in reply.answers.iter_mut().filter(|record| record.name == *name) {
                record.name = asked.clone();
            }
        }
        (reply, alias_target)
    }

    async fn forward(&self, servers: &Upstreams, name: &Name, lookup: &Lookup) -> Reply {
        let mut message = lookup.flags.clone();
        let mut query = lookup.query.clone();
        query.name = name.to_lowercase();
        message.add_query(query);
        let Ok(bytes) = message.to_vec() else { return Reply::error(ResponseCode::FormErr) };
        let key = [&servers.id().to_be_bytes()[..], &bytes].concat();
        let cached = self.cache().get(&key, Instant::now().into_std());
        if let Some(answer) = cached {
            return answer.into();
        }
        let last_byte = match lookup.client {
            IpAddr::V4(address) => address.octets()[3],
            IpAddr::V6(address) => address.octets()[15],
        };
        let own = self.forwarded_by_client[usize::from(last_byte)].try_acquire();
        let Ok(_permits) = own.and_then(|own| Ok((own, self.forwarded.try_acquire()?))) else {
            return Reply::error(ResponseCode::Refused);
        };
        let Some(mut answer) = servers.ask(&bytes).await else { return Reply::error(ResponseCode::ServFail) };
        if answer.queries == message.queries {
            self.cache().insert(&key, &mut answer, Instant::now().into_std());
        }
        answer.into()
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reply {
    pub fn error(code: ResponseCode) -> Self {
        Self { code, ..Self::default() }
    }

    fn own(answers: Vec<Record>) -> Self {
        Self { is_authoritative: true, answers, ..Self::default() }
    }
}

impl From<Message> for Reply {
    fn from(answer: Message) -> Self {
        Self {
            code: answer.metadata.response_code,
            is_authoritative: false,
            answers: answer.answers,
            authorities: answer.authorities,
            additionals: answer.additionals,
        }
    }
}

/// Lower-case, without the final dot.
fn plain(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_ascii_lowercase()
}
