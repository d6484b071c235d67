//! Verifies the password hashes of htpasswd files.
//! Source: Apache httpd's "Password Formats", and crypt(5).

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use base64::prelude::{BASE64_STANDARD, Engine};
use md5::{Digest, Md5};
use sha_crypt::{PasswordHashRef, PasswordVerifier, ShaCrypt};

use crate::limits::{BCRYPT_COST, SHA_CRYPT_ROUNDS};

const SHA1_BYTES: usize = 20;
const MD5_SALT_BYTES: usize = 8;

pub enum Hash {
    Bcrypt(String),
    Md5Crypt { magic: &'static str, salt: String, digest: String },
    ShaCrypt(String),
    Sha1 { digest: Vec<u8>, salt: Vec<u8> },
}

impl Hash {
    /// The error goes into an event, so it never quotes the hash.
    pub fn parse(text: &str) -> Result<Self, String> {
        let too_slow = |what: &str, limit| format!("has a {what} above {limit}: hash it again with less");
        let fields: Vec<&str> = text.split('$').collect();
        let hash = match fields[..] {
            ["", "2a" | "2b" | "2y", ..] => match text.parse::<bcrypt::HashParts>() {
                Ok(parts) if parts.get_cost() > BCRYPT_COST => {
                    return Err(too_slow("bcrypt cost", BCRYPT_COST));
                }
                parts => parts.ok().map(|_| Self::Bcrypt(text.to_owned())),
            },
            ["", id @ ("apr1" | "1"), salt, digest] => (salt.len() <= MD5_SALT_BYTES).then(|| {
                let magic = if id == "1" { "$1$" } else { "$apr1$" };
                Self::Md5Crypt { magic, salt: salt.to_owned(), digest: digest.to_owned() }
            }),
            ["", "5" | "6", first, _, ..] => match first.strip_prefix("rounds=").map(str::parse::<u32>) {
                Some(Ok(rounds)) if rounds > SHA_CRYPT_ROUNDS => {
                    return Err(too_slow("number of rounds", SHA_CRYPT_ROUNDS));
                }
                Some(Err(_)) => None,
                _ => PasswordHashRef::new(text).ok().map(|_| Self::ShaCrypt(text.to_owned())),
            },
            _ => Self::sha1(text),
        };
        hash.ok_or_else(|| "is no bcrypt, MD5, SHA-1 or SHA-2 hash: make it with htpasswd -B".to_owned())
    }

    fn sha1(text: &str) -> Option<Self> {
        let encoded = text.strip_prefix("{SHA}").or_else(|| text.strip_prefix("{SSHA}"))?;
        let decoded = BASE64_STANDARD.decode(encoded).ok()?;
        let (digest, salt) = decoded.split_at_checked(SHA1_BYTES)?;
        Some(Self::Sha1 { digest: digest.to_vec(), salt: salt.to_vec() })
    }

    /// May compute for a second, so it must not run on an async thread.
    pub fn verify(&self, password: &[u8]) -> bool {
        match self {
            Self::Bcrypt(hash) => bcrypt::verify(password, hash).unwrap_or(false),
            Self::Md5Crypt { magic, salt, digest } => {
                verify_slices_are_equal(&md5_crypt(magic, salt.as_bytes(), password), digest.as_bytes())
                    .is_ok()
            }
            Self::ShaCrypt(hash) => PasswordHashRef::new(hash.as_str())
                .is_ok_and(|hash| ShaCrypt::default().verify_password(password, hash).is_ok()),
            Self::Sha1 { digest: expected, salt } => {
                let found = digest(&SHA1_FOR_LEGACY_USE_ONLY, &[password, salt].concat());
                verify_slices_are_equal(found.as_ref(), expected).is_ok()
            }
        }
    }
}

/// Returns the last field of the hash. htpasswd's default differs from crypt's `$1$` only in `magic`.
fn md5_crypt(magic: &str, salt: &[u8], password: &[u8]) -> Vec<u8> {
    let md5 = |parts: &[&[u8]]| -> [u8; 16] { Md5::digest(parts.concat()).into() };
    let filler: Vec<u8> = md5(&[password, salt, password]).into_iter().cycle().take(password.len()).collect();
    let length_bits = (0..usize::BITS).map(|shift| password.len() >> shift).take_while(|rest| *rest > 0);
    let length: Vec<u8> = length_bits.map(|rest| if rest % 2 == 1 { 0 } else { password[0] }).collect();
    let mut sum = md5(&[password, magic.as_bytes(), salt, &filler, &length]);
    for round in 0..1000 {
        let (first, last) = if round % 2 == 1 { (password, &sum[..]) } else { (&sum[..], password) };
        let salt = if round % 3 == 0 { &[] } else { salt };
        sum = md5(&[first, salt, if round % 7 == 0 { &[] } else { password }, last]);
    }
    let alphabet = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    let groups: [&[usize]; 6] = [&[0, 6, 12], &[1, 7, 13], &[2, 8, 14], &[3, 9, 15], &[4, 10, 5], &[11]];
    let encode = |group: &[usize]| {
        let bits = group.iter().fold(0, |bits, at| (bits << 8) | usize::from(sum[*at]));
        (0..=group.len()).map(move |digit| alphabet[(bits >> (6 * digit)) % 64])
    };
    groups.into_iter().flat_map(encode).collect()
}

#[cfg(test)]
mod tests {
    use super::Hash;

    /// OpenSSL and libxcrypt made these hashes.
    #[test]
    fn each_format_accepts_only_its_password() {
        let long = "open sesame, a long password";
        for (password, hash) in [
            ("x", "$apr1$ab$eIePjsejfBGR8ITtu2z0U1"),
            (long, "$apr1$saltsalt$WeYUfEqyxopA3kQTWXrM21"),
            (long, "$1$saltsalt$t3WSdE0xCJqw00jzR5DSn1"),
            (long, "$5$saltsalt$wOogUkMyL3Gr4OBRsax1bBTaOeLpcBTd.gkBd5LLD28"),
            (
                "x",
                "$6$rounds=1000$abc$zaWpAwySRl8PX4W2aEMJwxpN82bCKtDZP0RBdOD6W7BQlilBqAsWnAZuS10iUyJZneS8Ob1gxs1BZkqJi1nTi.",
            ),
            ("x", "$2y$04$abcdefghijklmnopqrstuuPp7HPfoAs8I2dCQCQ/fW7zEJv8I8C8e"),
            ("x", "{SHA}EfatjsUqKYSrqv18O1FlA3hcIHI="),
        ] {
            let parsed = Hash::parse(hash).unwrap();
            assert_eq!(
                [password, "y", ""].map(|it| parsed.verify(it.as_bytes())),
                [true, false, false],
                "{hash}"
            );
        }
    }

    #[test]
    fn unknown_and_slow_hashes_are_refused() {
        for (hash, cause) in [
            ("", "is no"),
            ("plain", "is no"),
            ("{SHA}", "is no"),
            ("$2y$05$short", "is no"),
            ("$6$rounds=99999999999$abc$def", "is no"),
            ("$6$rounds=999999999$abc$def", "above"),
            ("$2y$31$abcdefghijklmnopqrstuuPp7HPfoAs8I2dCQCQ/fW7zEJv8I8C8e", "above"),
        ] {
            assert!(Hash::parse(hash).is_err_and(|error| error.contains(cause)), "{hash}");
        }
    }
}
