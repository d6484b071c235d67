//! The modes of impersonation: which users each is for, and which groups it gives them.

use std::borrow::Cow;

use balsa_machinery::names;

use crate::authn::add_authenticated;
use crate::request::{ANONYMOUS, GROUP_UNAUTHENTICATED, User, service_account_groups};

const NODE_NAME: &str = "authentication.kubernetes.io/node-name";
const ASSOCIATED_NODE_KEYS: &str = "authentication.kubernetes.io/associated-node-keys";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// A service account acts as the node that its token names.
    AssociatedNode,
    ArbitraryNode,
    ServiceAccount,
    /// Any user that is neither a node nor a service account, with groups, uid and extras.
    UserInfo,
    /// The plain verb `impersonate`.
    Legacy,
}

impl Mode {
    pub const ALL: [Mode; 5] =
        [Mode::AssociatedNode, Mode::ArbitraryNode, Mode::ServiceAccount, Mode::UserInfo, Mode::Legacy];

    pub fn verb(self) -> &'static str {
        match self {
            Mode::AssociatedNode => "impersonate:associated-node",
            Mode::ArbitraryNode => "impersonate:arbitrary-node",
            Mode::ServiceAccount => "impersonate:serviceaccount",
            Mode::UserInfo => "impersonate:user-info",
            Mode::Legacy => "impersonate",
        }
    }

    pub fn name(self) -> &'static str {
        self.verb().strip_prefix("impersonate:").unwrap_or("legacy")
    }

    pub fn is_constrained(self) -> bool {
        self != Mode::Legacy
    }

    pub fn applies(self, caller: &User, wanted: &User) -> bool {
        let is_name_only = wanted.uid.is_empty() && wanted.groups.is_empty() && wanted.extra.is_empty();
        let (node, account) = (node_name(&wanted.name), service_account(&wanted.name));
        let runs_on = |node: &str| caller.extra.get(NODE_NAME).is_some_and(|names| *names == [node]);
        match self {
            Mode::AssociatedNode => {
                is_name_only && service_account(&caller.name).is_some() && node.is_some_and(runs_on)
            }
            Mode::ArbitraryNode => is_name_only && node.is_some(),
            Mode::ServiceAccount => is_name_only && account.is_some(),
            Mode::UserInfo => node.is_none() && account.is_none(),
            Mode::Legacy => true,
        }
    }

    /// For an associated node, authorizers see only the keys of the caller's extras: one answer then holds for all its pods.
    pub fn caller_as_authorized(self, caller: &User) -> Cow<'_, User> {
        if self != Mode::AssociatedNode {
            return Cow::Borrowed(caller);
        }
        let keys = (ASSOCIATED_NODE_KEYS.to_owned(), caller.extra.keys().cloned().collect());
        Cow::Owned(User { extra: [keys].into(), ..caller.clone() })
    }

    /// Adds the groups that the impersonated user would have had by itself.
    pub fn completed(self, mut user: User) -> User {
        if matches!(self, Mode::AssociatedNode | Mode::ArbitraryNode) {
            user.groups.push("system:nodes".to_owned());
        }
        if user.groups.is_empty()
            && let Some((namespace, _)) = service_account(&user.name)
        {
            user.groups = service_account_groups(namespace);
        }
        if user.name == ANONYMOUS && !user.in_group(GROUP_UNAUTHENTICATED) {
            user.groups.push(GROUP_UNAUTHENTICATED.to_owned());
        }
        add_authenticated(&mut user.groups);
        user
    }
}

/// The namespace and name. A name that no account can have is that of an ordinary user.
pub fn service_account(user_name: &str) -> Option<(&str, &str)> {
    let (namespace, name) = user_name.strip_prefix("system:serviceaccount:")?.split_once(':')?;
    (names::dns_label(namespace).is_empty() && names::dns_subdomain(name).is_empty())
        .then_some((namespace, name))
}

pub fn node_name(user_name: &str) -> Option<&str> {
    user_name.strip_prefix("system:node:").filter(|name| names::dns_subdomain(name).is_empty())
}
