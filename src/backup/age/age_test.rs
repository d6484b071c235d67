//! Files pass both ways between this module and the `age` program.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::*;

const CHUNK_BYTES: usize = 64 << 10;
const TAG_BYTES: usize = 16;

fn run(dir: &Path, line: &str) -> Vec<u8> {
    let words: Vec<_> = line.split(' ').collect();
    let output = Command::new(words[0]).args(&words[1..]).current_dir(dir).output();
    let output = output.expect("this test needs the package age");
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

fn key_pair(dir: &Path, name: &str) -> (String, Secret) {
    run(dir, &format!("age-keygen -o {name}"));
    let public = String::from_utf8(run(dir, &format!("age-keygen -y {name}"))).unwrap();
    (public.trim().to_owned(), fs::read_to_string(dir.join(name)).unwrap().parse().unwrap())
}

fn opened(secret: &Secret, sealed: &[u8]) -> Result<Vec<u8>> {
    let mut plain = Vec::new();
    decrypt(secret, sealed, &mut plain).map(|()| plain)
}

#[test]
fn age_reads_our_files_and_we_read_its() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    let ((a, _), (b, secret)) = (key_pair(dir, "a"), key_pair(dir, "b"));
    for bytes in [0, CHUNK_BYTES + 1] {
        let (plain, mut ours) = (&b"abcdefg".repeat(bytes / 7 + 1)[..bytes], Vec::new());
        let own = encrypt(&[a.parse().unwrap(), b.parse().unwrap()], plain, &mut ours).unwrap();
        assert!(opened(&own, &ours).unwrap() == plain, "{bytes}");
        fs::write(dir.join("ours"), ours).unwrap();
        fs::write(dir.join("plain"), plain).unwrap();
        assert!(["a", "b"].iter().all(|key| run(dir, &format!("age -d -i {key} ours")) == plain), "{bytes}");
        assert!(
            opened(&secret, &run(dir, &format!("age --armor -r {a} -r {b} plain"))).unwrap() == plain,
            "{bytes}"
        );
    }
}

#[test]
fn damage_and_wrong_keys_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let ((public, secret), (_, other)) = (key_pair(folder.path(), "a"), key_pair(folder.path(), "b"));
    let mut good = Vec::new();
    encrypt(&[public.parse().unwrap()], &vec![7; 2 * CHUNK_BYTES][..], &mut good).unwrap();
    for at in [0, 50, 200, good.len() - CHUNK_BYTES - TAG_BYTES, good.len() - 1] {
        let mut flipped = good.clone();
        flipped[at] ^= 1;
        assert!(opened(&secret, &flipped).is_err() && opened(&secret, &good[..at]).is_err(), "{at}");
    }
    assert!(opened(&secret, &[&good[..], &[0]].concat()).is_err());
    assert!(opened(&other, &good).unwrap_err().to_string().contains("none of the keys"));

    let low_order = bech32::encode::<bech32::Bech32>(bech32::Hrp::parse("age").unwrap(), &[0; 32]).unwrap();
    for text in [&public[..public.len() - 1], &low_order, "ssh-ed25519 AAAA"] {
        assert!(text.parse::<Recipient>().is_err(), "{text}");
    }
    assert!(public.parse::<Secret>().is_err() && "# empty\n".parse::<Secret>().is_err());
}
