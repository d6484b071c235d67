//! Shutdowns over a private dbus-daemon, with the test in the part of logind.

use std::io::IoSlice;
use std::os::fd::{AsRawFd, RawFd};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::socket::{ControlMessage, MsgFlags, sendmsg};
use serde_json::json;
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use tokio::sync::watch;

use super::bus::{Bus, DAEMON};
use super::logind::{MANAGER, SERVICE, SYSTEMD};
use super::message::{CALL, DESTINATION, MEMBER, Message, REPLY_SERIAL, RETURN, SIGNAL, UNIX_FDS, Value};
use super::{Inhibitor, Settings, stages};
use crate::node::ready::Readiness;
use crate::resources::test_node::{TestNode, pod};

const SENDER: u8 = 7;

struct MockLogind {
    bus: Bus,
    daemon: Child,
}

impl MockLogind {
    async fn start(socket: &Path) -> Self {
        let policy = r#"<policy context="default"><allow own="*"/><allow send_type="*"/><allow receive_type="*"/></policy>"#;
        let file = socket.with_extension("conf");
        std::fs::write(
            &file,
            format!("<busconfig><listen>unix:path={}</listen>{policy}</busconfig>", socket.display()),
        )
        .unwrap();
        let mut daemon = Command::new("dbus-daemon");
        daemon
            .args(["--nosyslog", "--print-address", "--config-file"])
            .arg(file)
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        let mut daemon = daemon.spawn().expect("the package dbus-daemon is installed");
        daemon.stdout.as_mut().unwrap().read_u8().await.unwrap();
        let mut bus = Bus::connect(socket).await.unwrap();
        for name in [SYSTEMD, SERVICE] {
            bus.call(Message::call(DAEMON, DAEMON, "RequestName", vec![name.into(), Value::Uint32(0)]))
                .await
                .unwrap();
        }
        Self { bus, daemon }
    }

    fn send(&self, mut message: Message, descriptors: &[RawFd]) {
        message.fields.insert(UNIX_FDS, Value::Uint32(descriptors.len() as u32));
        let (bytes, rights) =
            (Message { serial: 99, ..message }.encode(), [ControlMessage::ScmRights(descriptors)]);
        sendmsg::<()>(self.bus.stream.as_raw_fd(), &[IoSlice::new(&bytes)], &rights, MsgFlags::empty(), None)
            .unwrap();
    }

    /// Returns the arguments of the call.
    async fn answer(&mut self, member: &str, body: Vec<Value>, descriptors: &[RawFd]) -> Vec<Value> {
        let mut call = self.bus.receive().await.unwrap().0;
        while call.kind != CALL {
            call = self.bus.receive().await.unwrap().0;
        }
        assert_eq!(call.fields[&MEMBER], member.into());
        let fields =
            [(REPLY_SERIAL, Value::Uint32(call.serial)), (DESTINATION, call.fields[&SENDER].clone())];
        self.send(Message { kind: RETURN, serial: 0, fields: fields.into(), body }, descriptors);
        call.body
    }

    async fn property(&mut self, name: &str, value: Value) {
        assert_eq!(self.answer("Get", vec![Value::Variant(value.into())], &[]).await[1], name.into());
    }

    /// The result ends when the lock is dropped.
    async fn give_lock(&mut self) -> UnixStream {
        let (ours, theirs) = UnixStream::pair().unwrap();
        let asked = self.answer("Inhibit", vec![Value::Handle(0)], &[theirs.as_raw_fd()]).await;
        assert_eq!([&asked[0], &asked[3]], [&"shutdown".into(), &"delay".into()]);
        ours
    }

    fn announce(&self, is_shutting_down: bool) {
        let mut signal =
            Message::call(SERVICE, MANAGER, "PrepareForShutdown", vec![Value::Bool(is_shutting_down)]);
        signal.fields.remove(&DESTINATION);
        self.send(Message { kind: SIGNAL, ..signal }, &[]);
    }
}

