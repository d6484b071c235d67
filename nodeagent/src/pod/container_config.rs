//! From a container of a pod to what CRI is asked for. Pure but for `runAsNonRoot`, which needs the image's user.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;

use balsa_wire::cri as api;
use k8s_openapi::api::core::v1::{Container, Pod, SeccompProfile, SecurityContext};

use super::expand::expand;
use super::paths::Paths;
use super::resources::{self, NodeResources};
use super::{app_armor, facts, label, sandbox_config};

/// A volume as one container sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BoundMount {
    pub container_path: String,
    pub host_path: PathBuf,
    pub read_only: bool,
    /// `None`, `HostToContainer` or `Bidirectional`.
    pub propagation: Option<String>,
}

pub struct ContainerInput<'a> {
    pub pod: &'a Pod,
    pub container: &'a Container,
    pub attempt: u32,
    /// As the runtime knows it; its user is the container's where the pod names a group alone.
    pub image: &'a api::Image,
    pub environment: &'a BTreeMap<String, String>,
    pub mounts: &'a [BoundMount],
    pub paths: &'a Paths,
    pub node: NodeResources,
    /// Id of the container whose processes this one sees.
    pub target: Option<&'a str>,
}

pub fn build(input: &ContainerInput<'_>) -> api::ContainerConfig {
    let container = input.container;
    let words = |words: &Option<Vec<String>>| {
        words.iter().flatten().map(|word| expand(word, input.environment)).collect()
    };
    api::ContainerConfig {
        metadata: Some(api::ContainerMetadata { name: container.name.clone(), attempt: input.attempt }),
        image: Some(api::ImageSpec {
            image: input.image.id.clone(),
            user_specified_image: container.image.clone().unwrap_or_default(),
            ..Default::default()
        }),
        command: words(&container.command),
        args: words(&container.args),
        working_dir: container.working_dir.clone().unwrap_or_default(),
        envs: environment(input.environment),
        mounts: mounts(input),
        devices: Vec::new(),
        labels: labels(input),
        annotations: annotations(input),
        log_path: Paths::log(&container.name, input.attempt),
        stdin: container.stdin == Some(true),
        stdin_once: container.stdin_once == Some(true),
        tty: container.tty == Some(true),
        linux: Some(api::LinuxContainerConfig {
            resources: Some(resources::container(input.pod, container, input.node)),
            security_context: Some(security(input)),
        }),
        ..Default::default()
    }
}

fn environment(variables: &BTreeMap<String, String>) -> Vec<api::KeyValue> {
    let pair = |(key, value): (&String, &String)| api::KeyValue {
        key: key.clone(),
        value: value.clone().into_bytes().into(),
    };
    variables.iter().map(pair).collect()
}

pub fn termination_message_path(container: &Container) -> &str {
    let path = container.termination_message_path.as_deref();
    path.filter(|path| !path.is_empty()).unwrap_or("/dev/termination-log")
}

fn labels(input: &ContainerInput<'_>) -> HashMap<String, String> {
    let name = (label::CONTAINER_NAME.to_owned(), input.container.name.clone());
    sandbox_config::identity(input.pod).into_iter().chain([name]).collect()
}

fn annotations(input: &ContainerInput<'_>) -> HashMap<String, String> {
    let container = input.container;
    let policy = container.termination_message_policy.as_deref().unwrap_or("File");
    let grace = facts::spec(input.pod).termination_grace_period_seconds.unwrap_or(30);
    HashMap::from([
        (label::CONTAINER_HASH.to_owned(), facts::container_hash(container)),
        (label::RESTART_COUNT.to_owned(), input.attempt.to_string()),
        (label::TERMINATION_MESSAGE_PATH.to_owned(), termination_message_path(container).to_owned()),
        (label::TERMINATION_MESSAGE_POLICY.to_owned(), policy.to_owned()),
        (label::POD_GRACE_SECONDS.to_owned(), grace.to_string()),
    ])
}

fn mounts(input: &ContainerInput<'_>) -> Vec<api::Mount> {
    let mut mounts: Vec<api::Mount> = input.mounts.iter().map(mount).collect();
    let uid = facts::uid(input.pod);
    let owns_hosts = input.mounts.iter().any(|mount| mount.container_path == "/etc/hosts");
    if !owns_hosts {
        mounts.push(bind("/etc/hosts", input.paths.etc_hosts(uid)));
    }
    let message = input.paths.termination_message(uid, &input.container.name, input.attempt);
    mounts.push(bind(&absolute(termination_message_path(input.container)), message));
    mounts
}

fn bind(container_path: &str, host_path: PathBuf) -> api::Mount {
    api::Mount {
        container_path: container_path.to_owned(),
        host_path: host_path.display().to_string(),
        ..Default::default()
    }
}

fn mount(bound: &BoundMount) -> api::Mount {
    use api::MountPropagation as Propagation;
    let propagation = match bound.propagation.as_deref() {
        Some("HostToContainer") => Propagation::PropagationHostToContainer,
        Some("Bidirectional") => Propagation::PropagationBidirectional,
        Some(_) | None => Propagation::PropagationPrivate,
    };
    api::Mount {
        container_path: absolute(&bound.container_path),
        host_path: bound.host_path.display().to_string(),
        readonly: bound.read_only,
        propagation: propagation as i32,
        ..Default::default()
    }
}

/// A relative `mountPath` starts at the container's root.
pub(crate) fn absolute(path: &str) -> String {
    format!("/{}", path.strip_prefix('/').unwrap_or(path))
}

/// What runc masks by default, which CRI wants to be told.
const MASKED: [&str; 12] = [
    "/proc/asound",
    "/proc/acpi",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/sys/firmware",
    "/sys/devices/virtual/powercap",
];
const READ_ONLY: [&str; 5] = ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

