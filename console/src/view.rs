//! Gives a page the cluster at the namespace and the moment of its URL.

use std::cell::RefCell;
use std::rc::Rc;

use anyhow::{Result, anyhow, ensure};
use balsa_history::Moment;
use balsa_history::cluster::{Cluster, Query, qualified, with_query};
use balsa_history::resources::{Resources, text};
use balsa_machinery::history::Subject;
use jiff::Timestamp;
use serde_json::Value;
use tokio::time::Instant;

use crate::address::Address;
use crate::limits::{DISCOVERY_AGE, SCAN_ITEMS};

/// The value of `ns` for all namespaces.
pub const ALL: &str = "*";

pub struct Source {
    cluster: Cluster,
    discovered: RefCell<(Instant, Rc<Resources>)>,
}

pub struct View {
    pub address: Address,
    /// Its namespace is empty for all namespaces.
    pub cluster: Cluster,
    pub resources: Rc<Resources>,
}

impl Source {
    pub async fn open(cluster: Cluster) -> Result<Self> {
        let resources = Resources::discover(&cluster).await?;
        ensure!(
            !resources.listable().is_empty(),
            "the server has no aggregated discovery: the console needs Kubernetes 1.30 or later"
        );
        Ok(Self { cluster, discovered: RefCell::new((Instant::now(), Rc::new(resources))) })
    }

    /// A time like `10m ago` becomes a fixed one, so that all links of the page mean the same moment.
    pub async fn view(&self, address: &Address) -> View {
        let (since, mut resources) = self.discovered.borrow().clone();
        let is_unknown = address.find("kind").is_some_and(|kind| resources.subject(kind, "", "").is_err());
        // If this fails, so will the page, which then says why.
        if (is_unknown || since.elapsed() > DISCOVERY_AGE)
            && let Ok(fresh) = Resources::discover(&self.cluster).await
        {
            resources = Rc::new(fresh);
            self.discovered.replace((Instant::now(), resources.clone()));
        }
        let namespace = address.find("ns").unwrap_or(&self.cluster.namespace);
        let at = address.get("at").parse::<Moment>().ok();
        let address =
            at.map_or_else(|| address.clone(), |moment| address.with("at", moment)).with("ns", namespace);
        let cluster = self.cluster.view(if namespace == ALL { "" } else { namespace }, at);
        // The past may have other CRDs. Only the pages that need them ask, since the server must compile them.
        if at.is_some()
            && (is_unknown || address.page == "kinds")
            && let Ok(past) = Resources::discover(&cluster).await
        {
            resources = Rc::new(past);
        }
        View { address, cluster, resources }
    }
}

impl View {
    pub fn moment(&self, parameter: &str) -> Result<Option<Moment>> {
        self.address
            .find(parameter)
            .map(|text| text.parse().map_err(|why| anyhow!("cannot read {text:?}: {why}")))
            .transpose()
    }

    pub async fn time(&self) -> Result<Timestamp> {
        Ok(self.cluster.time_of(self.cluster.at).await?.unwrap_or_else(Timestamp::now))
    }

    pub fn today(&self) -> Cluster {
        self.cluster.view(&self.cluster.namespace, None)
    }

    /// The object that the URL names.
    pub fn subject(&self) -> Result<Subject> {
        let object = self.resources.subject(
            self.address.get("kind"),
            self.address.get("ns"),
            self.address.get("name"),
        )?;
        // Such a name would make the path that of the collection.
        ensure!(
            !matches!(object.name.as_str(), "" | "." | "..") && object.namespace != ALL,
            "the URL needs the object's name and namespace"
        );
        Ok(object)
    }

    pub fn subject_of(&self, kind: &str, object: &Value) -> Result<Subject> {
        self.resources.subject(
            kind,
            text(&object["metadata"]["namespace"]),
            text(&object["metadata"]["name"]),
        )
    }

    pub fn link(&self, page: &str, object: &Subject) -> Address {
        let address = self.address.to(page).with("kind", qualified(object)).with("name", &object.name);
        if object.namespace.is_empty() { address } else { address.with("ns", &object.namespace) }
    }

    /// The path of a list in the view's namespace. It always has a limit.
    pub fn collection(&self, kind: &str, mut query: Query) -> Result<String> {
        if query.iter().all(|(name, _)| *name != "limit") {
            query.push(("limit", SCAN_ITEMS.to_string()));
        }
        Ok(with_query(
            &self.resources.path(&self.resources.subject(kind, &self.cluster.namespace, "")?)?,
            &query,
        ))
    }

    pub async fn list(&self, kind: &str, query: Query) -> Result<Value> {
        self.cluster.get(&self.collection(kind, query)?).await
    }

    pub async fn table(&self, kind: &str, query: Query) -> Result<Value> {
        self.cluster.table(&self.collection(kind, query)?).await
    }
}

pub fn has_more(list: &Value) -> bool {
    !text(&list["metadata"]["continue"]).is_empty()
}
