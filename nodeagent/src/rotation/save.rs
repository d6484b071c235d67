//! Saves a renewed credential. Certificate and key share one file, so that no crash can leave a pair that does not match.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs;
use std::io;
use std::path::Path;

use balsa_base::atomic_file;
use serde_json::{Value, json};

use super::Rotation;

/// The stock kubelet's name for the file.
const CURRENT: &str = "kubelet-client-current.pem";

pub fn credential(rotation: &Rotation, pem: &[u8]) -> io::Result<()> {
    let path = std::path::absolute(&rotation.kubeconfig)?;
    let mut kubeconfig: Value = balsa_base::yaml::from_slice(&fs::read(&path)?).map_err(io::Error::other)?;
    let user = current_user(&mut kubeconfig)
        .ok_or_else(|| io::Error::other("the kubeconfig has no current user"))?;
    if let Some(file) = user["client-key"].as_str().filter(|file| *user == user_of(file)) {
        return replace(&path.with_file_name(file), pem);
    }
    fs::create_dir_all(&rotation.cert_dir)?;
    let file = std::path::absolute(rotation.cert_dir.join(CURRENT))?;
    replace(&file, pem)?;
    *user = user_of(&file.to_string_lossy());
    replace(&path, format!("{kubeconfig:#}\n").as_bytes())
}

fn user_of(file: &str) -> Value {
    json!({ "client-certificate": file, "client-key": file })
}

fn current_user(kubeconfig: &mut Value) -> Option<&mut Value> {
    let context =
        kubeconfig["contexts"].as_array()?.iter().find(|it| it["name"] == kubeconfig["current-context"])?;
    let name = context["context"]["user"].clone();
    kubeconfig["users"].as_array_mut()?.iter_mut().find(|it| it["name"] == name)?.get_mut("user")
}

fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    atomic_file::write_via(&path.with_added_extension("partial"), path, content, atomic_file::PRIVATE)
        .map_err(|error| io::Error::new(error.kind(), format!("write {}: {error}", path.display())))
}
