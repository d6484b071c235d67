//! Creates a CA in a temporary folder, and parses command lines that name its files.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

pub struct TestCa {
    pub issuer: CertifiedIssuer<'static, KeyPair>,
    folder: tempfile::TempDir,
}

impl TestCa {
    /// Writes `ca.crt` and `ca.key`.
    pub fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let ca = Self { issuer, folder: tempfile::tempdir().unwrap() };
        ca.write("ca.crt", &ca.issuer.pem());
        ca.write("ca.key", &ca.issuer.key().serialize_pem());
        ca
    }

    pub fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// Returns the path.
    pub fn write(&self, name: &str, text: &str) -> String {
        std::fs::write(self.path(name), text).unwrap();
        self.path(name)
    }
}

/// Reads a command line as `main` does.
pub fn parse_flags<A: clap::Args>(line: &str) -> Result<A, String> {
    let command = A::augment_args(clap::Command::new("balsa").no_binary_name(true).args_override_self(true));
    let words = line.split_whitespace().map(Into::into).collect();
    balsa_base::flags::complaints::parse(command, words).map_err(|error| error.to_string())
}
