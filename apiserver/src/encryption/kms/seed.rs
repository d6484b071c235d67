//! What keys of values are derived from.

use aws_lc_rs::aead::LessSafeKey;
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::hkdf::{HKDF_SHA256, KeyType, Prk};
use balsa_wire::kms::EncryptedDekSourceType;

use super::super::cipher::{self, gcm, open_gcm, seal_gcm};

const SEED_BYTES: usize = 32;
const INFO_BYTES: usize = 32;
const KEY_BYTES: usize = 32;

pub enum Seed {
    /// A key for each value, from the seed and random bytes that the value begins with.
    Derived(Prk),
    /// One key for all. Stock servers before 1.29 wrote so; we only read it.
    Key(LessSafeKey),
}

struct KeyLength;

impl KeyType for KeyLength {
    fn len(&self) -> usize {
        KEY_BYTES
    }
}

pub fn random() -> Result<[u8; SEED_BYTES], Unspecified> {
    cipher::random()
}

impl Seed {
    /// None: it has a wrong length.
    pub fn new(kind: EncryptedDekSourceType, plain: &[u8]) -> Option<Seed> {
        match kind {
            EncryptedDekSourceType::AesGcmKey => gcm(plain).map(Seed::Key),
            EncryptedDekSourceType::HkdfSha256XnonceAesGcmSeed => {
                let fits = (SEED_BYTES..=64).contains(&plain.len());
                fits.then(|| Seed::Derived(Prk::new_less_safe(HKDF_SHA256, plain)))
            }
        }
    }

    pub fn seal(&self, place: &[u8], data: &[u8]) -> Result<Vec<u8>, Unspecified> {
        // A random nonce wears a single key out.
        let Seed::Derived(seed) = self else { return Err(Unspecified) };
        let info: [u8; INFO_BYTES] = cipher::random()?;
        let mut sealed = info.to_vec();
        seal_gcm(&derived(seed, &info)?, place, data, &mut sealed)?;
        Ok(sealed)
    }

    pub fn open(&self, place: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        match self {
            Seed::Key(key) => open_gcm(key, place, sealed),
            Seed::Derived(seed) => {
                let (info, sealed) = sealed.split_first_chunk::<INFO_BYTES>()?;
                open_gcm(&derived(seed, info).ok()?, place, sealed)
            }
        }
    }
}

fn derived(seed: &Prk, info: &[u8]) -> Result<LessSafeKey, Unspecified> {
    let mut key = [0; KEY_BYTES];
    seed.expand(&[info], KeyLength)?.fill(&mut key)?;
    gcm(&key).ok_or(Unspecified)
}
