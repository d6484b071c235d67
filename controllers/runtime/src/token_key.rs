//! Signs service account tokens.
//!
//! The key is RSA or ECDSA, in PKCS#8, PKCS#1 or SEC1.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{self, EcdsaKeyPair, RsaKeyPair};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use rcgen::PublicKeyData;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};

#[derive(Debug)]
pub struct TokenKey {
    /// The first part of every token.
    header: String,
    pair: Pair,
}

#[derive(Debug)]
enum Pair {
    Rsa(RsaKeyPair),
    Ecdsa(EcdsaKeyPair),
}

impl TokenKey {
    pub fn from_pem(pem: &str) -> Option<Self> {
        let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).ok()?;
        let der = key.secret_der();
        let curves = [
            ("ES256", &signature::ECDSA_P256_SHA256_FIXED_SIGNING),
            ("ES384", &signature::ECDSA_P384_SHA384_FIXED_SIGNING),
            ("ES512", &signature::ECDSA_P521_SHA512_FIXED_SIGNING),
        ];
        let on_curve =
            |(name, curve)| Some((name, Pair::Ecdsa(EcdsaKeyPair::from_private_key_der(curve, der).ok()?)));
        let (algorithm, pair) = match RsaKeyPair::from_pkcs8(der).or_else(|_| RsaKeyPair::from_der(der)) {
            Ok(pair) => ("RS256", Pair::Rsa(pair)),
            Err(_) => curves.into_iter().find_map(on_curve)?,
        };
        let public = rcgen::KeyPair::try_from(&key).ok()?.subject_public_key_info();
        let header = json!({ "alg": algorithm, "kid": BASE64.encode(digest(&SHA256, &public)) });
        Some(Self { header: BASE64.encode(header.to_string()), pair })
    }

    pub fn sign(&self, claims: &Value) -> String {
        let text = format!("{}.{}", self.header, BASE64.encode(claims.to_string()));
        let random = SystemRandom::new();
        let signed = match &self.pair {
            Pair::Ecdsa(pair) => {
                pair.sign(&random, text.as_bytes()).map(|signature| signature.as_ref().to_vec())
            }
            Pair::Rsa(pair) => {
                let mut bytes = vec![0; pair.public_modulus_len()];
                pair.sign(&signature::RSA_PKCS1_SHA256, &random, text.as_bytes(), &mut bytes).map(|()| bytes)
            }
        };
        format!("{text}.{}", BASE64.encode(signed.expect("the key was validated when it was read")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_public_key_verifies_a_token() {
        let kinds: [(_, &dyn signature::VerificationAlgorithm); 2] = [
            (&rcgen::PKCS_RSA_SHA256, &signature::RSA_PKCS1_2048_8192_SHA256),
            (&rcgen::PKCS_ECDSA_P384_SHA384, &signature::ECDSA_P384_SHA384_FIXED),
        ];
        for (kind, verification) in kinds {
            let pair = rcgen::KeyPair::generate_for(kind).unwrap();
            let token = TokenKey::from_pem(&pair.serialize_pem()).unwrap().sign(&json!({ "sub": "a" }));
            let (text, tag) = token.rsplit_once('.').unwrap();
            let public = signature::UnparsedPublicKey::new(verification, pair.public_key_raw());
            assert!(public.verify(text.as_bytes(), &BASE64.decode(tag).unwrap()).is_ok());
        }
    }
}
