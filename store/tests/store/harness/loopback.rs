//! Loopback ports for a member, and the flags that start it there. The root package's tests include this file by its path.

use std::cell::RefCell;
use std::path::Path;

use tokio::net::TcpSocket;

pub struct Urls {
    pub client: String,
    pub peer: String,
}

impl Urls {
    pub fn reserve() -> Self {
        let url = || format!("http://127.0.0.1:{}", free_port());
        Self { client: url(), peer: url() }
    }

    /// Our store and etcd take the same flags.
    pub fn flags(&self, name: &str, data_dir: &Path, initial_cluster: &str) -> Vec<String> {
        let flags = [
            ["--name", name],
            ["--data-dir", &data_dir.to_string_lossy()],
            ["--listen-client-urls", &self.client],
            ["--advertise-client-urls", &self.client],
            ["--listen-peer-urls", &self.peer],
            ["--initial-advertise-peer-urls", &self.peer],
            ["--initial-cluster", initial_cluster],
        ];
        flags.into_iter().flatten().map(str::to_owned).collect()
    }
}

/// Reserves a loopback port until the calling thread, and so its test, ends.
///
/// The port stays bound by a socket that never listens. Linux then gives it to no other process and to no outgoing connection,
/// also while its member is down. A server that sets SO_REUSEADDR, as ours and etcd do, can still listen on it.
pub fn free_port() -> u16 {
    thread_local!(static RESERVED: RefCell<Vec<TcpSocket>> = RefCell::default());
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).expect("SO_REUSEADDR exists");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("loopback has a free port");
    let port = socket.local_addr().expect("a bound socket has an address").port();
    RESERVED.with_borrow_mut(|reserved| reserved.push(socket));
    port
}
