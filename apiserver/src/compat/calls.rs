//! Released functions that add defaults and call their successors.

use std::path::Path;
use std::sync::Arc;

use balsa_base::flags::kubernetes::{Features, ServingFlags};
use rustls::ServerConfig;

use super::cache::{CachedObject, convert_all};
use crate::authz::bootstrap::{BootstrapObject, roles_and_bindings};
use crate::backends::backend::ServicePort;
use crate::cache::Reader;
use crate::pki::{DEFAULT_LIFETIME, Pki, PkiError, PkiOptions, ServingFiles};
use crate::server::tls::{TlsError, secure_port_config};

pub fn objects() -> Vec<BootstrapObject> {
    roles_and_bindings(Features::default())
}

pub fn objects_with(features: Features) -> Vec<BootstrapObject> {
    roles_and_bindings(features)
}

pub fn server_config(files: ServingFiles, flags: &ServingFlags) -> Result<Arc<ServerConfig>, TlsError> {
    secure_port_config(files, flags, crate::authn::request_client_certificate())
}

impl Pki {
    pub fn ensure(directory: &Path, options: &PkiOptions) -> Result<Self, PkiError> {
        Self::ensure_with_lifetime(directory, options, DEFAULT_LIFETIME)
    }
}

impl ServicePort {
    pub fn slices(&self, reader: &dyn Reader) -> Vec<Arc<CachedObject>> {
        convert_all(self.endpoint_slices(reader))
    }
}
