//! Limits the size of the packets that the MQTT client buffers. The client closes the connection on
//! a packet above its limit, and the broker would resend that packet first on every new connection.
//! An oversized packet is therefore truncated before the client reads it, and is then quarantined
//! like any other invalid message.

use bytes::BytesMut;

/// The maximum size of a packet that is received in full, in bytes, excluding its fixed header
/// (LIM-1).
pub(crate) const PACKET_BYTES_MAX: usize = 32 << 20;
/// The length of every truncated packet.
pub(crate) const TRUNCATED_PACKET_BYTES: usize = PACKET_BYTES_MAX + 1;
/// The maximum size of a fixed header: one byte for the type and up to four for the remaining
/// length (MQTT 3.1.1, 2.2.3).
const HEADER_BYTES_MAX: usize = 5;
/// The continuation bit of a length byte.
const CONTINUES: u8 = 0x80;

/// The parser state for the byte stream of one connection.
#[derive(Default)]
pub(crate) struct PacketLimit {
    /// The fixed header, while it is incomplete.
    header: Vec<u8>,
    /// The number of bytes of the current packet that remain to be passed on.
    to_pass: usize,
    /// The number of bytes of the current packet to drop once `to_pass` bytes have been passed on.
    to_drop: usize,
}

impl PacketLimit {
    /// Copies received bytes to `output`, without the excess of oversized packets.
    pub(crate) fn push(&mut self, mut input: &[u8], output: &mut BytesMut) {
        while let Some((first, rest)) = input.split_first() {
            if self.to_pass > 0 {
                let (passed, rest) = input.split_at(self.to_pass.min(input.len()));
                output.extend_from_slice(passed);
                (self.to_pass, input) = (self.to_pass - passed.len(), rest);
            } else if self.to_drop > 0 {
                let (dropped, rest) = input.split_at(self.to_drop.min(input.len()));
                (self.to_drop, input) = (self.to_drop - dropped.len(), rest);
            } else {
                self.header.push(*first);
                input = rest;
                let is_last = self.header.len() > 1 && first & CONTINUES == 0;
                if is_last || self.header.len() == HEADER_BYTES_MAX {
                    self.start_packet(output);
                }
            }
        }
    }

    fn start_packet(&mut self, output: &mut BytesMut) {
        let digits = self.header.iter().skip(1).rev();
        let length = digits.fold(0, |length, digit| length << 7 | usize::from(digit & !CONTINUES));
        self.to_pass = length.min(TRUNCATED_PACKET_BYTES);
        self.to_drop = length - self.to_pass;
        if self.to_drop > 0 {
            // The original and the truncated length are both encoded in four bytes, so the
            // continuation bits stay as they are.
            for (place, digit) in self.header.iter_mut().skip(1).enumerate() {
                let value = u8::try_from(TRUNCATED_PACKET_BYTES >> (7 * place) & 0x7f).unwrap_or(0);
                *digit = *digit & CONTINUES | value;
            }
        }
        output.extend_from_slice(&self.header);
        self.header.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loss_1_an_oversized_packet_is_cut_and_the_next_one_is_intact() {
        let (ping, small) = ([0xd0, 0], [0x30, 3, 0, 1, b't']);
        let mut input = [&ping[..], &[0x30, 0x80, 0x80, 0x80, 17]].concat();
        input.resize(input.len() + (17 << 21), b'x');
        input.extend(small);
        let (mut limit, mut output) = (PacketLimit::default(), BytesMut::new());
        let (head, tail) = input.split_at(4);
        head.chunks(1).chain(tail.chunks(70_001)).for_each(|part| limit.push(part, &mut output));
        assert_eq!(output[..7], [0xd0, 0, 0x30, 0x81, 0x80, 0x80, 16]);
        assert_eq!(output[7 + TRUNCATED_PACKET_BYTES..], small);
    }
}
