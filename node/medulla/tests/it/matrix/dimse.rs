//! A minimal DICOM peer (PS3.7, PS3.8) that uses Implicit VR Little Endian and records every byte
//! that it receives.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};

use super::http::{Stream, TIMEOUT, bytes};

pub(super) const IMAGE_CLASS: &str = "1.2.840.10008.5.1.4.1.1.7";
const IMPLICIT: &str = "1.2.840.10008.1.2";
const NO_DATA: u16 = 0x0101;
const RESPONSE: u16 = 0x8000;
const EVENT_REPORT: u16 = 0x0100;

/// The data set of an image. The bytes of its 32 by 1 pixels also spell a marker string.
pub(super) const IMAGE: &str = "00080016=1.2.840.10008.5.1.4.1.1.7|00080018=<instance>|\
    00080020=20260102|00080060=OT|00081030=<image>|00100010=<name>^Ines|00100020=<mrn>|\
    00100021=urn:example:mrn|00100030=19610504|00100040=F|0020000D=<study>|0020000E=<series>|\
    00280002#1|00280004=MONOCHROME2|00280010#1|00280011#32|00280100#8|00280101#8|00280102#7|\
    00280103#0|7FE00010=<pixels>";

/// Encodes elements that are separated by `|`: `TAG=text`, `TAG#number`, or `TAG[a;b` for a
/// sequence with one item.
pub(super) fn encode(elements: &str) -> Vec<u8> {
    let element = |tag: u32, value: &[u8]| {
        let [a, b, c, d] = tag.to_be_bytes();
        [&[b, a, d, c], &u32::try_from(value.len()).unwrap().to_le_bytes(), value].concat()
    };
    let encoded = elements.split('|').filter(|one| !one.is_empty()).map(|one| {
        let (tag, value) = (u32::from_str_radix(&one[..8], 16).unwrap(), &one[9..]);
        let mut value = match &one[8..9] {
            "#" => value.parse::<u16>().unwrap().to_le_bytes().to_vec(),
            "[" => element(0xFFFE_E000, &encode(&value.replace(';', "|"))),
            _ => value.as_bytes().to_vec(),
        };
        if value.len() % 2 == 1 {
            value.push(if value.contains(&b'.') { 0 } else { b' ' });
        }
        element(tag, &value)
    });
    encoded.flatten().collect()
}

/// Encodes a data set as a DICOM file (PS3.10).
pub(super) fn file(elements: &str) -> Vec<u8> {
    let instance = elements.split('|').find_map(|one| one.strip_prefix("00080018=")).unwrap();
    [schema_dicom::encode_file_head(IMAGE_CLASS, instance, IMPLICIT), encode(elements)].concat()
}

/// The value of a numeric element of a command.
fn number(mut command: &[u8], element: u16) -> Option<u16> {
    while let Some((&[_, _, low, high, length, ..], rest)) = command.split_first_chunk::<8>() {
        if u16::from_le_bytes([low, high]) == element {
            return Some(u16::from_le_bytes([rest[0], rest[1]]));
        }
        command = &rest[usize::from(length)..];
    }
    None
}

fn item(kind: u8, value: &[u8]) -> Vec<u8> {
    [&[kind, 0], &u16::try_from(value.len()).unwrap().to_be_bytes(), value].concat()
}

/// The body of an association request or acceptance.
fn negotiation(contexts: &[u8], roles: &[u8]) -> Vec<u8> {
    let titles = format!("{:16}{:16}", "MEDULLA", "SCU");
    let user = [&item(0x51, &16_384_u32.to_be_bytes()), &item(0x52, b"2.25.1"), roles].concat();
    let application = item(0x10, b"1.2.840.10008.3.1.1.1");
    [&[0, 1, 0, 0], titles.as_bytes(), &[0; 32], &application, contexts, &item(0x50, &user)]
        .concat()
}

struct Association<S> {
    stream: S,
    received: Vec<u8>,
}

impl<S: Read + Write> Association<S> {
    fn write(&mut self, kind: u8, body: &[u8]) -> io::Result<()> {
        let length = u32::try_from(body.len()).unwrap().to_be_bytes();
        self.stream.write_all(&[&[kind, 0], &length[..], body].concat())
    }

    fn read(&mut self, expected: u8) -> io::Result<Vec<u8>> {
        let head = bytes(&mut self.stream, 6)?;
        let length = u32::from_be_bytes(head[2..].try_into().unwrap());
        let body = bytes(&mut self.stream, length.try_into().unwrap())?;
        self.received.extend_from_slice(&body);
        if head[0] == expected { Ok(body) } else { Err(io::ErrorKind::ConnectionAborted.into()) }
    }

