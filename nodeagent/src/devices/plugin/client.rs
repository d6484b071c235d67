//! The calls to one device plugin.

use std::path::Path;

use tokio::net::UnixStream;
use tokio::time::{Instant, sleep};
use tonic::transport::Channel;
use tonic::{Response, Status, Streaming};

use crate::devices::wire::v1beta1::device_plugin_client::DevicePluginClient;
use crate::devices::wire::v1beta1::{DeviceList, Edits, Empty, IdLists, Ids, Offer, Offers, Options};
use crate::limits::{self, PLUGIN_CALL};
use crate::plugins::answer;
use crate::runtime::cri;

pub struct Plugin {
    pub resource: String,
    pub since: Instant,
    options: Options,
    client: DevicePluginClient<Channel>,
}

impl Plugin {
    pub async fn connect(resource: String, socket: &Path) -> Result<Self, String> {
        let since = Instant::now();
        // Some plugins register a moment before they listen.
        while UnixStream::connect(socket).await.is_err() && since.elapsed() < limits::PLUGIN_DIAL {
            sleep(limits::LEAST_PAUSE).await;
        }
        let mut client = DevicePluginClient::new(cri::channel(socket.to_owned()));
        let options =
            answer("GetDevicePluginOptions", PLUGIN_CALL, client.get_device_plugin_options(Empty {})).await?;
        Ok(Self { resource, since, options, client })
    }

    /// Has no deadline: a plugin may send nothing until it finds a device.
    pub async fn lists(&self) -> Result<Streaming<DeviceList>, Status> {
        self.client.clone().list_and_watch(Empty {}).await.map(Response::into_inner)
    }

    pub async fn preferred(&self, offer: &Offer) -> Result<Vec<String>, String> {
        if !self.options.get_preferred_allocation_available || offer.must_include.len() == offer.size as usize
        {
            return Ok(Vec::new());
        }
        let offers = Offers { containers: vec![offer.clone()] };
        let lists = answer(
            "GetPreferredAllocation",
            PLUGIN_CALL,
            self.client.clone().get_preferred_allocation(offers),
        )
        .await?;
        Ok(lists.containers.into_iter().next().unwrap_or_default().ids)
    }

    pub async fn allocate(&self, ids: &[String]) -> Result<Edits, String> {
        let asked = IdLists { containers: vec![Ids { ids: ids.to_vec() }] };
        let lists = answer("Allocate", PLUGIN_CALL, self.client.clone().allocate(asked)).await?;
        lists
            .containers
            .into_iter()
            .next()
            .ok_or_else(|| format!("an empty answer from the plugin of {}", self.resource))
    }

    pub async fn pre_start(&self, ids: &[String]) -> Result<(), String> {
        if self.options.pre_start_required {
            answer(
                "PreStartContainer",
                PLUGIN_CALL,
                self.client.clone().pre_start_container(Ids { ids: ids.to_vec() }),
            )
            .await?;
        }
        Ok(())
    }
}
