//! Public and private X25519 keys as `age-keygen` writes them, and the wrapping of a file key.

use std::str::FromStr;

use anyhow::{Context, Result, ensure};
use aws_lc_rs::aead::{Aad, LessSafeKey, Nonce};
use aws_lc_rs::agreement::{PrivateKey, UnparsedPublicKey, X25519, agree};
use bech32::Bech32;
use bech32::primitives::decode::CheckedHrpstring;

use super::file_key::{FileKey, cipher, derive};
use super::header::Stanza;

type Point = [u8; 32];

/// A public key, `age1...`.
pub struct Recipient(Point);

/// A private key, `AGE-SECRET-KEY-1...`.
#[derive(Clone)]
pub struct Identity([u8; 32]);

impl FromStr for Recipient {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let point = decode(text, "age").filter(|point| Identity(rand::random()).shared_with(point).is_some());
        point.map(Self).context("give a public X25519 key (age1...), as age-keygen -y prints it")
    }
}

impl Recipient {
    pub(super) fn wrap(&self, key: &FileKey) -> Result<Stanza> {
        let ephemeral = Identity(rand::random());
        let (share, shared) =
            ephemeral.public().zip(ephemeral.shared_with(&self.0)).context("the key exchange failed")?;
        let mut body = key.0.to_vec();
        self.wrapper(&share, &shared).seal_in_place_append_tag(only_nonce(), Aad::empty(), &mut body)?;
        Ok(Stanza { share, wrapped_key: body[..].try_into()? })
    }

    fn wrapper(&self, share: &Point, shared: &[u8]) -> LessSafeKey {
        cipher(derive(shared, &[*share, self.0].concat(), "age-encryption.org/v1/X25519"))
    }
}

impl Identity {
    /// Parses an identity file. Errors do not quote it.
    pub fn parse_all(text: &str) -> Result<Vec<Self>> {
        let lines = text.lines().map(str::trim).zip(1..);
        let parsed =
            lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#')).map(|(line, number)| {
                decode(line, "AGE-SECRET-KEY-").map(Self).with_context(|| {
                    format!(
                        "line {number} is not an AGE-SECRET-KEY-1... key: give the file that age-keygen wrote"
                    )
                })
            });
        let identities: Vec<_> = parsed.collect::<Result<_>>()?;
        ensure!(!identities.is_empty(), "it holds no key: give the file that age-keygen wrote");
        Ok(identities)
    }

    /// Returns `None` if the stanza is for another key.
    pub(super) fn open(&self, stanza: &Stanza) -> Option<FileKey> {
        let wrapper = Recipient(self.public()?).wrapper(&stanza.share, &self.shared_with(&stanza.share)?);
        let mut body = stanza.wrapped_key;
        let key: &[u8] = wrapper.open_in_place(only_nonce(), Aad::empty(), &mut body).ok()?;
        key.try_into().ok().map(FileKey)
    }

    fn private(&self) -> Option<PrivateKey> {
        PrivateKey::from_private_key(&X25519, &self.0).ok()
    }

    fn public(&self) -> Option<Point> {
        self.private()?.compute_public_key().ok()?.as_ref().try_into().ok()
    }

    /// aws-lc refuses points of low order, whose shared secret would be zero.
    fn shared_with(&self, peer: &Point) -> Option<Vec<u8>> {
        agree(&self.private()?, UnparsedPublicKey::new(&X25519, peer), (), |shared| Ok(shared.to_vec())).ok()
    }
}

/// A wrapping key encrypts one message.
fn only_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

fn decode(text: &str, prefix: &str) -> Option<[u8; 32]> {
    let checked =
        CheckedHrpstring::new::<Bech32>(text).ok().filter(|checked| checked.hrp().as_str() == prefix)?;
    checked.byte_iter().collect::<Vec<u8>>().try_into().ok()
}
