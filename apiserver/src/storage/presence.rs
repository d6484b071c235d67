//! Which apiservers live: each keeps a key below `masterleases/` that expires with its lease, as the stock one does.

use std::collections::BTreeMap;
use std::time::Duration;

use balsa_wire::etcd::etcdserverpb as pb;
use bytes::Bytes;

use super::{Store, StoreError, kv, prefix_end};

impl Store {
    /// Says that the server at `address` lives, until `ttl` is over.
    pub async fn show_presence(&self, address: &str, ttl: Duration) -> Result<(), StoreError> {
        let lease = self.leases.grant(ttl).await?;
        let key = self.presence_key(address).into();
        let request = pb::PutRequest { key, value: Bytes::new(), lease, ..Default::default() };
        self.put_call(request).await?;
        Ok(())
    }

    /// Renews the presence of `address`, or shows it again if it has ended. Returns all addresses, in order.
    pub async fn keep_presence(&self, address: &str, ttl: Duration) -> Result<Vec<String>, StoreError> {
        let mut present = self.presence_leases().await?;
        match present.insert(address.to_owned(), 0) {
            Some(lease) => self.leases.renew(lease).await?,
            None => self.show_presence(address, ttl).await?,
        }
        Ok(present.into_keys().collect())
    }

    pub async fn end_presence(&self, address: &str) -> Result<(), StoreError> {
        let key = self.presence_key(address).into();
        let request = pb::DeleteRangeRequest { key, ..Default::default() };
        let call = |channel| {
            let request = request.clone();
            async move { kv(channel).delete_range(request).await }
        };
        self.members.once(call).await?;
        Ok(())
    }

    /// Addresses of the servers that live, in order.
    pub async fn present(&self) -> Result<Vec<String>, StoreError> {
        Ok(self.presence_leases().await?.into_keys().collect())
    }

    async fn presence_leases(&self) -> Result<BTreeMap<String, i64>, StoreError> {
        let prefix = self.presence_key("");
        let end = prefix_end(prefix.as_bytes());
        let page = self.range(prefix.clone().into_bytes(), end, 0, 0).await?;
        let address = |key: &Bytes| Some(String::from_utf8_lossy(key).strip_prefix(&prefix)?.to_owned());
        Ok(page.kvs.iter().filter_map(|kv| Some((address(&kv.key)?, kv.lease))).collect())
    }

    /// Publishes the Endpoints object at which other API servers reach this one, and returns those of all servers.
    pub(crate) async fn exchange_peer_endpoints(
        &self,
        id: &str,
        own: Bytes,
        ttl: Duration,
    ) -> Result<Vec<Bytes>, StoreError> {
        let prefix = format!("{}peerserverleases/", self.prefix());
        let (key, end) = (Bytes::from(format!("{prefix}{id}")), prefix_end(prefix.as_bytes()));
        let all = self.range(prefix.into_bytes(), end, 0, 0).await?.kvs;
        match all.iter().find(|kv| kv.key == key && kv.value == own) {
            Some(kv) => self.leases.renew(kv.lease).await?,
            None => {
                let lease = self.leases.grant(ttl).await?;
                self.put_call(pb::PutRequest { key, value: own, lease, ..Default::default() }).await?;
            }
        }
        Ok(all.into_iter().map(|kv| kv.value).collect())
    }

    fn presence_key(&self, address: &str) -> String {
        format!("{}masterleases/{address}", self.prefix())
    }
}
