//! These controllers update the status of quotas, disruption budgets and admission policies.

pub mod disruption;
pub mod policy_status;
pub mod resourcequota;
