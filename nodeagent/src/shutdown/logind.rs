//! The calls to systemd-logind. Source: org.freedesktop.login1(5).

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::Signal;

use super::bus::{Bus, DAEMON, Descriptor};
use super::message::{Message, Value};

pub const SERVICE: &str = "org.freedesktop.login1";
pub const MANAGER: &str = "org.freedesktop.login1.Manager";
pub const SYSTEMD: &str = "org.freedesktop.systemd1";

pub struct Logind(Bus);

/// An address that is not `unix:path=` is returned as it is, so that the failure to connect names it.
pub fn system_bus() -> PathBuf {
    let Ok(address) = std::env::var("DBUS_SYSTEM_BUS_ADDRESS") else {
        return "/run/dbus/system_bus_socket".into();
    };
    address.split([',', ';']).find_map(|part| part.strip_prefix("unix:path=")).unwrap_or(&address).into()
}

impl Logind {
    pub async fn connect(socket: &Path) -> io::Result<Self> {
        let mut bus = Bus::connect(socket).await?;
        let rule =
            format!("type='signal',sender='{SERVICE}',interface='{MANAGER}',member='PrepareForShutdown'");
        bus.call(Message::call(DAEMON, DAEMON, "AddMatch", vec![Value::Text(rule)])).await?;
        Ok(Self(bus))
    }

    /// A shutdown waits until the result is dropped, but no longer than [`Self::longest_delay`].
    pub async fn lock(&mut self) -> io::Result<Descriptor> {
        let words = ["shutdown", "balsa", "Pods need time to end", "delay"].map(Value::from);
        let (_, lock) = self.0.call(Message::call(SERVICE, MANAGER, "Inhibit", words.into())).await?;
        lock.ok_or_else(|| io::Error::other("logind gave no lock"))
    }

    pub async fn longest_delay(&mut self) -> io::Result<Duration> {
        let Value::Uint64(micros) = self.property("InhibitDelayMaxUSec").await? else {
            return Err(io::ErrorKind::InvalidData.into());
        };
        Ok(Duration::from_micros(micros))
    }

    pub async fn is_shutting_down(&mut self) -> io::Result<bool> {
        Ok(self.property("PreparingForShutdown").await? == Value::Bool(true))
    }

    /// Waits until logind announces a shutdown, or with `false` its cancellation. It is safe to cancel.
    pub async fn announces(&mut self, is_shutting_down: bool) -> io::Result<()> {
        while self.0.broadcast().await?.body != [Value::Bool(is_shutting_down)] {}
        Ok(())
    }

    /// Makes logind read its configuration again.
    pub async fn reload(&mut self) -> io::Result<()> {
        let body = vec!["systemd-logind.service".into(), "main".into(), Value::Int32(Signal::SIGHUP as i32)];
        self.0
            .call(Message::call(SYSTEMD, "org.freedesktop.systemd1.Manager", "KillUnit", body))
            .await
            .map(drop)
    }

    async fn property(&mut self, name: &str) -> io::Result<Value> {
        let get = Message::call(
            SERVICE,
            "org.freedesktop.DBus.Properties",
            "Get",
            vec![MANAGER.into(), name.into()],
        );
        let Some(Value::Variant(value)) = self.0.call(get).await?.0.pop() else {
            return Err(io::ErrorKind::InvalidData.into());
        };
        Ok(*value)
    }
}
