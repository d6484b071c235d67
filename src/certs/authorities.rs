//! The CA files of a control plane during a replacement, and their way to the other control planes.
//!
//! ```text
//!            ca.crt     ca.key   next-cas.json
//!  stage     old, new   old      new
//!  switch    old, new   new      new
//!  install   new        new      new
//!  forget    new        new
//! ```
//! Each step can be repeated, and every state between two writes is one that the machine can start with. Only the machine
//! that leads the replacement has `next-cas.json`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result};
use balsa_apiserver::pki::{Authority, CertInfo, CertKey, write_private, write_public};
use balsa_base::blocking::in_place;
use balsa_client::{Client, ClientConfig};
use serde::{Deserialize, Serialize};

use crate::layout::Layout;
use crate::lock::FilesLock;
use crate::machine::certificates::read;
use crate::machine::identity::random_word;
use crate::machine::leaves::{APISERVER_NAME, Ca, MACHINE};
use crate::machine::{Role, inventory, protocol};
use crate::presence::{if_found, read_if_there};

/// Certificates and key of each CA, by its stem.
#[derive(Serialize, Deserialize)]
pub struct Authorities(BTreeMap<String, Pair>);

#[derive(Serialize, Deserialize)]
struct Pair {
    cert_pem: String,
    key_pem: String,
}

impl Authorities {
    /// Reads the CAs with their keys, for another control plane.
    pub fn export(layout: &Layout) -> Result<Self> {
        let _lock = FilesLock::acquire(layout)?;
        let pair = |stem: &str| {
            Ok(Pair { cert_pem: read(&layout.certificate(stem))?, key_pem: read(&layout.key(stem))? })
        };
        Self::collect(pair)
    }

    /// The new CAs, if this machine leads a replacement.
    pub fn next(layout: &Layout) -> Result<Option<Self>> {
        let path = next_file(layout);
        let damaged =
            || format!("{} is damaged: remove it, and run balsa certs replace-ca start", path.display());
        read_if_there(&path)?.map(|text| serde_json::from_str(&text).with_context(damaged)).transpose()
    }

    /// Adds new CAs to the bundles, or the ones of an earlier call.
    pub fn stage(layout: &Layout) -> Result<Self> {
        let _lock = FilesLock::acquire(layout)?;
        let next = Self::next(layout)?.map_or_else(|| Self::collect(generate), Ok)?;
        write_private(&next_file(layout), &serde_json::to_string(&next)?)?;
        for (stem, new) in next.pairs()? {
            let bundle = read(&layout.certificate(stem))?;
            if !bundle.contains(&new.cert_pem) {
                write_public(&layout.certificate(stem), &format!("{}\n{}", bundle.trim_end(), new.cert_pem))?;
            }
        }
        Ok(next)
    }

    /// Makes these CAs sign. The old ones may be the operator's own, so a copy of each stays in `pki/replaced/`.
    pub fn switch(&self, layout: &Layout) -> Result<()> {
        let _lock = FilesLock::acquire(layout)?;
        for (stem, new) in self.pairs()? {
            let old_key = read(&layout.key(stem))?;
            if old_key != new.key_pem {
                let old = Authority::open(&layout.certificate(stem), &layout.key(stem))?;
                let copy = layout.pki_file(&format!("replaced/{}.pem", inventory::id(old.signer())));
                write_private(&copy, &format!("{}{old_key}", old.certificate_pem()))?;
                write_private(&layout.key(stem), &new.key_pem)?;
            }
        }
        Ok(())
    }

    /// Makes these the only CAs of the machine.
    pub fn install(&self, layout: &Layout) -> Result<()> {
        let _lock = FilesLock::acquire(layout)?;
        for (stem, pair) in self.pairs()? {
            write_public(&layout.certificate(stem), &pair.cert_pem)?;
            write_private(&layout.key(stem), &pair.key_pem)?;
        }
        Ok(())
    }

    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    pub fn forget(layout: &Layout) -> Result<()> {
        if_found(in_place(|| std::fs::remove_file(next_file(layout))))
            .map(drop)
            .context("remove next-cas.json")
    }

    /// Copies the CAs of the control plane at `source`, which thereby takes over a replacement that began here.
    pub async fn copy_from(layout: &Layout, source: &str) -> Result<()> {
        let config = ClientConfig::from_kubeconfig(&layout.component_kubeconfig(MACHINE), "balsa-machine")?;
        let mut config = config.pinned_to(source);
        // An order can be edited, and must not make a worker's port the source of CAs.
        config.tls_server_name = Some(APISERVER_NAME.to_owned());
        let theirs: Self = protocol::call(&Client::new(config)?, "authorities", &()).await?;
        Self::forget(layout)?;
        theirs.install(layout)
    }

    /// The ids of the CAs that a machine of `role` needs.
    pub fn ids(&self, role: Role) -> Vec<String> {
        let pairs = Ca::of(role).iter().filter_map(|ca| self.0.get(ca.stem()));
        pairs.flat_map(|pair| CertInfo::read_all(&pair.cert_pem)).map(|cert| inventory::id(&cert)).collect()
    }

    fn collect(pair: impl Fn(&str) -> Result<Pair>) -> Result<Self> {
        stems().map(|stem| Ok((stem.to_owned(), pair(stem)?))).collect::<Result<_>>().map(Self)
    }

    /// The stems come from the table, so the answer of a server never chooses a path.
    fn pairs(&self) -> Result<Vec<(&'static str, &Pair)>> {
        stems()
            .map(|stem| Ok((stem, self.0.get(stem).with_context(|| format!("the CA {stem} is missing"))?)))
            .collect()
    }
}

/// The subject is unique, because some clients find an issuer by its name alone.
fn generate(stem: &str) -> Result<Pair> {
    let name = format!("kubernetes-{}-{}", stem.replace('/', "-"), random_word(6));
    let CertKey { cert_pem, key_pem } = Authority::generate(&name)?;
    Ok(Pair { cert_pem, key_pem })
}

fn stems() -> impl Iterator<Item = &'static str> {
    Ca::of(Role::ControlPlane).iter().map(|ca| ca.stem())
}

fn next_file(layout: &Layout) -> PathBuf {
    layout.pki_file("next-cas.json")
}
