//! Records in the API: one labelled ConfigMap in `kube-system` for each machine.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use balsa_client::{Client, Error, ListOptions};
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::Record;

pub const NAMESPACE: &str = "kube-system";
/// Its value is the role, or `removed`.
pub const LABEL: &str = "balsa.io/machine";
pub const NAME_PREFIX: &str = "balsa-machine-";
const KEY: &str = "record";
/// Only the machine and an administrator write a record, so conflicts are rare.
const UPDATE_TRIES: usize = 20;
const CONFLICT_PAUSE: Duration = Duration::from_millis(20);

#[derive(Clone)]
pub struct Records {
    pub api: Client,
}

impl Records {
    /// Lists the machines that are not removed, by name.
    pub async fn list(&self) -> Result<Vec<Record>, Error> {
        let options = ListOptions { label_selector: LABEL.to_owned(), ..ListOptions::default() };
        let listed = self.api.list::<ConfigMap>(NAMESPACE, &options).await?;
        let readable = listed.items.iter().filter_map(|map| decode(map).ok());
        Ok(readable.filter(|record| !record.is_removed).collect())
    }

    /// Also returns the record of a removed machine.
    pub async fn get(&self, name: &str) -> Result<Option<Record>, Error> {
        match self.api.get(NAMESPACE, &format!("{NAME_PREFIX}{name}")).await {
            Ok(map) => decode(&map).map(Some),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes the record if the stored one is still at its revision. Returns `None` if it is not.
    pub async fn put(&self, record: &Record) -> Result<Option<Record>, Error> {
        let map = encode(record);
        let written =
            if record.revision == 0 { self.api.create(&map).await } else { self.api.update(&map).await };
        match written {
            Ok(map) => decode(&map).map(Some),
            Err(error) if error.is_conflict() || error.is_already_exists() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Forgets a machine without marking it as removed, so that it can join again.
    pub async fn delete(&self, name: &str) -> Result<()> {
        match self
            .api
            .delete::<ConfigMap>(NAMESPACE, &format!("{NAME_PREFIX}{name}"), &Default::default())
            .await
        {
            Err(error) if !error.is_not_found() => Err(error.into()),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Applies `change` to the current record, and writes it if it differs.
    pub async fn update(&self, name: &str, change: impl Fn(&mut Record)) -> Result<Record> {
        for _ in 0..UPDATE_TRIES {
            let missing = || format!("the cluster has no machine {name}: see balsa node list");
            let old = self.get(name).await?.with_context(missing)?;
            let mut new = old.clone();
            change(&mut new);
            if new == old {
                return Ok(old);
            }
            if let Some(written) = self.put(&new).await? {
                return Ok(written);
            }
            tokio::time::sleep(CONFLICT_PAUSE).await;
        }
        bail!("the record of {name} keeps changing: try again")
    }
}

pub fn decode(map: &ConfigMap) -> Result<Record, Error> {
    let name = map.metadata.name.as_deref().unwrap_or_default();
    let broken =
        |why: &str| Error::Decode { what: "a machine's record", message: format!("ConfigMap {name}: {why}") };
    let text = map.data.as_ref().and_then(|data| data.get(KEY)).map_or("", String::as_str);
    let record: Record = serde_json::from_str(text).map_err(|error| broken(&error.to_string()))?;
    if name.strip_prefix(NAME_PREFIX) != Some(&record.identity.name) {
        return Err(broken("it names another machine"));
    }
    let revision = map.metadata.resource_version.as_ref().and_then(|version| version.parse().ok());
    Ok(Record { revision: revision.unwrap_or_default(), ..record })
}

fn encode(record: &Record) -> ConfigMap {
    let label = if record.is_removed { "removed".to_owned() } else { record.identity.role.to_string() };
    let text = serde_json::to_string(record).expect("a record has only string keys");
    ConfigMap {
        metadata: ObjectMeta {
            name: Some(format!("{NAME_PREFIX}{}", record.identity.name)),
            namespace: Some(NAMESPACE.to_owned()),
            labels: Some([(LABEL.to_owned(), label)].into()),
            resource_version: (record.revision > 0).then(|| record.revision.to_string()),
            ..ObjectMeta::default()
        },
        data: Some([(KEY.to_owned(), text)].into()),
        ..ConfigMap::default()
    }
}
