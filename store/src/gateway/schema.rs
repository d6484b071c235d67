//! The descriptors of the services that clients of the store call.

use std::sync::LazyLock;

use prost_reflect::{DescriptorPool, MethodDescriptor};

/// Built at the first JSON request, so a member without any does not hold it in memory.
static POOL: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(balsa_wire::DESCRIPTORS).expect("the build wrote them"));

/// `name` is `package.Service/Method`.
pub fn method(name: &str) -> Option<MethodDescriptor> {
    let (service, method) = name.split_once('/')?;
    POOL.get_service_by_name(service)?.methods().find(|known| known.name() == method)
}

/// Returns `/package.Service/Method`.
pub fn path(method: &MethodDescriptor) -> String {
    format!("/{}/{}", method.parent_service().full_name(), method.name())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::PATHS;
    use crate::middleware::authz::{Need, need_of};

    #[test]
    fn every_path_stands_for_a_method() {
        for (path, method) in PATHS {
            assert!(super::method(method).is_some(), "{path} → {method}");
        }
    }

    /// An RPC that is missing from the table needs root, and would show up here.
    #[test]
    fn only_what_changes_the_cluster_needs_root() {
        let packages = ["etcdserverpb", "v3lockpb", "v3electionpb", "grpc.health.v1"];
        let services = POOL.services().filter(|service| packages.contains(&service.package_name()));
        let mut root: Vec<String> = services
            .flat_map(|service| service.methods().map(|method| path(&method)).collect::<Vec<_>>())
            .filter(|path| need_of(path) == Need::Root)
            .collect();
        root.sort_unstable();
        expect_test::expect![[r#"
            /etcdserverpb.Auth/AuthDisable
            /etcdserverpb.Auth/AuthEnable
            /etcdserverpb.Auth/RoleAdd
            /etcdserverpb.Auth/RoleDelete
            /etcdserverpb.Auth/RoleGrantPermission
            /etcdserverpb.Auth/RoleList
            /etcdserverpb.Auth/RoleRevokePermission
            /etcdserverpb.Auth/UserAdd
            /etcdserverpb.Auth/UserChangePassword
            /etcdserverpb.Auth/UserDelete
            /etcdserverpb.Auth/UserGrantRole
            /etcdserverpb.Auth/UserList
            /etcdserverpb.Auth/UserRevokeRole
            /etcdserverpb.Cluster/MemberAdd
            /etcdserverpb.Cluster/MemberPromote
            /etcdserverpb.Cluster/MemberRemove
            /etcdserverpb.Cluster/MemberUpdate
            /etcdserverpb.KV/Compact
            /etcdserverpb.Maintenance/Defragment
            /etcdserverpb.Maintenance/Downgrade
            /etcdserverpb.Maintenance/Hash
            /etcdserverpb.Maintenance/HashKV
            /etcdserverpb.Maintenance/MoveLeader
            /etcdserverpb.Maintenance/Snapshot"#]]
        .assert_eq(&root.join("\n"));
    }
}