#[tokio::test]
async fn pods_end_by_priority_before_the_lock_goes_and_a_cancellation_reopens_the_node() {
    tokio::time::timeout(Duration::from_secs(120), shut_down_and_cancel()).await.unwrap();
}

async fn shut_down_and_cancel() {
    let mut node = TestNode::new();
    node.config.resources.shutdown.total = Duration::from_secs(90);
    node.config.resources.shutdown.critical = Duration::from_secs(30);
    node.run("critical", json!({ "priority": 2_000_000_000, "terminationGracePeriodSeconds": 600 })).await;
    node.run("plain", json!({ "terminationGracePeriodSeconds": 10 })).await;
    let socket = node.config.root_dir.join("bus");
    let mut logind = MockLogind::start(&socket).await;
    let mut inhibitor = Inhibitor::new(
        node.config.resources.shutdown.clone(),
        node.shared.clone(),
        node.ledger.clone(),
        node.pods.clone(),
    );
    (inhibitor.socket, inhibitor.delay_file.folder) = (socket.clone(), node.config.root_dir.clone());
    let (of_node, mut readiness) = watch::channel(Readiness::default());
    tokio::spawn(inhibitor.run(watch::channel(Readiness::default()).1, of_node));

    logind.property("PreparingForShutdown", Value::Bool(false)).await;
    logind.property("InhibitDelayMaxUSec", Value::Uint64(5_000_000)).await;
    logind.answer("KillUnit", Vec::new(), &[]).await;
    assert!(
        std::fs::read_to_string(node.config.root_dir.join("zz-balsa.conf"))
            .unwrap()
            .ends_with("InhibitDelayMaxSec=90\n")
    );
    logind.property("InhibitDelayMaxUSec", Value::Uint64(90_000_000)).await;
    let mut lock = logind.give_lock().await;
    logind.announce(true);
    lock.read_u8().await.unwrap_err();
    let stops: Vec<_> = node.runtime.calls().into_iter().filter(|call| call.starts_with("stop")).collect();
    let ids: Vec<_> = stops.iter().filter_map(|call| call.split(' ').nth(1)).collect();
    assert_eq!(ids, ["c4", "s3", "c2", "s1"]);
    let grace = |call: &str| call.rsplit(' ').next().unwrap().trim_end_matches('s').parse::<f64>().unwrap();
    assert!(grace(&stops[0]) <= 10.0 && (11.0..=30.0).contains(&grace(&stops[2])), "{stops:?}");
    assert_eq!(readiness.borrow().runtime_problem.as_deref(), Some("node is shutting down"));
    let late = pod("late", json!({}));
    let refusal =
        node.ledger.enqueue(&late).admit(&late, node.shared.link.as_ref(), "node").await.unwrap_err();
    assert_eq!(refusal.reason, "NodeShutdown");

    logind.announce(false);
    logind.give_lock().await;
    readiness.wait_for(|now| now.runtime_problem.is_none()).await.unwrap();
    node.run("after", json!({})).await;

    // This shutdown begins while the bus is away.
    logind.daemon.kill().await.unwrap();
    let mut logind = MockLogind::start(&socket).await;
    logind.property("PreparingForShutdown", Value::Bool(true)).await;
    readiness.wait_for(|now| now.runtime_problem.is_some()).await.unwrap();
}

#[test]
fn a_pod_belongs_to_the_highest_stage_that_it_reaches() {
    let list = [1000, 0, 10].map(|priority| json!({ "priority": priority, "shutdownGracePeriodSeconds": 5 }));
    let settings =
        Settings { by_priority: serde_json::from_value(json!(list)).unwrap(), ..Settings::default() };
    let position =
        |priority| stages::position(&settings.stages(), &pod("p", json!({ "priority": priority })));
    assert_eq!([-1, 0, 9, 10, 999, 5000].map(position), [0, 0, 0, 1, 1, 2]);
    assert_eq!(settings.period(), Duration::from_secs(15));
}
