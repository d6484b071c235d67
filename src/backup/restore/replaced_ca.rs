//! Notices keys from before `balsa certs replace-ca`, on a machine that takes its CAs from a backup.
//!
//! The evidence is the bundle that the machine trusts, and its own certificate. A new machine has none.

use anyhow::{Result, ensure};
use balsa_apiserver::pki::CertInfo;

use crate::backup::archive::Files;
use crate::cluster::machines::certificates;
use crate::cluster::machines::leaves::{Ca, MACHINE};
use crate::host::layout::Layout;

pub fn check(keys: &Files, layout: &Layout) -> Result<()> {
    // Damaged files are a reason to restore, and prove nothing.
    let read =
        |stem: &str| CertInfo::read_all(&certificates::read(&layout.certificate(stem)).unwrap_or_default());
    let trusted = read(Ca::Cluster.stem());
    let restored = CertInfo::read_all(&String::from_utf8_lossy(&keys["pki/ca.crt"]));
    let is_trusted = |ca: &CertInfo| trusted.iter().any(|own| own.key_hash == ca.key_hash);
    let revives_a_ca = !trusted.is_empty() && !restored.iter().all(is_trusted);
    // During a replacement, machines still trust the old CA but have certificates of the new one.
    let lacks_the_signer = read(MACHINE).first().is_some_and(|own| {
        trusted.iter().any(|ca| own.is_signed_by(ca)) && !restored.iter().any(|ca| own.is_signed_by(ca))
    });
    ensure!(
        !revives_a_ca && !lacks_the_signer,
        "the backup has another CA than this machine, so balsa certs replace-ca has run between them. Nothing was changed.
  Use a backup that was taken after the replacement, or run this command on a control plane that has its keys.
  If there is none: --revert-ca makes the backup's CA and its credentials valid again, and every machine must rejoin."
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use balsa_apiserver::pki::{Authority, Usage, write_public};

    use super::*;

    #[test]
    fn the_backup_must_have_the_signer_and_no_retired_ca() {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::under(folder.path()).unwrap();
        std::fs::create_dir(layout.pki_dir()).unwrap();
        let authority =
            |name: &str| Authority::ensure(&layout.certificate(name), &layout.key(name), name).unwrap();
        let bundle = |names: &str| -> String {
            names.split_whitespace().map(|name| authority(name).certificate_pem().to_owned()).collect()
        };
        for (trusted, signer, in_backup, passes) in [
            ("old", "old", "old", true),
            ("old new", "old", "old", true),
            ("old new", "new", "old new", true),
            ("old new", "new", "old", false),
            ("new", "new", "old new", false),
            ("new", "new", "old", false),
            ("", "new", "old", true),
        ] {
            let usage = Usage::Client { common_name: "m1".to_owned(), organizations: Vec::new() };
            let own = authority(signer).issue(&usage).unwrap().cert_pem;
            write_public(&layout.certificate(MACHINE), &own).unwrap();
            write_public(&layout.certificate("ca"), &bundle(trusted)).unwrap();
            let keys = Files::from([("pki/ca.crt".to_owned(), bundle(in_backup).into_bytes())]);
            assert_eq!(check(&keys, &layout).is_ok(), passes, "{trusted} | {signer} | {in_backup}");
        }
    }
}
