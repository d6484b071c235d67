//! Compares the cluster's address ranges with this machine's networks, before the node's first start.

use std::net::IpAddr;

use ipnet::IpNet;

use super::{Check, Findings, Settings, programs, remains};

pub fn check(settings: &Settings, findings: &mut Findings) {
    if remains::has_run(settings) {
        return;
    }
    let cluster = &settings.state.cluster;
    let routes =
        ["-4", "-6"].map(|family| programs::output("ip", &[family, "route"]).unwrap_or_default()).concat();
    let needed = needed_addresses(settings, &routes);
    // An external pod network may take its addresses from the machines' network.
    let ranges = [
        (cluster.pod_range, "--cluster-cidr", cluster.pod_network.is_own()),
        (cluster.service_range, "--service-cidr", true),
    ];
    for (range, flag, is_exclusive) in ranges {
        let taken =
            needed.iter().find(|(_, address)| is_exclusive && range.iter().any(|own| own.contains(address)));
        if let Some((what, address)) = taken {
            let text = format!(
                "this machine's {what} {address} lies in the cluster's {range}, which would cut it off: create the cluster with another {flag}"
            );
            findings.error(Check::Ranges, text);
            continue;
        }
        let mut networks = routes.lines().filter_map(|line| line.split(' ').next()?.parse::<IpNet>().ok());
        if let Some(route) = networks.find(|network| range.iter().any(|own| own.contains(network))) {
            findings.warning(format!(
                "the route to {route} lies in the cluster's {range}: remove it, or create the cluster again with another {flag}"
            ));
        }
    }
}

fn needed_addresses(settings: &Settings, routes: &str) -> Vec<(&'static str, IpAddr)> {
    let place = &settings.state.place;
    let own = [place.address].into_iter().chain(place.second_address).map(|address| ("address", address));
    let gateways =
        routes.lines().filter_map(|line| line.strip_prefix("default via ")?.split(' ').next()?.parse().ok());
    own.chain(gateways.map(|gateway| ("gateway", gateway))).collect()
}
