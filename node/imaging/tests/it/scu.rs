//! A DICOM service class user (SCU) for tests, built on `dicom-ul`.

use std::net::{SocketAddr, TcpStream};

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use dicom_ul::pdu::{PDataValue, PDataValueType};
use dicom_ul::{ClientAssociation, ClientAssociationOptions, Pdu};
use schema_dicom::{Attributes, DicomFile, Elements, Encoding, encode_data_set, recode, syntaxes};

const NO_DATA: &str = "257";

/// A response or request with its data set.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) command: Attributes,
    pub(crate) status: u16,
    pub(crate) data: Option<Attributes>,
    raw: Vec<u8>,
}

/// A client.
pub(crate) struct Scu {
    association: ClientAssociation<TcpStream>,
    contexts: Vec<(u8, &'static str, &'static str)>,
    last_id: u16,
}

/// Runs blocking work on a separate thread.
pub(crate) async fn in_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    tokio::task::spawn_blocking(work).await.unwrap()
}

impl Scu {
    pub(crate) fn connect(address: SocketAddr, contexts: &[(&'static str, &'static str)]) -> Self {
        let mut options =
            ClientAssociationOptions::new().calling_ae_title("SCU").called_ae_title("MEDULLA");
        for (class, syntax) in contexts {
            options = options.with_presentation_context(*class, vec![*syntax]);
            options = options.with_role_selection(*class, true, true);
        }
        let association = options.establish(address).unwrap();
        let numbers = (1..=u8::MAX).step_by(2);
        let contexts = numbers.zip(contexts).map(|(id, (class, syntax))| (id, *class, *syntax));
        Self { association, contexts: contexts.collect(), last_id: 0 }
    }

    /// Returns whether the node rejects an association from this client.
    pub(crate) fn is_refused(address: SocketAddr) -> bool {
        let options = ClientAssociationOptions::new().calling_ae_title("SCU");
        let verification = dicom_dictionary_std::uids::VERIFICATION;
        options.with_abstract_syntax(verification).establish(address).is_err()
    }

    fn context(&self, class: &str) -> (u8, &'static str) {
        let found = self.contexts.iter().find(|(_, known, _)| *known == class);
        found.map(|(id, _, syntax)| (*id, *syntax)).unwrap()
    }

    fn send(&mut self, context: u8, command: &Attributes, data: Option<&[u8]>) {
        let mut command = command.clone();
        command.set(tags::COMMAND_DATA_SET_TYPE, if data.is_some() { "0" } else { NO_DATA });
        let content = encode_data_set(&command, false);
        let mut bytes = vec![0, 0, 0, 0, 4, 0, 0, 0];
        bytes.extend_from_slice(&u32::try_from(content.len()).unwrap().to_le_bytes());
        bytes.extend_from_slice(&content);
        self.fragment(context, PDataValueType::Command, true, &bytes);
        let Some(data) = data else { return };
        // Send the data set in several fragments.
        let (first, second) = data.split_at(data.len() / 2);
        self.fragment(context, PDataValueType::Data, false, first);
        self.fragment(context, PDataValueType::Data, true, second);
    }

    fn fragment(&mut self, id: u8, value_type: PDataValueType, is_last: bool, bytes: &[u8]) {
        let data = vec![PDataValue {
            presentation_context_id: id,
            value_type,
            is_last,
            data: bytes.to_vec(),
        }];
        self.association.send(&Pdu::PData { data }).unwrap();
    }

    fn receive(&mut self) -> (u8, Answer) {
        let (mut command, mut raw) = (Vec::new(), Vec::new());
        let mut known: Option<Attributes> = None;
        loop {
            let Pdu::PData { data } = self.association.receive().unwrap() else {
                panic!("no data")
            };
            for value in data {
                let context = value.presentation_context_id;
                let into = match value.value_type {
                    PDataValueType::Command => &mut command,
                    PDataValueType::Data => &mut raw,
                };
                into.extend_from_slice(&value.data);
                if value.is_last && known.is_none() {
                    let elements = Elements::new(&command, Encoding::IMPLICIT);
                    let read = Attributes::read(elements, |_| true);
                    if read.text(tags::COMMAND_DATA_SET_TYPE) == NO_DATA {
                        return (context, Self::answer(read, None));
                    }
                    known = Some(read);
                } else if value.is_last {
                    return (context, Self::answer(known.unwrap(), Some(raw)));
                }
            }
        }
    }

