//! Acknowledgement modes (MSH-15 and MSH-16), and idle bytes between frames.

use schema_hl7::mllp::encode_frame;

use crate::mllp::world::{Client, World, adt, heart_rate};

/// Returns the message with MSH-15 and MSH-16 set to `modes`.
fn with_ack_modes(message: &[u8], modes: &str) -> Vec<u8> {
    let text = std::str::from_utf8(message).unwrap();
    text.replacen("|P|2.5.1", &format!("|P|2.5.1|||{modes}"), 1).into_bytes()
}

/// Sends a message followed by one in original mode. Returns MSA-1 and MSA-2 of every ACK that
/// precedes the ACK of the second message.
async fn answers(client: &mut Client, message: &[u8], last: &str) -> Vec<(String, String)> {
    client.send(&encode_frame(message)).await;
    client.send(&encode_frame(&heart_rate("4711", last, "80"))).await;
    let mut found = Vec::new();
    loop {
        let ack = client.answer().await.unwrap();
        let (code, id) = ack.msa();
        if id == last {
            assert_eq!(code, "AA");
            return found;
        }
        found.push((code.to_owned(), id.to_owned()));
    }
}

#[tokio::test]
async fn every_acknowledgement_mode_is_honoured() {
    let world = World::new().await;
    let mut client = world.client().await;
    let cases = [
        ("AL|NE", "CA", "CE"),
        ("AL|AL", "CA AA", "CE"),
        ("NE|AL", "AA", "AE"),
        ("NE|NE", "", ""),
        ("AL|ER", "CA", "CE"),
        ("ER|NE", "", "CE"),
        ("NE|ER", "", "AE"),
        ("", "AA", "AE"),
    ];
    for (index, (modes, taken, refused)) in cases.into_iter().enumerate() {
        let id = format!("G{index}");
        let good = with_ack_modes(&heart_rate("4711", &id, "80"), modes);
        let found = answers(&mut client, &good, &format!("{id}-last")).await;
        let codes: Vec<&str> = found.iter().map(|(code, _)| code.as_str()).collect();
        assert_eq!(codes.join(" "), taken, "{modes}");
        assert!(found.iter().all(|(_, named)| *named == id), "{modes}: {found:?}");
        let id = format!("B{index}");
        let nobody = String::from_utf8(heart_rate("4711", &id, "80")).unwrap();
        let nobody = with_ack_modes(nobody.replace("4711^^^NORTH^MR", "").as_bytes(), modes);
        let found = answers(&mut client, &nobody, &format!("{id}-last")).await;
        let codes: Vec<&str> = found.iter().map(|(code, _)| code.as_str()).collect();
        assert_eq!(codes.join(" "), refused, "{modes}");
    }
    assert_eq!(world.quarantined().await.len(), cases.len());
}

/// ACK-1: an acknowledged message is durable, including when the ACK is for a duplicate.
#[tokio::test]
async fn accept_acknowledgement_implies_durability_ack_1() {
    let world = World::new().await;
    let mut client = world.client().await;
    let message = with_ack_modes(&adt("A01", "C1"), "AL|NE");
    assert_eq!(client.exchange(&message).await.msa(), ("CA", "C1"));
    assert!(world.state("NORTH.4711").await.encounters.len() == 1);
    let again = client.exchange(&message).await;
    assert_eq!((again.msa(), again.field("MSA", 3)), (("CA", "C1"), "duplicate"));
    assert_eq!(world.counters.messages_accepted.get(), 1);
}

#[tokio::test]
async fn idle_bytes_between_frames_are_ignored() {
    let world = World::new().await;
    let mut client = world.client().await;
    let idle: [&[u8]; 8] = [
        b"\r\n",
        b"\0\0\0",
        b"  \t",
        b"\x1C\r",
        b"\x05",
        b"\x7F\x16",
        b"\r\r\n\0 ",
        b"\x0B\x06\x1C\r",
    ];
    for (index, bytes) in idle.into_iter().enumerate() {
        let id = format!("R{index}");
        client.send(bytes).await;
        assert_eq!(
            client.exchange(&heart_rate("4711", &id, "80")).await.msa(),
            ("AA", id.as_str())
        );
        client.send(bytes).await;
    }
    assert!(world.quarantined().await.is_empty());
    assert_eq!(world.counters.messages_accepted.get(), 8);
}

/// A batch gets no response if none of its messages requests an acknowledgement.
#[tokio::test]
async fn batch_response_follows_the_ack_modes_of_its_messages() {
    let world = World::new().await;
    let mut client = world.client().await;
    let batch = |first: &str, second: &str, modes: &str| {
        let messages =
            [first, second].map(|id| with_ack_modes(&heart_rate("4711", id, "80"), modes));
        [b"BHS|^~\\&|APP|NORTH\r".as_slice(), &messages.concat(), b"BTS|2\r"].concat()
    };
    client.send(&encode_frame(&batch("R1", "R2", "NE|NE"))).await;
    let reply = client.exchange(&batch("R3", "R4", "AL|AL")).await.0;
    let codes: Vec<&str> =
        reply.split('\r').filter(|line| line.starts_with("MSA")).map(|line| &line[4..9]).collect();
    assert_eq!(codes, ["CA|R3", "AA|R3", "CA|R4", "AA|R4"], "{reply}");
    assert!(reply.ends_with("\rBTS|4\r") || reply.ends_with("\rBTS|4|\r"), "{reply}");
}
