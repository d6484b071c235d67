//! The key of one file, and the derivation of other keys with HKDF-SHA-256.

use aws_lc_rs::aead::{CHACHA20_POLY1305, LessSafeKey, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};

#[derive(Clone)]
pub struct FileKey(pub(super) [u8; 16]);

pub fn derive(secret: &[u8], salt: &[u8], label: &str) -> [u8; 32] {
    let (mut key, info) = ([0; 32], [label.as_bytes()]);
    let extracted = Salt::new(HKDF_SHA256, salt).extract(secret);
    extracted
        .expand(&info, HKDF_SHA256)
        .and_then(|output| output.fill(&mut key))
        .expect("SHA-256 has 32 bytes");
    key
}

pub fn cipher(key: [u8; 32]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key).expect("ChaCha20 takes 32 bytes"))
}
