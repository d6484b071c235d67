//! A connection to a D-Bus daemon. `busctl` cannot serve here, because it closes the file descriptor that is logind's lock.

use std::io::{self, IoSliceMut};
use std::os::fd::{AsRawFd, RawFd};
use std::path::Path;

use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::message::{DESTINATION, Message, PREFIX_BYTES, REPLY_SERIAL, RETURN, SIGNAL, UNIX_FDS, Value};
use crate::limits;

/// The daemon's own name and interface.
pub const DAEMON: &str = "org.freedesktop.DBus";

pub struct Bus {
    pub(super) stream: UnixStream,
    serial: u32,
    /// The message that is being read, with its file descriptors.
    partial: Vec<u8>,
    descriptors: Vec<Descriptor>,
    /// The newest broadcast that arrived during a call.
    missed: Option<Message>,
}

/// Closes a received file descriptor when it is dropped.
pub struct Descriptor(RawFd);

impl Bus {
    pub async fn connect(socket: &Path) -> io::Result<Self> {
        let mut stream = UnixStream::connect(socket).await?;
        timeout(limits::DBUS_CALL, authenticate(&mut stream)).await??;
        let mut bus = Self { stream, serial: 0, partial: Vec::new(), descriptors: Vec::new(), missed: None };
        bus.call(Message::call(DAEMON, DAEMON, "Hello", Vec::new())).await?;
        Ok(bus)
    }

    pub async fn call(&mut self, call: Message) -> io::Result<(Vec<Value>, Option<Descriptor>)> {
        self.serial += 1;
        self.stream.write_all(&Message { serial: self.serial, ..call }.encode()).await?;
        timeout(limits::DBUS_CALL, self.reply()).await?
    }

    /// Returns the next signal that a match rule selects. It is safe to cancel.
    pub async fn broadcast(&mut self) -> io::Result<Message> {
        loop {
            match self.missed.take() {
                Some(message) => return Ok(message),
                None => self.missed = Some(self.receive().await?.0).filter(is_broadcast),
            }
        }
    }

    async fn reply(&mut self) -> io::Result<(Vec<Value>, Option<Descriptor>)> {
        loop {
            let (message, descriptor) = self.receive().await?;
            if is_broadcast(&message) {
                self.missed = Some(message);
            } else if message.kind != SIGNAL
                && message.fields.get(&REPLY_SERIAL) == Some(&Value::Uint32(self.serial))
            {
                return match message.body.first() {
                    _ if message.kind == RETURN => Ok((message.body, descriptor)),
                    Some(Value::Text(why)) => Err(io::Error::other(why.clone())),
                    Some(_) | None => Err(io::Error::other("the call was refused")),
                };
            }
        }
    }

    /// Never reads beyond one message, so that file descriptors stay with theirs.
    pub(super) async fn receive(&mut self) -> io::Result<(Message, Option<Descriptor>)> {
        loop {
            let length = if self.partial.len() < PREFIX_BYTES {
                Some(PREFIX_BYTES)
            } else {
                Message::length(&self.partial)
            };
            let length = length
                .filter(|length| *length <= limits::DBUS_MESSAGE_BYTES)
                .ok_or(io::ErrorKind::InvalidData)?;
            if self.partial.len() < length {
                let read = || read(&self.stream, length - self.partial.len(), &mut self.descriptors);
                let bytes = self.stream.async_io(Interest::READABLE, read).await?;
                self.partial.extend(bytes);
                continue;
            }
            let descriptor = std::mem::take(&mut self.descriptors).pop();
            if let Some(message) = Message::decode(&std::mem::take(&mut self.partial)) {
                let descriptor = descriptor.filter(|_| message.fields.contains_key(&UNIX_FDS));
                return Ok((message, descriptor));
            }
        }
    }
}

/// Any user can address a signal to us. Only a broadcast has passed the match rule, which names the sender.
fn is_broadcast(message: &Message) -> bool {
    message.kind == SIGNAL && !message.fields.contains_key(&DESTINATION)
}

async fn authenticate(stream: &mut UnixStream) -> io::Result<()> {
    let user: String =
        nix::unistd::geteuid().to_string().bytes().map(|digit| format!("{digit:02x}")).collect();
    for (line, consent) in [
        (format!("\0AUTH EXTERNAL {user}\r\n"), "OK "),
        ("NEGOTIATE_UNIX_FD\r\n".to_owned(), "AGREE_UNIX_FD"),
    ] {
        stream.write_all(line.as_bytes()).await?;
        let mut answer = String::new();
        while !answer.ends_with('\n') && answer.len() < limits::DBUS_MESSAGE_BYTES {
            answer.push(stream.read_u8().await?.into());
        }
        if !answer.starts_with(consent) {
            return Err(io::Error::other(format!("the bus answers {}", answer.trim())));
        }
    }
    stream.write_all(b"BEGIN\r\n").await
}

fn read(stream: &UnixStream, most: usize, descriptors: &mut Vec<Descriptor>) -> io::Result<Vec<u8>> {
    // The kernel passes at most 253 at once.
    let (mut bytes, mut control) = (vec![0; most], nix::cmsg_space!([RawFd; 253]));
    let mut slices = [IoSliceMut::new(&mut bytes)];
    // A child that inherited the lock would hold up every shutdown.
    let received =
        recvmsg::<()>(stream.as_raw_fd(), &mut slices, Some(&mut control), MsgFlags::MSG_CMSG_CLOEXEC)?;
    for control in received.cmsgs()? {
        if let ControlMessageOwned::ScmRights(passed) = control {
            descriptors.extend(passed.into_iter().map(Descriptor));
        }
    }
    let length = received.bytes;
    bytes.truncate(length);
    if length == 0 { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(bytes) }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        nix::unistd::close(self.0).ok();
    }
}
