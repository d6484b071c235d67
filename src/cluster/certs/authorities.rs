//! The CA files of a control plane during a replacement, and their way to the other control planes.
//!
//! ```text
//!            ca.crt     ca.key   next-cas.json
//!  prepare   old        old      new
//!  stage     old, new   old      new
//!  switch    old, new   new      new
//!  install   new        new      new
//!  forget    new        new
//! ```
//! Each step can be repeated, and every state between two writes is one that the machine can start with. Only the machine
//! that leads the replacement has `next-cas.json`. `sa.pub` and `sa.key` go through the same states, and are switched before
//! the CAs are staged.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use balsa_apiserver::pki::{Authority, CertInfo, CertKey, TokenKey, write_private, write_public};
use balsa_base::blocking::in_place;
use serde::{Deserialize, Serialize};

use crate::cluster::machines::certificates::{TOKEN_VERIFIERS, read};
use crate::cluster::machines::identity::random_word;
use crate::cluster::machines::leaves::{Ca, MACHINE};
use crate::cluster::machines::{Role, inventory, protocol};
use crate::host::layout::Layout;
use crate::host::lock::FilesLock;
use crate::host::presence::{if_found, read_if_there};
use crate::host::step;

/// The stem of the key that signs service account tokens.
const TOKEN_KEY: &str = "sa";

/// Certificates and key of each CA, by its stem. The optional pair [`TOKEN_KEY`] has public keys in place of certificates.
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
        let mut all = Self::collect(pair)?;
        let (cert_pem, key_pem) = (read(&layout.pki_file(TOKEN_VERIFIERS))?, read(&layout.key(TOKEN_KEY))?);
        all.0.insert(TOKEN_KEY.to_owned(), Pair { cert_pem, key_pem });
        Ok(all)
    }

    /// The new CAs, if this machine leads a replacement.
    pub fn next(layout: &Layout) -> Result<Option<Self>> {
        let path = next_file(layout);
        let damaged =
            || format!("{} is damaged: remove it, and run balsa certs replace-ca start", path.display());
        read_if_there(&path)?.map(|text| serde_json::from_str(&text).with_context(damaged)).transpose()
    }

    /// Makes new CAs, or returns the ones of an earlier call.
    pub fn prepare(layout: &Layout, token_key: Option<TokenKey>) -> Result<Self> {
        let _lock = FilesLock::acquire(layout)?;
        if let Some(next) = Self::next(layout)? {
            return Ok(next);
        }
        let mut next = Self::collect(generate)?;
        let pair = token_key.map(|key| Pair { cert_pem: key.public_pem, key_pem: key.private_pem });
        next.0.extend(pair.map(|pair| (TOKEN_KEY.to_owned(), pair)));
        write_private(&next_file(layout), &serde_json::to_string(&next)?)?;
        Ok(next)
    }

    pub fn token_verifiers(&self) -> Option<&str> {
        self.0.get(TOKEN_KEY).map(|pair| pair.cert_pem.as_str())
    }

    pub fn trust_token_key(&self, layout: &Layout) -> Result<()> {
        let _lock = FilesLock::acquire(layout)?;
        self.token_verifiers().map_or(Ok(()), |pem| append(&layout.pki_file(TOKEN_VERIFIERS), pem))
    }

    /// A copy of the old key stays in `pki/replaced/`.
    pub fn switch_token_key(&self, layout: &Layout) -> Result<()> {
        let _lock = FilesLock::acquire(layout)?;
        let old = read(&layout.key(TOKEN_KEY))?;
        if let Some(new) = self.0.get(TOKEN_KEY).filter(|new| new.key_pem != old) {
            write_private(&layout.key(&format!("replaced/sa-{}", random_word(6))), &old)?;
            write_private(&layout.key(TOKEN_KEY), &new.key_pem)?;
        }
        Ok(())
    }

    /// Adds these CAs to the bundles.
    pub fn stage(&self, layout: &Layout) -> Result<()> {
        let _lock = FilesLock::acquire(layout)?;
        for (stem, new) in self.pairs()? {
            append(&layout.certificate(stem), &new.cert_pem)?;
            step::reached(&format!("the new {stem} is trusted here"));
        }
        Ok(())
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
                step::reached(&format!("the new {stem} signs here"));
            }
        }
        Ok(())
    }

    pub fn has_begun_install(&self, layout: &Layout) -> Result<bool> {
        let stem = Ca::Cluster.stem();
        let bundle = read(&layout.certificate(stem))?;
        Ok(self.0.get(stem).is_some_and(|pair| pair.cert_pem == bundle))
    }

    /// Makes these the only CAs of the machine.
    pub fn install(&self, layout: &Layout) -> Result<()> {
        let _lock = FilesLock::acquire(layout)?;
        // The token key goes first: a machine that reports the new CAs counts as done.
        if let Some(pair) = self.0.get(TOKEN_KEY) {
            write_public(&layout.pki_file(TOKEN_VERIFIERS), &pair.cert_pem)?;
            write_private(&layout.key(TOKEN_KEY), &pair.key_pem)?;
        }
        for (stem, pair) in self.pairs()? {
            write_public(&layout.certificate(stem), &pair.cert_pem)?;
            write_private(&layout.key(stem), &pair.key_pem)?;
            step::reached(&format!("the old {stem} is gone here"));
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
        let theirs: Self =
            protocol::call(&protocol::client_of(layout, MACHINE, source)?, "authorities", &()).await?;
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

fn append(path: &Path, pem: &str) -> Result<()> {
    let bundle = read(path)?;
    if !bundle.contains(pem) {
        write_public(path, &format!("{}\n{pem}", bundle.trim_end()))?;
    }
    Ok(())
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
