//! Joins the node agent with the API server's protobuf tables, which its pods API needs.

use anyhow::Result;
use balsa_nodeagent::Args;
use balsa_nodeagent::config::NodeConfig;
use balsa_schema::protobuf::Form;

pub fn config(args: Args) -> Result<NodeConfig> {
    let mut config = args.into_node_config()?;
    config.pod_encoder = Some(|pod| Form::of("v1", "Pod")?.bare(&serde_json::to_vec(pod).ok()?).ok());
    Ok(config)
}