    fn answer(command: Attributes, raw: Option<Vec<u8>>) -> Answer {
        let status = command.text(tags::STATUS).parse().unwrap_or(u16::MAX);
        let data = raw.as_ref().map(|raw| {
            let file = DicomFile::of_data_set(raw, "");
            Attributes::read_unlimited(file.elements())
        });
        Answer { command, status, data, raw: raw.unwrap_or_default() }
    }

    fn request(&mut self, class: &str, field: u16) -> Attributes {
        self.last_id += 1;
        let mut command = Attributes::default();
        command.set(tags::AFFECTED_SOP_CLASS_UID, class);
        command.set(tags::COMMAND_FIELD, field.to_string());
        command.set(tags::MESSAGE_ID, self.last_id.to_string());
        command
    }

    pub(crate) fn echo(&mut self) -> u16 {
        let class = dicom_dictionary_std::uids::VERIFICATION;
        let (context, command) = (self.context(class).0, self.request(class, 0x30));
        self.send(context, &command, None);
        self.receive().1.status
    }

    /// Sends a file in the transfer syntax of its presentation context, and returns the status.
    pub(crate) fn store(&mut self, file: &[u8]) -> u16 {
        self.store_answer(file).status
    }

    /// Like `store`, but returns the complete response.
    pub(crate) fn store_answer(&mut self, file: &[u8]) -> Answer {
        let file = DicomFile::open(file).unwrap();
        let (context, syntax) = self.context(&file.sop_class);
        let data = recode(&file, syntax).unwrap();
        let mut command = self.request(&file.sop_class, 1);
        command.set(tags::AFFECTED_SOP_INSTANCE_UID, file.sop_instance.as_str());
        self.send(context, &command, Some(&data));
        self.receive().1
    }

    /// Sends a request and returns all responses.
    pub(crate) fn ask(
        &mut self,
        class: &str,
        field: u16,
        keys: &Attributes,
        more: &[(Tag, &str)],
    ) -> Vec<Answer> {
        self.begin(class, field, keys, more);
        let mut answers = Vec::new();
        loop {
            let (_, answer) = self.receive();
            let is_pending = matches!(answer.status, 0xFF00 | 0xFF01);
            answers.push(answer);
            if !is_pending {
                return answers;
            }
        }
    }

    fn begin(&mut self, class: &str, field: u16, keys: &Attributes, more: &[(Tag, &str)]) {
        let (context, syntax) = self.context(class);
        let mut command = self.request(class, field);
        more.iter().for_each(|(tag, text)| command.set(*tag, *text));
        let data = encode_data_set(keys, syntax == syntaxes::EXPLICIT_LITTLE);
        self.send(context, &command, Some(&data));
    }

    /// Retrieves instances with C-GET. Returns the responses and the data sets.
    pub(crate) fn get(&mut self, class: &str, keys: &Attributes) -> (Vec<Answer>, Vec<Vec<u8>>) {
        self.begin(class, 0x10, keys, &[]);
        let (mut answers, mut objects) = (Vec::new(), Vec::new());
        loop {
            let (context, answer) = self.receive();
            if answer.command.text(tags::COMMAND_FIELD) == "1" {
                self.confirm(context, &answer.command);
                objects.push(answer.raw);
                continue;
            }
            let is_last = answer.status != 0xFF00;
            answers.push(answer);
            if is_last {
                return (answers, objects);
            }
        }
    }

    fn confirm(&mut self, context: u8, request: &Attributes) {
        let field: u16 = request.text(tags::COMMAND_FIELD).parse().unwrap();
        let mut answer = Attributes::default();
        answer.set(tags::COMMAND_FIELD, (field | 0x8000).to_string());
        answer.set(tags::MESSAGE_ID_BEING_RESPONDED_TO, request.text(tags::MESSAGE_ID));
        answer.set(tags::STATUS, "0");
        self.send(context, &answer, None);
    }

    /// Receives the peer's next request and confirms it.
    pub(crate) fn next_request(&mut self) -> Answer {
        let (context, request) = self.receive();
        self.confirm(context, &request.command);
        request
    }

    pub(crate) fn release(self) {
        self.association.release().unwrap();
    }
}
