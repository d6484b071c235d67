//! `resource.k8s.io`: drivers publish devices in slices, classes select among them, and claims ask for them.
//!
//! The bounds in these files are stock's, and part of the API. Admin access depends on the namespace, so admission checks it.

mod capacity;
pub(super) mod claim;
mod claim_status;
pub(super) mod class;
mod naming;
pub(super) mod pool_status;
pub(super) mod slice;
pub(super) mod taint;

const TAINT_EFFECTS: &[&str] = &["NoExecute", "NoSchedule", "None"];
