//! A limit on connections or requests, of which one client can use only a part.
//!
//! A client gets another only while it has fewer than are free. So one client gets half, and N clients leave 1/(N+1).

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use parking_lot::Mutex;

pub struct Shares {
    total: u32,
    used: Mutex<Used>,
}

#[derive(Default)]
struct Used {
    total: u32,
    by_client: HashMap<IpAddr, u32>,
}

/// Counts until it is dropped.
pub struct Share {
    shares: Arc<Shares>,
    client: IpAddr,
}

/// An IPv6 client has a whole /64 to choose addresses from.
pub fn network_of(client: IpAddr) -> IpAddr {
    match client {
        IpAddr::V4(_) => client,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
    }
}

impl Shares {
    pub fn new(total: u32) -> Arc<Self> {
        Arc::new(Self { total, used: Mutex::default() })
    }

    pub fn take(self: &Arc<Self>, client: IpAddr) -> Option<Share> {
        let (client, mut used) = (network_of(client), self.used.lock());
        if used.by_client.get(&client).copied().unwrap_or(0) >= self.total - used.total {
            return None;
        }
        used.total += 1;
        *used.by_client.entry(client).or_default() += 1;
        Some(Share { shares: self.clone(), client })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut used = self.shares.used.lock();
        used.total -= 1;
        if let Some(own) = used.by_client.remove(&self.client).filter(|own| *own > 1) {
            used.by_client.insert(self.client, own - 1);
        }
    }
}
