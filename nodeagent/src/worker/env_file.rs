//! `fileKeyRef`: variables from a file of `NAME='value'` lines that an earlier container wrote into an emptyDir.
//!
//! The pod controls the file, so it is read only if it is a regular file inside the volume, and errors never quote it.

use std::fs::{self, OpenOptions};
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use k8s_openapi::api::core::v1::{Container, EnvVar, FileKeySelector};
use nix::fcntl::OFlag;

use crate::pod::expand::Budget;
use crate::volume::Mounted;
use crate::{blocking, limits};

/// Returns the container with plain values in place of its `fileKeyRef`s.
pub async fn resolved(mut spec: Container, mounted: &Mounted) -> Result<Container, String> {
    let mut budget = Budget::new();
    for variable in spec.env.take().unwrap_or_default() {
        let variable = match variable.value_from.as_ref().and_then(|it| it.file_key_ref.as_ref()) {
            // Plain values are expanded later, and this one must stay as it is.
            Some(source) => value(source, mounted, &mut budget).await?.map(|text| EnvVar {
                value: Some(text.replace('$', "$$")),
                value_from: None,
                ..variable
            }),
            None => Some(variable),
        };
        spec.env.get_or_insert_default().extend(variable);
    }
    Ok(spec)
}

async fn value(
    source: &FileKeySelector,
    mounted: &Mounted,
    budget: &mut Budget,
) -> Result<Option<String>, String> {
    let FileKeySelector { key, optional, path, volume_name } = source;
    let volume = mounted.paths.get(volume_name).cloned();
    let volume =
        volume.ok_or_else(|| format!("cannot find the volume {volume_name:?} referenced by FileKeyRef"))?;
    let file = volume.join(path.trim_start_matches('/'));
    let (key, path, optional) = (key.clone(), path.clone(), *optional == Some(true));
    let found = blocking::run(move || look_up(read(&volume, &file), &path, &key, optional)).await?;
    budget.take(found.as_ref().map_or(0, String::len)).map_err(|error| error.to_string())?;
    Ok(found)
}

fn look_up(
    text: io::Result<String>,
    path: &str,
    key: &str,
    optional: bool,
) -> Result<Option<String>, String> {
    let text = match text {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        other => {
            other.map_err(|error| format!("couldn't read env file {path:?}: {error}"))?.replace("\r\n", "\n")
        }
    };
    match find(&text, key).map_err(|why| format!("couldn't parse env file {path:?}: {why}"))? {
        None if !optional => Err(format!("environment variable key {key:?} not found in file {path:?}")),
        found => Ok(found.map(str::to_owned)),
    }
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn read(volume: &Path, file: &Path) -> io::Result<String> {
    let place = OpenOptions::new().read(true).custom_flags(OFlag::O_PATH.bits()).open(file)?;
    let handle = format!("/proc/self/fd/{}", place.as_raw_fd());
    if !fs::read_link(&handle)?.starts_with(volume.canonicalize()?) || !place.metadata()?.is_file() {
        // The answer must not tell which files the host has.
        return Err(io::ErrorKind::NotFound.into());
    }
    if place.metadata()?.len() > limits::ENV_FILE_BYTES {
        return Err(io::Error::other(format!("it may have at most {} bytes", limits::ENV_FILE_BYTES)));
    }
    // Without O_NONBLOCK a lease of the container would hold the call.
    let file = OpenOptions::new().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(handle)?;
    io::read_to_string(file.take(limits::ENV_FILE_BYTES))
}

/// The first assignment counts. An empty value counts as missing, as in stock.
fn find<'a>(mut text: &'a str, key: &str) -> Result<Option<&'a str>, &'static str> {
    let split_line = |text: &'a str| text.split_once('\n').unwrap_or((text, ""));
    loop {
        text = text.trim_start();
        if text.is_empty() {
            return Ok(None);
        }
        if text.starts_with('#') {
            text = split_line(text).1;
            continue;
        }
        let is_name = |name: &str| !name.is_empty() && !name.contains('\n') && name == name.trim_end();
        let (name, rest) =
            text.split_once('=').filter(|(name, _)| is_name(name)).ok_or("a line must begin with NAME=")?;
        let quoted = rest.strip_prefix('\'').and_then(|rest| rest.split_once('\''));
        let (value, rest) = quoted.ok_or("a value must stand in single quotes")?;
        let (tail, next) = split_line(rest);
        if !matches!(tail.trim_start().chars().next(), None | Some('#')) {
            return Err("only a comment may follow a value");
        }
        if name == key {
            return Ok(Some(value).filter(|value| !value.is_empty()));
        }
        text = next;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_quoted_and_may_span_lines() {
        let text = "# it's a note\n A='1\nB=2' # more\n\nB='$x'\nB='late'\nC=''";
        assert_eq!(
            ["A", "B", "C", "D"].map(|key| find(text, key).unwrap()),
            [Some("1\nB=2"), Some("$x"), None, None]
        );
        for wrong in ["A=1", "A ='1'", "A='1", "A='1' x", "x\nA='1'"] {
            assert!(find(wrong, "A").is_err(), "{wrong}");
        }
    }

    #[test]
    fn links_out_of_the_volume_and_pipes_are_not_read() {
        let (volume, outside) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
        let [link, pipe] = ["link", "pipe"].map(|name| volume.path().join(name));
        std::os::unix::fs::symlink(outside.path(), &link).unwrap();
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
        assert!(read(volume.path(), &link).is_err() && read(volume.path(), &pipe).is_err());
    }
}
