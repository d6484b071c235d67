//! Turns a DNS response into SERVFAIL, inside its IP packet.

use hickory_proto::op::Message;

const UDP: u8 = 17;
const UDP_HEADER_BYTES: usize = 8;
/// A response to a recursive query, with the code 2.
const SERVFAIL: u16 = 0x8182;

/// Returns `None` if the packet is no response for one of the names.
pub fn failed(packet: &[u8], names: &[String]) -> Option<Vec<u8>> {
    let udp = match packet.first()? >> 4 {
        4 if *packet.get(9)? == UDP => usize::from(packet[0] & 15) * 4,
        6 if *packet.get(6)? == UDP => 40,
        _ => return None,
    };
    let (checksum_at, dns) = (udp + 6, udp + UDP_HEADER_BYTES);
    let asked = Message::from_vec(packet.get(dns..)?).ok()?.queries.first()?.name().to_ascii();
    if !names.is_empty() && !names.iter().any(|pattern| matches(pattern, &asked)) {
        return None;
    }
    let word = |at: usize| u16::from_be_bytes([packet[at], packet[at + 1]]);
    let (mut changed, mut sum) = (packet.to_vec(), u32::from(!word(checksum_at)));
    // The flags, and the three counts of records. The checksum follows as in RFC 1624.
    for (at, value) in [(dns + 2, SERVFAIL), (dns + 6, 0), (dns + 8, 0), (dns + 10, 0)] {
        sum += u32::from(!word(at)) + u32::from(value);
        changed[at..at + 2].copy_from_slice(&value.to_be_bytes());
    }
    if word(checksum_at) != 0 {
        changed[checksum_at..dns].copy_from_slice(&(!((sum % 0xffff) as u16)).to_be_bytes());
    }
    Some(changed)
}

fn matches(pattern: &str, name: &str) -> bool {
    let [pattern, name] = [pattern, name].map(|text| text.trim_end_matches('.').to_ascii_lowercase());
    pattern.strip_suffix('*').map_or(name == pattern, |start| name.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_stays_right_and_a_cut_packet_passes() {
        let sum = |bytes: &[u8]| {
            bytes.chunks(2).map(|pair| u32::from(pair[0]) * 256 + u32::from(pair[1])).sum::<u32>() % 0xffff
        };
        let mut packet = [&[0; 28][..], b"id\x85\0\0\x01\0\0\0\0\0\0\x02DB\x03svc\0\0\x01\0\x01"].concat();
        (packet[0], packet[9]) = (0x45, UDP);
        for checksum in (1..=u16::MAX).step_by(7) {
            packet[26..28].copy_from_slice(&checksum.to_be_bytes());
            let changed = failed(&packet, &[]).unwrap();
            assert_eq!((sum(&changed), changed[31] & 15), (sum(&packet), 2));
        }
        assert_eq!(
            ["db.svc.", "db.*", "db", "web*"].map(|name| failed(&packet, &[name.to_owned()]).is_some()),
            [true, true, false, false]
        );
        assert!((0..packet.len()).all(|length| failed(&packet[..length], &[]).is_none()));
    }
}