fn security(input: &ContainerInput<'_>) -> api::LinuxContainerSecurityContext {
    let empty = SecurityContext::default();
    let own = input.container.security_context.as_ref().unwrap_or(&empty);
    let pod = facts::spec(input.pod).security_context.as_ref();
    let wrapped = |value: Option<i64>| value.map(|value| api::Int64Value { value });
    let user = own.run_as_user.or(pod.and_then(|pod| pod.run_as_user));
    let group = own.run_as_group.or(pod.and_then(|pod| pod.run_as_group));
    // CRI refuses a group without a user.
    let (user, username) = match (user, group) {
        (None, Some(_)) => image_user(input.image),
        (user, _) => (user, String::new()),
    };
    let privileged = own.privileged == Some(true);
    let unmasked = privileged || own.proc_mount.as_deref() == Some("Unmasked");
    let paths = |list: &[&str]| match unmasked {
        true => Vec::new(),
        false => list.iter().map(|path| (*path).to_owned()).collect(),
    };
    api::LinuxContainerSecurityContext {
        capabilities: own.capabilities.as_ref().map(|c| api::Capability {
            add_capabilities: c.add.clone().unwrap_or_default(),
            drop_capabilities: c.drop.clone().unwrap_or_default(),
            add_ambient_capabilities: Vec::new(),
        }),
        privileged,
        namespace_options: Some(namespaces(input)),
        run_as_user: wrapped(user),
        run_as_username: username,
        run_as_group: wrapped(group),
        readonly_rootfs: own.read_only_root_filesystem == Some(true),
        supplemental_groups: sandbox_config::supplemental_groups(pod),
        supplemental_groups_policy: sandbox_config::groups_policy(input.pod) as i32,
        no_new_privs: own.allow_privilege_escalation == Some(false),
        masked_paths: paths(&MASKED),
        readonly_paths: paths(&READ_ONLY),
        seccomp: Some(seccomp(input)),
        apparmor: app_armor::profile(input.pod, input.container),
        selinux_options: own
            .se_linux_options
            .as_ref()
            .or(pod.and_then(|pod| pod.se_linux_options.as_ref()))
            .map(sandbox_config::selinux),
        ..Default::default()
    }
}

/// A number or a name; an image that says nothing runs as root.
fn image_user(image: &api::Image) -> (Option<i64>, String) {
    match (&image.uid, image.username.as_str()) {
        (Some(uid), _) => (Some(uid.value), String::new()),
        (None, "") => (Some(0), String::new()),
        (None, name) => (None, name.to_owned()),
    }
}

/// A target matters only where containers do not see each other's processes anyway.
fn namespaces(input: &ContainerInput<'_>) -> api::NamespaceOption {
    let of_pod = sandbox_config::namespaces(input.pod);
    match input.target {
        Some(id) if of_pod.pid() == api::NamespaceMode::Container => api::NamespaceOption {
            pid: api::NamespaceMode::Target as i32,
            target_id: id.to_owned(),
            ..of_pod
        },
        Some(_) | None => of_pod,
    }
}

pub(crate) fn seccomp_profile<'a>(pod: &'a Pod, container: &'a Container) -> Option<&'a SeccompProfile> {
    let own = container.security_context.as_ref().and_then(|own| own.seccomp_profile.as_ref());
    own.or_else(|| facts::spec(pod).security_context.as_ref()?.seccomp_profile.as_ref())
}

fn seccomp(input: &ContainerInput<'_>) -> api::SecurityProfile {
    use api::security_profile::ProfileType;
    let profile = seccomp_profile(input.pod, input.container);
    let plain =
        |kind: ProfileType| api::SecurityProfile { profile_type: kind as i32, localhost_ref: String::new() };
    match profile.map(|profile| profile.type_.as_str()) {
        Some("RuntimeDefault") => plain(ProfileType::RuntimeDefault),
        Some("Localhost") => {
            let name = profile.and_then(|p| p.localhost_profile.as_deref()).unwrap_or_default();
            let path = input.paths.seccomp_profile(name);
            api::SecurityProfile {
                profile_type: ProfileType::Localhost as i32,
                localhost_ref: path.display().to_string(),
            }
        }
        Some(_) | None => plain(ProfileType::Unconfined),
    }
}

/// The stock sentence when `runAsNonRoot` forbids the user that the container would have.
pub fn root_refused(
    pod: &Pod,
    container: &Container,
    image_uid: Option<i64>,
    image_user: &str,
) -> Option<String> {
    let own = container.security_context.as_ref();
    let whole = facts::spec(pod).security_context.as_ref();
    let demanded = own.and_then(|c| c.run_as_non_root).or(whole.and_then(|c| c.run_as_non_root));
    if demanded != Some(true) {
        return None;
    }
    let user = own.and_then(|c| c.run_as_user).or(whole.and_then(|c| c.run_as_user));
    let names = format!(
        "(pod: \"{}_{}({})\", container: {})",
        facts::name(pod),
        facts::namespace(pod),
        facts::uid(pod),
        container.name
    );
    match (user, image_uid, image_user) {
        (Some(0), _, _) => Some(format!("container's runAsUser breaks non-root policy {names}")),
        (Some(_), _, _) => None,
        (None, Some(0), _) | (None, None, "" | "root") => {
            Some(format!("container has runAsNonRoot and image will run as root {names}"))
        }
        (None, Some(_), _) => None,
        (None, None, name) => Some(format!(
            "container has runAsNonRoot and image has non-numeric user ({name}), cannot verify user is non-root {names}"
        )),
    }
}
