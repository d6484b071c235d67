//! Replaces the private keys of a machine together with its certificates.
//!
//! A key and its certificate are two files, and a crash between them would lock the machine out. So all new files are
//! first written into one journal, which the next use of the files completes.

use anyhow::{Context, Result};
use balsa_apiserver::pki::{new_key_and_request, write_private};
use balsa_client::Client;

use super::certificates::{self, Files};
use super::{State, protocol};
use crate::host::layout::Layout;

pub async fn run(layout: &Layout, service: &Client) -> Result<()> {
    let state = State::load(layout)?;
    let (mut files, mut requests) = (Files::new(), Files::new());
    for leaf in certificates::leaves_of(&state) {
        let (key, request) = new_key_and_request(leaf.stem)?;
        files.insert(format!("{}.key", leaf.stem), key);
        if state.identity.role.is_control_plane() {
            files.insert(format!("{}.crt", leaf.stem), leaf.sign(layout, &state.cluster, &request)?);
        } else {
            requests.insert(leaf.stem.to_owned(), request);
        }
    }
    if !requests.is_empty() {
        let request = protocol::RenewRequest { place: state.place.clone(), requests };
        let mut answer: Files = protocol::call(service, "renew", &request).await?;
        // The answer of a server never chooses a path.
        let signed = request.requests.keys().map(|stem| format!("{stem}.crt"));
        for name in signed.chain(certificates::shared_files(state.identity.role)) {
            let pem = answer
                .remove(&name)
                .with_context(|| format!("the control plane sent no {name}: upgrade it"))?;
            files.insert(name, pem);
        }
    }
    write_private(&layout.pki_file(certificates::REKEY_JOURNAL), &serde_json::to_string(&files)?)?;
    certificates::write_kubeconfigs(layout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_completes_an_interrupted_replacement() {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::under(folder.path()).unwrap();
        State::first("m1").save(&layout).unwrap();
        certificates::sign_own(&layout).unwrap();
        let journal = layout.pki_file(certificates::REKEY_JOURNAL);
        write_private(&journal, r#"{ "machine.crt": "new certificate", "machine.key": "new key" }"#).unwrap();
        write_private(&layout.certificate("machine"), "new certificate").unwrap();
        certificates::write_kubeconfigs(&layout).unwrap();
        assert_eq!(certificates::read(&layout.key("machine")).unwrap(), "new key");
        assert!(!journal.exists());
    }
}
