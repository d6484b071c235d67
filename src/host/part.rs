//! Names the components that `balsa up` can run.

use std::fmt;

use clap::ValueEnum;

/// In the order of stopping: clients before what they use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Part {
    Keeper,
    Ingress,
    #[value(name = "nodeagent")]
    NodeAgent,
    Scheduler,
    #[value(name = "cloud-controllers")]
    Cloud,
    Controllers,
    Apiserver,
    Store,
}

impl Part {
    pub const ALL: [Part; 8] = [
        Part::Keeper,
        Part::Ingress,
        Part::NodeAgent,
        Part::Scheduler,
        Part::Cloud,
        Part::Controllers,
        Part::Apiserver,
        Part::Store,
    ];

    /// The subject of a sentence about the part.
    pub fn title(self) -> &'static str {
        match self {
            Part::Keeper => "the keeper",
            Part::Ingress => "the ingress controller",
            Part::NodeAgent => "the node agent",
            Part::Scheduler => "the scheduler",
            Part::Cloud => "the cloud controller manager",
            Part::Controllers => "the controller manager",
            Part::Apiserver => "the API server",
            Part::Store => "the store",
        }
    }

    pub fn needs(self) -> &'static str {
        match self {
            Part::Store | Part::Apiserver => "a majority of the store's members",
            Part::Keeper | Part::Ingress | Part::Scheduler | Part::Cloud | Part::Controllers => {
                "an apiserver"
            }
            Part::NodeAgent => "an apiserver and the container runtime",
        }
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().expect("no part is skipped").get_name())
    }
}
