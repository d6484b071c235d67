//! The settings of etcd's sample configuration file start a member.

use balsa_store::Config;
use balsa_store::args::file;

use crate::harness::Cluster;

#[test]
fn a_member_starts_with_only_ports_and_folder_changed() {
    let cluster = Cluster::start(1, |config| {
        let text = include_str!("../../testdata/sample-config.yaml")
            .replace("localhost:2379", &config.listen_client_urls[0].authority())
            .replace("localhost:2380", &config.listen_peer_urls[0].authority());
        let sample = file::parse(&text).unwrap().into_config().unwrap();
        *config = Config { data_dir: config.data_dir.clone(), ..sample };
    });
    assert_eq!(cluster.config(0).tls.suites.len(), 2);
    assert_eq!(cluster.block_on(async |cluster| cluster.put(0, "k", "v").await.unwrap()), 2);
}
