//! One pod's use of one CSI volume, and the requests that follow from the pod, the volume and the CSIDriver object.

use std::sync::Arc;

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::{Pod, SecretReference, ServiceAccountTokenProjection};
use k8s_openapi::api::storage::v1::CSIDriverSpec;
use serde_json::{Map, Value, json};

use super::driver::Driver;
use super::record::Record;
use super::wire::volume_capability::AccessType;
use super::wire::{self, Feature, Mode};
use super::{KIND, Source, Strings, sha256};
use crate::pod::facts;
use crate::volume::{Reason, Volumes, fs_group, payload, selinux};

pub struct Usage<'a> {
    pub volumes: &'a Volumes,
    pod: &'a Pod,
    pub source: &'a Source<'a>,
    pub driver: Arc<Driver>,
    pub policy: CSIDriverSpec,
}

impl<'a> Usage<'a> {
    pub async fn new(volumes: &'a Volumes, pod: &'a Pod, source: &'a Source<'a>) -> Result<Self, Reason> {
        let name = &source.csi.driver;
        let driver = volumes.drivers.get(name)?;
        let policy = match volumes.link.csi_driver(name).await {
            Err(error) if error.is_not_found() => CSIDriverSpec::default(),
            found => found?.spec,
        };
        let mode = if source.bound.is_some() { "Persistent" } else { "Ephemeral" };
        let modes = policy.volume_lifecycle_modes.as_ref();
        if !modes.map_or(source.bound.is_some(), |modes| modes.iter().any(|listed| listed == mode)) {
            let remedy = "its CSIDriver must list it in volumeLifecycleModes";
            return Err(Reason::Refused(format!(
                "volume mode {mode:?} not supported by driver {name}: {remedy}"
            )));
        }
        Ok(Self { volumes, pod, source, driver, policy })
    }

    /// The paths are stock's, because the manifests of drivers mount only those.
    pub fn record(&self) -> Record {
        let (Source { name, csi, bound }, uid) = (self.source, facts::uid(self.pod));
        let (folder, shared) = (self.volumes.paths.volume(uid, KIND, name), self.volumes.paths.csi_staging());
        let (staging, target_path) = match self.source.is_block() {
            true => (
                shared.join("volumeDevices/staging").join(name),
                shared.join("volumeDevices/publish").join(name).join(uid),
            ),
            false => (
                shared.join(&csi.driver).join(sha256(&csi.volume_handle)).join("globalmount"),
                folder.join("mount"),
            ),
        };
        Record {
            folder,
            driver_name: csi.driver.clone(),
            volume_handle: csi.volume_handle.clone(),
            target_path,
            staging_path: (bound.is_some() && self.driver.has(Feature::StageUnstageVolume))
                .then_some(staging),
            needs_attachment: bound.is_some() && self.policy.attach_required != Some(false),
            is_called: false,
            selinux_label: None,
        }
    }

    /// `volume` is the name in the pod's spec.
    pub fn selinux_label(&self, volume: &str) -> Result<Option<String>, Reason> {
        let is_supported = self.policy.se_linux_mount == Some(true) && self.source.bound.is_some();
        let file_label = self.volumes.selinux_file_label.as_ref().filter(|_| is_supported);
        file_label.map_or(Ok(None), |label| selinux::mount_label(label, self.pod, volume))
    }

    /// Whether the agent, and not the driver, gives the files to fsGroup.
    pub fn needs_ownership(&self) -> bool {
        let source = self.source;
        let is_exclusive =
            source.bound.is_none() || source.access_modes().iter().any(|it| it.starts_with("ReadWriteOnce"));
        let is_wanted = match self.policy.fs_group_policy.as_deref() {
            Some("File") => true,
            Some("None") => false,
            Some(_) | None => {
                is_exclusive && source.csi.fs_type.as_ref().is_some_and(|name| !name.is_empty())
            }
        };
        is_wanted
            && !source.is_block()
            && !source.is_read_only()
            && !self.driver.has(Feature::VolumeMountGroup)
    }

    pub async fn stage_request(
        &self,
        record: &Record,
        attached: &Strings,
    ) -> Result<wire::StageRequest, Reason> {
        Ok(wire::StageRequest {
            volume_id: record.volume_handle.clone(),
            publish_context: attached.clone(),
            staging_target_path: staging_path(record),
            volume_capability: Some(self.capability(record)),
            secrets: self.secrets(self.source.csi.node_stage_secret_ref.as_ref()).await?,
            volume_context: self.source.csi.volume_attributes.clone().unwrap_or_default(),
        })
    }

