//! Joins the node agent with the API server's protobuf tables, which its pods API needs.

use anyhow::Result;
use balsa_base::flags::kubernetes::gates;
use balsa_nodeagent::config::NodeConfig;
use balsa_schema::protobuf::Form;

// The agent's own struct is released, and cannot grow.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    #[command(flatten)]
    agent: balsa_nodeagent::Args,
    /// Feature gates, as comma-separated NAME=true|false pairs. The agent obeys ComponentFlagz, ComponentStatusz, ContainerCheckpoint, MemoryQoS and PodsAPI
    #[arg(long, value_name = "GATES", value_parser = gates::parse)]
    feature_gates: Option<String>,
}

pub fn config(args: Args) -> Result<NodeConfig> {
    let mut config = args.agent.into_node_config()?;
    config.set_feature_gates(&args.feature_gates.unwrap_or_default());
    config.pod_encoder = Some(|pod| Form::of("v1", "Pod")?.bare(&serde_json::to_vec(pod).ok()?).ok());
    Ok(config)
}
