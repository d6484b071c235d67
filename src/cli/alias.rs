//! Under the name of one of upstream's binaries, `balsa` is that binary.

use std::ffi::OsString;
use std::path::Path;

use crate::host::part::Part;

pub const ETCDCTL: &str = "etcdctl";
pub const COMPONENTS: [(&str, Part); 4] = [
    ("etcd", Part::Store),
    ("kube-apiserver", Part::Apiserver),
    ("kube-controller-manager", Part::Controllers),
    ("kube-scheduler", Part::Scheduler),
];

pub fn is_called(name: &str) -> bool {
    std::env::args_os().next().is_some_and(|path| Path::new(&path).ends_with(name))
}

/// The component that this process is named after.
pub fn component() -> Option<Part> {
    COMPONENTS.into_iter().find(|(name, _)| is_called(name)).map(|(_, part)| part)
}

/// This process's arguments, with `balsa SUBCOMMAND` in place of upstream's name.
pub fn command_line() -> Vec<OsString> {
    let mut words = Vec::from_iter(std::env::args_os());
    if let Some(part) = component() {
        words.splice(..1, ["balsa".into(), part.to_string().into()]);
    }
    words
}

/// Upstream's answer to `--version`, if that was asked. The store has that flag itself.
pub fn requested_version() -> Option<String> {
    component().filter(|part| *part != Part::Store)?;
    std::env::args_os().find(|word| word == "--version" || word == "--version=true")?;
    let (_, version) =
        balsa_apiserver::version::labels().into_iter().find(|(name, _)| *name == "git_version")?;
    Some(format!("Kubernetes {version}"))
}