    pub async fn publish_request(
        &self,
        record: &Record,
        attached: &Strings,
    ) -> Result<wire::PublishRequest, Reason> {
        let mut secrets = self.secrets(self.source.csi.node_publish_secret_ref.as_ref()).await?;
        let mut volume_context = self.source.csi.volume_attributes.clone().unwrap_or_default();
        if self.policy.pod_info_on_mount == Some(true) {
            volume_context.extend(self.pod_info());
        }
        if let Some(tokens) = self.tokens().await? {
            let in_secrets = self.policy.service_account_token_in_secrets == Some(true);
            let place = if in_secrets { &mut secrets } else { &mut volume_context };
            place.insert("csi.storage.k8s.io/serviceAccount.tokens".to_owned(), tokens);
        }
        Ok(wire::PublishRequest {
            volume_id: record.volume_handle.clone(),
            publish_context: attached.clone(),
            staging_target_path: staging_path(record),
            target_path: record.target_path.display().to_string(),
            volume_capability: Some(self.capability(record)),
            readonly: self.source.is_read_only(),
            secrets,
            volume_context,
        })
    }

    pub async fn expand_request(
        &self,
        record: &Record,
        required_bytes: i64,
    ) -> Result<wire::ExpandRequest, Reason> {
        Ok(wire::ExpandRequest {
            volume_id: record.volume_handle.clone(),
            volume_path: record.target_path.display().to_string(),
            capacity_range: Some(wire::CapacityRange { required_bytes }),
            staging_target_path: staging_path(record),
            volume_capability: Some(self.capability(record)),
            secrets: self.secrets(self.source.csi.node_expand_secret_ref.as_ref()).await?,
        })
    }

    fn capability(&self, record: &Record) -> wire::VolumeCapability {
        let mode = match self.source.access_modes().first().map(String::as_str) {
            Some("ReadOnlyMany") => Mode::MultiNodeReaderOnly,
            Some("ReadWriteMany") => Mode::MultiNodeMultiWriter,
            _ if !self.driver.has(Feature::SingleNodeMultiWriter) => Mode::SingleNodeWriter,
            Some("ReadWriteOncePod") => Mode::SingleNodeSingleWriter,
            _ => Mode::SingleNodeMultiWriter,
        };
        let group = fs_group(self.pod).filter(|_| self.driver.has(Feature::VolumeMountGroup));
        let options = self.source.bound.into_iter().flat_map(|bound| bound.mount_options().to_vec());
        let context = record.selinux_label.as_ref().map(|label| format!("context=\"{label}\""));
        let access = match self.source.is_block() {
            true => AccessType::Block(wire::Empty {}),
            false => AccessType::Mount(wire::MountVolume {
                fs_type: self.source.csi.fs_type.clone().unwrap_or_default(),
                mount_flags: options.chain(context).collect(),
                volume_mount_group: group.map(|id| id.to_string()).unwrap_or_default(),
            }),
        };
        wire::VolumeCapability {
            access_type: Some(access),
            access_mode: Some(wire::AccessMode { mode: mode.into() }),
        }
    }

    fn pod_info(&self) -> [(String, String); 5] {
        let info = [
            ("pod.name", facts::name(self.pod)),
            ("pod.namespace", facts::namespace(self.pod)),
            ("pod.uid", facts::uid(self.pod)),
            (
                "serviceAccount.name",
                facts::spec(self.pod).service_account_name.as_deref().unwrap_or_default(),
            ),
            ("ephemeral", if self.source.bound.is_none() { "true" } else { "false" }),
        ];
        info.map(|(key, value)| (format!("csi.storage.k8s.io/{key}"), value.to_owned()))
    }

    async fn secrets(&self, reference: Option<&SecretReference>) -> Result<Strings, Reason> {
        let Some(SecretReference { namespace, name }) = reference.cloned() else { return Ok(Strings::new()) };
        let key = ObjectKey::new(namespace.unwrap_or_default(), name.unwrap_or_default());
        let data = self.volumes.link.read_secret(&key).await?.data.unwrap_or_default();
        let texts = data.into_iter().map(|(name, bytes)| Some((name, String::from_utf8(bytes.0).ok()?)));
        texts
            .collect::<Option<_>>()
            .ok_or_else(|| Reason::Refused(format!("the values of secret {key} must be UTF-8")))
    }

    /// The pod's tokens by audience, as JSON.
    async fn tokens(&self) -> Result<Option<String>, payload::Error> {
        let mut tokens = Map::new();
        for wanted in self.policy.token_requests.iter().flatten() {
            let source = ServiceAccountTokenProjection {
                user: None,
                audience: Some(wanted.audience.clone()).filter(|audience| !audience.is_empty()),
                expiration_seconds: wanted.expiration_seconds,
                path: format!("{}/{}", self.driver.name, wanted.audience),
            };
            let token = self.volumes.tokens.get(self.pod, KIND, &source).await?;
            tokens.insert(
                wanted.audience.clone(),
                json!({ "token": token.token, "expirationTimestamp": token.expires_at }),
            );
        }
        Ok((!tokens.is_empty()).then(|| Value::Object(tokens).to_string()))
    }
}

pub fn staging_path(record: &Record) -> String {
    record.staging_path.as_ref().map(|path| path.display().to_string()).unwrap_or_default()
}
