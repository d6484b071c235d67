//! Resolves names as a pod with the default DNS policy does. The C library would use the host's configuration.

use std::net::{IpAddr, Ipv4Addr};

use anyhow::{Context, Result, bail};
use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use tokio::net::{TcpStream, UdpSocket};

pub struct Resolver {
    server: IpAddr,
    searches: [String; 3],
}

impl Resolver {
    pub fn new(server: IpAddr, namespace: &str, domain: &str) -> Self {
        Self {
            server,
            searches: [format!("{namespace}.svc.{domain}"), format!("svc.{domain}"), domain.to_owned()],
        }
    }

    pub async fn connect(&self, host: &str, port: u16) -> Result<TcpStream> {
        let address = match host.trim_matches(['[', ']']).parse() {
            Ok(address) => address,
            Err(_) if host == "localhost" => Ipv4Addr::LOCALHOST.into(),
            Err(_) => self.resolve(host).await?,
        };
        let stream = TcpStream::connect((address, port)).await.context("connect")?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    pub async fn resolve(&self, host: &str) -> Result<IpAddr> {
        let (local, types) = match self.server {
            IpAddr::V4(_) => ("0.0.0.0:0", [RecordType::A, RecordType::AAAA]),
            IpAddr::V6(_) => ("[::]:0", [RecordType::AAAA, RecordType::A]),
        };
        let socket = UdpSocket::bind(local).await?;
        socket.connect((self.server, 53)).await?;
        let searched =
            self.searches.iter().filter(|_| !host.ends_with('.')).map(|domain| format!("{host}.{domain}"));
        for name in searched.chain([host.to_owned()]) {
            for record_type in types {
                let response =
                    ask(&socket, &name, record_type).await.with_context(|| format!("resolve {host}"))?;
                match (
                    response.answers.iter().find_map(|record| record.data.ip_addr()),
                    response.metadata.response_code,
                ) {
                    (Some(address), _) => return Ok(address),
                    (None, ResponseCode::NoError) => {}
                    (None, ResponseCode::NXDomain) => break,
                    (None, code) => bail!("resolve {host}: {code}"),
                }
            }
        }
        bail!("{host} has no address")
    }
}

async fn ask(socket: &UdpSocket, name: &str, record_type: RecordType) -> Result<Message> {
    let (mut query, mut buffer) = (Message::query(), [0; 512]);
    query.add_query(Query::query(Name::from_utf8(name)?, record_type));
    query.metadata.recursion_desired = true;
    socket.send(&query.to_vec()?).await?;
    let length = socket.recv(&mut buffer).await?;
    Ok(Message::from_vec(&buffer[..length])?)
}
