//! Follows the framing of gRPC messages through the pieces of a body: a flag, four bytes of length, the message.

#[derive(Debug, Default)]
pub struct Frames {
    head: [u8; 5],
    head_bytes: usize,
    body_bytes_left: usize,
}

impl Frames {
    /// How many messages begin in `bytes`.
    pub fn count(&mut self, bytes: &[u8]) -> u64 {
        let mut begun = 0;
        self.follow(bytes, |_| begun += 1);
        begun
    }

    /// The length of the largest message that begins in `bytes`.
    pub fn largest(&mut self, bytes: &[u8]) -> usize {
        let mut largest = 0;
        self.follow(bytes, |length| largest = largest.max(length));
        largest
    }

    fn follow(&mut self, mut bytes: &[u8], mut begin: impl FnMut(usize)) {
        while !bytes.is_empty() {
            if self.body_bytes_left > 0 {
                let skipped = self.body_bytes_left.min(bytes.len());
                self.body_bytes_left -= skipped;
                bytes = &bytes[skipped..];
                continue;
            }
            self.head[self.head_bytes] = bytes[0];
            self.head_bytes += 1;
            bytes = &bytes[1..];
            if self.head_bytes == self.head.len() {
                let [_, a, b, c, d] = self.head;
                self.body_bytes_left = u32::from_be_bytes([a, b, c, d]) as usize;
                self.head_bytes = 0;
                begin(self.body_bytes_left);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_length_is_found_wherever_the_body_is_cut() {
        let body =
            [&[0, 0, 0, 0, 2, 255, 255][..], &[0; 5], &[1, 0, 1, 0, 0, 255, 255, 255, 255, 255]].concat();
        for piece_bytes in 1..=body.len() {
            let mut frames = Frames::default();
            let largest = body.chunks(piece_bytes).map(|piece| frames.largest(piece)).max();
            assert_eq!(largest, Some(1 << 16), "pieces of {piece_bytes} bytes");
        }
    }
}
