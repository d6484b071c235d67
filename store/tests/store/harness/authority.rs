//! A certificate authority that writes its certificates and revocation lists into a folder.

use std::path::{Path, PathBuf};

use balsa_store::config::PemFiles;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType, IsCa,
    KeyIdMethod, KeyPair, RevokedCertParams, SerialNumber, date_time_ymd,
};

pub struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    dir: PathBuf,
}

impl Authority {
    pub fn new(dir: &Path, name: &str) -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, name);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let dir = dir.join(name);
        std::fs::create_dir_all(&dir).unwrap();
        std::fs::write(dir.join("ca.crt"), issuer.pem()).unwrap();
        Authority { issuer, dir }
    }

    /// For this machine, with this common name. Serial numbers tell certificates of one name apart.
    pub fn issue(&self, common_name: &str) -> PemFiles {
        self.issue_for(common_name, &["127.0.0.1", "localhost"])
    }

    pub fn issue_for(&self, common_name: &str, hosts: &[&str]) -> PemFiles {
        let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
        let mut params = CertificateParams::new(hosts).unwrap();
        params.distinguished_name.push(DnType::CommonName, common_name);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let file = |name: &str| self.dir.join(format!("{common_name}.{name}"));
        std::fs::write(file("key"), key.serialize_pem()).unwrap();
        std::fs::write(file("crt"), certificate.pem()).unwrap();
        PemFiles {
            cert: Some(file("crt")),
            key: Some(file("key")),
            trusted_ca: Some(self.dir.join("ca.crt")),
            require_client_cert: true,
            ..PemFiles::default()
        }
    }

    /// Writes the list of the certificates that count no more.
    pub fn revoke(&self, list: &Path, serials: &[SerialNumber]) {
        let long_ago = date_time_ymd(2020, 1, 1);
        let revoked = |serial: &SerialNumber| RevokedCertParams {
            serial_number: serial.clone(),
            revocation_time: long_ago,
            reason_code: None,
            invalidity_date: None,
        };
        let params = CertificateRevocationListParams {
            this_update: long_ago,
            next_update: date_time_ymd(2100, 1, 1),
            crl_number: SerialNumber::from(serials.len() as u64),
            issuing_distribution_point: None,
            revoked_certs: serials.iter().map(revoked).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        std::fs::write(list, params.signed_by(&self.issuer).unwrap().pem().unwrap()).unwrap();
    }
}