    fn send(&mut self, context: u8, command: &[u8], data: &[u8]) -> io::Result<()> {
        let length = u32::try_from(command.len()).unwrap().to_le_bytes();
        let command = [&[0, 0, 0, 0, 4, 0, 0, 0], &length[..], command].concat();
        for (flags, part) in [(3, &command[..]), (2, data)] {
            if !part.is_empty() {
                let length = u32::try_from(part.len() + 2).unwrap().to_be_bytes();
                self.write(4, &[&length[..], &[context, flags], part].concat())?;
            }
        }
        Ok(())
    }

    /// Receives a message and responds if it is a request. Returns the message's command set.
    fn receive(&mut self) -> io::Result<Vec<u8>> {
        let (mut command, mut context, mut is_complete) = (Vec::new(), 0, false);
        while !is_complete {
            let body = self.read(4)?;
            let mut values = &body[..];
            while let Some((length, rest)) = values.split_first_chunk() {
                let value;
                (value, values) = rest.split_at(u32::from_be_bytes(*length).try_into().unwrap());
                context = value[0];
                if value[1] & 1 == 1 {
                    command.extend_from_slice(&value[2..]);
                }
                is_complete =
                    value[1] == 2 || value[1] == 3 && number(&command, 0x0800) == Some(NO_DATA);
            }
        }
        let field = number(&command, 0x0100).unwrap();
        if field < RESPONSE {
            let (field, id) = (field | RESPONSE, number(&command, 0x0110).unwrap());
            let response = format!("00000100#{field}|00000120#{id}|00000800#{NO_DATA}|00000900#0");
            self.send(context, &encode(&response), &[])?;
        }
        Ok(command)
    }

    /// Sends a request on a new association, and returns its final status.
    fn request(&mut self, class: &str, command: &[u8], data: &[u8]) -> io::Result<u16> {
        let proposal = |id: u8, class: &str| {
            let (class, syntax) = (item(0x30, class.as_bytes()), item(0x40, IMPLICIT.as_bytes()));
            item(0x20, &[&[id, 0, 0, 0], &class[..], &syntax].concat())
        };
        let role = item(0x54, &[&item(0, IMAGE_CLASS.as_bytes())[2..], &[1, 1]].concat());
        let contexts = [proposal(1, class), proposal(3, IMAGE_CLASS)].concat();
        self.write(1, &negotiation(&contexts, &role))?;
        self.read(2)?;
        self.send(1, command, data)?;
        let status = loop {
            match number(&self.receive()?, 0x0900) {
                None | Some(0xFF00 | 0xFF01) => {}
                Some(status) => break status,
            }
        };
        // The result of a storage commitment arrives after the response.
        if status == 0 && number(command, 0x0100) == Some(0x0130) {
            assert_eq!(number(&self.receive()?, 0x0100), Some(EVENT_REPORT));
        }
        self.write(5, &[0; 4])?;
        Ok(status)
    }

    /// Accepts an association and all objects that are sent on it.
    fn accept(&mut self) -> io::Result<()> {
        let (request, mut contexts) = (self.read(1)?, Vec::new());
        let mut items = &request[68..];
        while let Some((&[kind, _, high, low], rest)) = items.split_first_chunk() {
            if kind == 0x20 {
                let syntax = item(0x40, IMPLICIT.as_bytes());
                contexts.extend(item(0x21, &[&[rest[0], 0, 0, 0], &syntax[..]].concat()));
            }
            items = &rest[usize::from(u16::from_be_bytes([high, low]))..];
        }
        self.write(2, &negotiation(&contexts, &[]))?;
        while self.receive().is_ok() {}
        self.write(6, &[0; 4])
    }
}

/// Sends a request whose command elements precede those of its data set. Returns the final status,
/// unless the association failed, and all bytes that the caller and its C-MOVE destination
/// received.
pub(super) fn call(
    stream: Stream,
    destination: &TcpListener,
    class: &str,
    elements: &str,
) -> (Option<u16>, Vec<u8>) {
    let (mut command, data): (Vec<&str>, Vec<&str>) =
        elements.split('|').partition(|element| element.starts_with("0000"));
    let data_type = if data.is_empty() { NO_DATA } else { 0 };
    let common = format!("00000002={class}|00000110#1|00000800#{data_type}");
    command.extend(common.split('|'));
    command.sort_unstable();
    let (command, data) = (encode(&command.join("|")), encode(&data.join("|")));
    std::thread::scope(|scope| {
        let moved = scope.spawn(|| {
            let mut received = Vec::new();
            loop {
                let (stream, _) = destination.accept().unwrap();
                stream.set_read_timeout(Some(TIMEOUT)).unwrap();
                let mut association = Association { stream, received: Vec::new() };
                let _closed = association.accept();
                if association.received.is_empty() {
                    return received;
                }
                received.extend(association.received);
            }
        });
        let mut association = Association { stream, received: Vec::new() };
        let status = association.request(class, &command, &data).ok();
        // An empty connection ends the destination's loop.
        drop(TcpStream::connect(destination.local_addr().unwrap()).unwrap());
        (status, [association.received, moved.join().unwrap()].concat())
    })
}
