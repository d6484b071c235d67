//! Holds a compressed document and the hash of its content.

use std::io::{Cursor, Read as _, Write as _};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha512};

pub struct Document {
    gzip: Bytes,
    hash: String,
}

/// Makes a document whose plain form is never in memory as a whole.
#[doc(hidden)]
pub struct DocumentWriter {
    encoder: GzEncoder<Vec<u8>>,
    digest: Sha512,
}

impl Default for DocumentWriter {
    fn default() -> Self {
        Self { encoder: GzEncoder::new(Vec::new(), Compression::default()), digest: Sha512::new() }
    }
}

impl DocumentWriter {
    pub fn write(&mut self, plain: &[u8]) {
        self.encoder.write_all(plain).expect("writing to memory");
        self.digest.update(plain);
    }

    pub fn finish(self) -> Document {
        let mut gzip = self.encoder.finish().expect("writing to memory");
        gzip.shrink_to_fit();
        Document {
            gzip: gzip.into(),
            hash: self.digest.finalize().iter().map(|byte| format!("{byte:02X}")).collect(),
        }
    }
}

impl Document {
    pub fn new(plain: &[u8]) -> Document {
        let mut writer = DocumentWriter::default();
        writer.write(plain);
        writer.finish()
    }

    /// SHA-512 of the plain document, in upper-case hexadecimal.
    pub fn hash(&self) -> &str {
        &self.hash
    }

    /// The hash in quotes, as an ETag.
    pub fn etag(&self) -> String {
        format!("\"{}\"", self.hash)
    }

    pub fn gzip(&self) -> Bytes {
        self.gzip.clone()
    }

    /// The plain document, in pieces of at most this size.
    #[doc(hidden)]
    pub fn pieces(&self, bytes: usize) -> impl Iterator<Item = Bytes> + Send + use<> {
        let mut decoder = GzDecoder::new(Cursor::new(self.gzip()));
        std::iter::from_fn(move || {
            let mut piece = Vec::new();
            decoder.by_ref().take(bytes as u64).read_to_end(&mut piece).expect("we compressed it ourselves");
            (!piece.is_empty()).then(|| piece.into())
        })
    }

    pub fn plain(&self) -> Bytes {
        let mut plain = Vec::new();
        GzDecoder::new(&self.gzip[..]).read_to_end(&mut plain).expect("we compressed it ourselves");
        plain.into()
    }
}
