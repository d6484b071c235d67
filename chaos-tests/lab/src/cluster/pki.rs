//! Uses the certificates that `balsa up` made: as the lab's credentials for the store, and to make them expire.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair};
use tonic::transport::{Certificate, ClientTlsConfig, Identity};
use x509_parser::prelude::{GeneralName, parse_x509_pem};

use super::kube_cluster::Setup;
use crate::authority;
use crate::topology::{MachinePlan, Role};

/// The lab shows the store the certificate of the first apiserver.
pub fn store_client(setup: &Setup) -> Result<ClientTlsConfig> {
    let pki = setup.founders_pki();
    let identity = Identity::from_pem(
        read(&pki, "apiserver-etcd-client.crt")?,
        read(&pki, "apiserver-etcd-client.key")?,
    );
    let authority = Certificate::from_pem(read(&pki, "etcd/ca.crt")?);
    Ok(ClientTlsConfig::new().ca_certificate(authority).identity(identity))
}

/// Replaces a part's serving certificates with ones that end after `valid`. Keys stay, so each change is one rename.
pub fn reissue(setup: &Setup, machine: &MachinePlan, role: Role, valid: Duration) -> Result<()> {
    let (ca, stems): (_, &[&str]) = match role {
        Role::Store => ("etcd/ca", &["etcd/server", "etcd/peer"]),
        Role::Apiserver => ("ca", &["apiserver"]),
        Role::Controllers
        | Role::CloudControllers
        | Role::Scheduler
        | Role::Nodeagent
        | Role::Keeper
        | Role::Balancer => {
            bail!("{}/{} shows no certificate", machine.name, role.name())
        }
    };
    let (founders, own) = (setup.founders_pki(), setup.balsa_dir(machine).join("pki"));
    let issuer = Issuer::from_ca_cert_pem(&read(&founders, &format!("{ca}.crt"))?, key(&founders, ca)?)
        .with_context(|| format!("parse {ca}.crt"))?;
    for stem in stems {
        let file = format!("{stem}.crt");
        let names = alternative_names(&read(&own, &file)?).with_context(|| format!("parse {file}"))?;
        let mut params = CertificateParams::new(names).context("name the machine")?;
        params.distinguished_name.push(DnType::CommonName, machine.name.as_str());
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        authority::validity(&mut params, valid);
        let certificate = params.signed_by(&key(&own, stem)?, &issuer).context("sign a certificate")?;
        authority::write(&own.join(file), &certificate.pem())?;
    }
    Ok(())
}

fn alternative_names(pem: &str) -> Result<Vec<String>> {
    let (_, pem) = parse_x509_pem(pem.as_bytes())?;
    let certificate = pem.parse_x509()?;
    let text = |name: &GeneralName| match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            Some(v4.or(<[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?.to_string())
        }
        _ => None,
    };
    let extension = certificate.subject_alternative_name()?;
    Ok(extension.iter().flat_map(|names| &names.value.general_names).filter_map(text).collect())
}

fn key(folder: &Path, stem: &str) -> Result<KeyPair> {
    KeyPair::from_pem(&read(folder, &format!("{stem}.key"))?).with_context(|| format!("parse {stem}.key"))
}

fn read(folder: &Path, name: &str) -> Result<String> {
    let path = folder.join(name);
    std::fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))
}
