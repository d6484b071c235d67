//! The plugins of one network configuration, and the calls to them.

use std::io;
use std::path::PathBuf;

use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::process::Command;

use super::attachment::Attachment;
use super::conflist::NETWORK_NAME;
use super::folders::Folders;
use crate::pod_network::{file, program};

/// The version that brought STATUS and GC.
const VERSION_1_1: &str = "1.1.0";
const VERSIONS_WITHOUT_CHECK: [&str; 5] = ["", "0.1.0", "0.2.0", "0.3.0", "0.3.1"];

type Plugin = Map<String, Value>;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Chain {
    pub name: String,
    cni_version: String,
    cni_versions: Vec<String>,
    disable_check: bool,
    #[serde(rename = "disableGC")]
    disable_gc: bool,
    plugins: Vec<Plugin>,
    #[serde(skip)]
    bin_dirs: Vec<PathBuf>,
}

impl Chain {
    /// The configuration that the runtime uses, reduced to the plugins that know STATUS and GC. `None` without any.
    ///
    /// Our own file names an older version, because containerd 1.6 cannot read results of 1.1. Other files must allow 1.1.
    pub async fn of_version_1_1(folders: &Folders) -> Option<Self> {
        let mut chain = Self::current(folders).await?;
        let is_allowed = chain.cni_versions.iter().chain([&chain.cni_version]).any(|one| one == VERSION_1_1);
        if !is_allowed && chain.name != NETWORK_NAME {
            return None;
        }
        VERSION_1_1.clone_into(&mut chain.cni_version);
        for plugin in std::mem::take(&mut chain.plugins) {
            let answer = chain.call("VERSION", plugin.clone(), None).await.unwrap_or_default();
            let answer: Value = serde_json::from_str(&answer).unwrap_or_default();
            if answer["supportedVersions"].as_array().is_some_and(|all| all.contains(&json!(VERSION_1_1))) {
                chain.plugins.push(plugin);
            }
        }
        (!chain.plugins.is_empty()).then_some(chain)
    }

    /// The configuration that the runtime uses: the first file by name.
    pub async fn current(folders: &Folders) -> Option<Self> {
        let mut files = file::list(&folders.conf_dir).await.ok()?.into_iter();
        let (_, path) =
            files.find(|(name, _)| [".conf", ".conflist", ".json"].iter().any(|end| name.ends_with(end)))?;
        Self::parse(&tokio::fs::read(path).await.ok()?, folders)
    }

    pub fn of(attachment: &Attachment, folders: &Folders) -> Option<Self> {
        Self::parse(&attachment.configuration()?, folders)
    }

    fn parse(json: &[u8], folders: &Folders) -> Option<Self> {
        let mut chain = Self { bin_dirs: folders.bin_dirs.clone(), ..serde_json::from_slice(json).ok()? };
        // A `.conf` file is a single plugin.
        if chain.plugins.is_empty() {
            chain.plugins.push(serde_json::from_slice(json).ok()?);
        }
        Some(chain)
    }

    pub async fn status(&self) -> io::Result<()> {
        for plugin in &self.plugins {
            self.call("STATUS", plugin.clone(), None).await?;
        }
        Ok(())
    }

    /// Plugins free all that `valid`, pairs of sandbox id and interface, does not name. No ADD may be under way.
    pub async fn collect(&self, valid: &[(&str, &str)]) -> io::Result<()> {
        if self.disable_gc {
            return Ok(());
        }
        let valid: Value =
            valid.iter().map(|(id, name)| json!({ "containerID": id, "ifname": name })).collect();
        let mut result = Ok(());
        for mut plugin in self.plugins.clone() {
            // The first edition of the specification had the second name.
            plugin.extend(
                ["cni.dev/valid-attachments", "cni.dev/attachments"]
                    .map(|key| (key.to_owned(), valid.clone())),
            );
            result = result.and(self.call("GC", plugin, None).await.map(drop));
        }
        result
    }

    pub async fn check(&self, attachment: &Attachment) -> io::Result<()> {
        if self.disable_check || VERSIONS_WITHOUT_CHECK.contains(&self.cni_version.as_str()) {
            return Ok(());
        }
        // portmap 1.1 looks for the rules of both families, and so fails for a healthy pod that has one.
        for plugin in self.plugins.iter().filter(|plugin| plugin.get("type") != Some(&json!("portmap"))) {
            self.call("CHECK", plugin.clone(), Some(attachment)).await?;
        }
        Ok(())
    }

    pub async fn delete(&self, attachment: &Attachment) -> io::Result<()> {
        for plugin in self.plugins.iter().rev() {
            self.call("DEL", plugin.clone(), Some(attachment)).await?;
        }
        Ok(())
    }

    async fn call(&self, verb: &str, plugin: Plugin, attachment: Option<&Attachment>) -> io::Result<String> {
        let mut request = Value::Object(plugin);
        let mut command = Command::new(self.find(request["type"].as_str().unwrap_or_default()).await?);
        command
            .env("CNI_COMMAND", verb)
            .env("CNI_PATH", std::env::join_paths(&self.bin_dirs).map_err(io::Error::other)?);
        request["name"] = json!(self.name);
        request["cniVersion"] = json!(self.cni_version);
        if let Some(attachment) = attachment {
            let arguments: Vec<_> =
                attachment.cni_args.iter().map(|(key, value)| format!("{key}={value}")).collect();
            command.env("CNI_CONTAINERID", &attachment.container_id).env("CNI_IFNAME", &attachment.if_name);
            command
                .env("CNI_NETNS", attachment.namespace().unwrap_or_default())
                .env("CNI_ARGS", arguments.join(";"));
            let mut capabilities = attachment.capability_args.as_object().cloned().unwrap_or_default();
            capabilities.retain(|name, _| request["capabilities"][name] == true);
            request["runtimeConfig"] = capabilities.into();
            request["prevResult"] = attachment.result.clone();
        }
        program::run(&mut command, &request.to_string()).await
    }

    async fn find(&self, name: &str) -> io::Result<PathBuf> {
        for folder in &self.bin_dirs {
            let path = folder.join(name);
            if !name.contains('/') && tokio::fs::metadata(&path).await.is_ok_and(|found| found.is_file()) {
                return Ok(path);
            }
        }
        let text =
            format!("the plugin {name:?} is not in {:?}: name its folder with --cni-bin-dir", self.bin_dirs);
        Err(io::Error::new(io::ErrorKind::NotFound, text))
    }
}
