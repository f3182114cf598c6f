//! The registry of stable error codes. A code never changes its meaning and is never reused; each
//! has a page for operators under `deploy/runbooks/errors/`.

use std::borrow::Cow;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

macro_rules! error_codes {
    ($( $(#[$doc:meta])* $name:ident = $code:literal; )*) => {
        /// A stable, user-visible error code.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ErrorCode { $( $(#[$doc])* $name, )* }

        impl ErrorCode {
            /// Every code.
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// The code as users see it, for example `MED-HL7-001`.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$name => $code),* }
            }
        }
    };
}

error_codes! {
    /// The bytes are not an HL7 v2 message: no MSH, FHS or BHS at the start.
    Hl7NotAMessage = "MED-HL7-001";
    /// The delimiters in MSH-1 and MSH-2 are missing, duplicated or alphanumeric.
    Hl7Delimiters = "MED-HL7-002";
    /// An MLLP frame is truncated or lacks its start or end block.
    Hl7Frame = "MED-HL7-003";
    /// The message is larger than the limit.
    Hl7TooLarge = "MED-HL7-004";
    /// The bytes are not valid in the character set of MSH-18.
    Hl7Encoding = "MED-HL7-005";
    /// The message type or trigger event is not supported.
    Hl7UnsupportedEvent = "MED-HL7-006";
    /// The version in MSH-12 is not supported.
    Hl7Version = "MED-HL7-007";
    /// A required segment is missing.
    Hl7SegmentMissing = "MED-HL7-008";
    /// A required field is missing.
    Hl7FieldMissing = "MED-HL7-009";
    /// A field's value is invalid for its data type.
    Hl7DataType = "MED-HL7-010";
    /// A control id (MSH-10) was already used with different content.
    Hl7ControlIdReused = "MED-HL7-011";
    /// Batch headers, trailers or counts do not agree.
    Hl7Batch = "MED-HL7-012";
    /// A segment name is malformed.
    Hl7Segment = "MED-HL7-013";
    /// The message is for training or testing (MSH-11) and is not recorded.
    Hl7NotProduction = "MED-HL7-014";
    /// The body is not JSON or not a FHIR resource.
    FhirSyntax = "MED-FHIR-001";
    /// The resource breaks a structural rule of FHIR R4.
    FhirStructure = "MED-FHIR-002";
    /// The resource type is unknown to FHIR R4.
    FhirResourceType = "MED-FHIR-003";
    /// The search parameter or modifier is not supported.
    FhirSearchParameter = "MED-FHIR-004";
    /// The version in `If-Match` is not the current one.
    FhirVersionConflict = "MED-FHIR-005";
    /// There is no such resource.
    FhirNotFound = "MED-FHIR-006";
    /// A bundle cannot be processed atomically.
    FhirBundle = "MED-FHIR-007";
    /// A reference in a bundle cannot be resolved.
    FhirReference = "MED-FHIR-008";
    /// The interaction or method is not supported.
    FhirInteraction = "MED-FHIR-009";
    /// The resource was deleted.
    FhirGone = "MED-FHIR-010";
    /// The body is larger than the limit.
    FhirTooLarge = "MED-FHIR-011";
    /// The media type is not supported.
    FhirMediaType = "MED-FHIR-012";
    /// A clinical time is in the future.
    ClinicalFuture = "MED-CLIN-001";
    /// A value is physiologically implausible.
    ClinicalImplausible = "MED-CLIN-002";
    /// A unit cannot be converted.
    ClinicalUnit = "MED-CLIN-003";
    /// There is no such patient.
    PatientUnknown = "MED-PAT-001";
    /// The identifier belongs to more than one patient.
    PatientAmbiguous = "MED-PAT-002";
    /// The merge would merge a patient with itself or create a cycle.
    PatientMerge = "MED-PAT-003";
    /// There is no such alert, or its state does not allow the action.
    PatientAlert = "MED-PAT-004";
    /// There is no such link to undo.
    PatientLink = "MED-PAT-005";
    /// A per-entity limit was reached.
    EntityLimit = "MED-PAT-006";
    /// The record cannot be erased now, because it is under a hold or still in use.
    ErasureRefused = "MED-PAT-007";
    /// A message's patient identifier matches a record with a different name and birth date.
    PatientMismatch = "MED-PAT-008";
    /// A move, retraction or split cannot be applied or reverted.
    CorrectionRefused = "MED-PAT-009";
    /// The number of an order, prescription or claim does not identify exactly one item.
    ItemConflict = "MED-PAT-010";
    /// The slot or a participant is already booked at that time.
    SlotTaken = "MED-APPT-001";
    /// There is no such device.
    DeviceUnknown = "MED-DEV-001";
    /// A device value cannot be attributed to a patient.
    DeviceValueUnattributed = "MED-DEV-002";
    /// There is no such facility.
    FacilityUnknown = "MED-FAC-001";
    /// The purpose of use is missing or not allowed.
    PurposeRefused = "MED-AUTH-001";
    /// The credentials are not accepted.
    LoginRefused = "MED-AUTH-002";
    /// The capability was revoked, or the session that issued it was closed.
    CapabilityRevoked = "MED-AUTH-003";
    /// The capability has expired.
    CapabilityExpired = "MED-AUTH-004";
    /// The capability does not allow this call.
    CapabilityRefused = "MED-AUTH-005";
    /// No policy allows this access.
    AccessDenied = "MED-AUTH-006";
    /// The request is not authenticated.
    NotAuthenticated = "MED-AUTH-007";
    /// The node, the connection or the entity is overloaded.
    Overloaded = "MED-NODE-001";
    /// The store stopped after a failed write or sync.
    StoreStopped = "MED-NODE-002";
    /// The disk is full.
    DiskFull = "MED-NODE-003";
    /// The data directory cannot be written.
    DataDirectoryReadOnly = "MED-NODE-004";
    /// Another process uses the data directory.
    DataDirectoryInUse = "MED-NODE-005";
    /// A listening address is already in use.
    AddressInUse = "MED-NODE-006";
    /// Stored data is corrupt.
    DataDamaged = "MED-NODE-007";
    /// The node is shutting down.
    ShuttingDown = "MED-NODE-008";
    /// Plaintext listeners were requested without the development flag.
    TransportSecurityRequired = "MED-NODE-009";
    /// An entity failed while it handled the command and was restarted from the store.
    EntityFailed = "MED-NODE-010";
    /// A command id was already used with different content.
    CommandIdReused = "MED-NODE-011";
    /// The request exceeded its deadline and its outcome is unknown. Retry with the same id.
    DeadlineExceeded = "MED-NODE-012";
    /// The request is malformed.
    BadRequest = "MED-NODE-013";
    /// This node does not support the requested feature.
    NotAvailable = "MED-NODE-014";
    /// The patient, device or facility is now served by another node. The request had no effect.
    ShardMoved = "MED-NODE-015";
    /// The root key or the keyring is missing, or does not belong to this store.
    KeysRefused = "MED-NODE-016";
    /// The log of a backup cannot be continued, or does not cover the requested time.
    BackupLog = "MED-NODE-017";
    /// A feed (MQTT, Kafka, bucket or folder) cannot make progress.
    FeedStalled = "MED-NODE-018";
    /// The search index, the lake or the image archive differs from the journal.
    Inconsistent = "MED-NODE-019";
    /// The control plane rejected a request from an operator or a node. The error includes the
    /// reason.
    ClusterRefused = "MED-CLUS-001";
    /// The control plane has no leader with a quorum. The request had no effect.
    ClusterNoQuorum = "MED-CLUS-002";
    /// The control plane did not respond in time. The request may still take effect.
    ClusterOutcomeUnknown = "MED-CLUS-003";
    /// The audit log failed verification.
    AuditBroken = "MED-AUD-001";
    /// A subscriber took too long to acknowledge. It can resume from its last position.
    SubscriberSlow = "MED-RPC-001";
    /// The caller cancelled the call.
    CallCancelled = "MED-RPC-002";
    /// The query text is invalid.
    QueryText = "MED-QRY-001";
    /// A query exceeds a limit.
    QueryLimit = "MED-QRY-002";
    /// A query exceeded its time limit.
    QueryTooLong = "MED-QRY-003";
    /// There is no such quarantined item.
    QuarantineUnknown = "MED-QUAR-001";
    /// The file format is unknown or not accepted.
    FileFormat = "MED-FILE-001";
    /// A file violates its format and cannot be read at all.
    FileUnreadable = "MED-FILE-002";
    /// A file, or a part of it, is truncated.
    FileCut = "MED-FILE-003";
    /// A file, or something in it, is larger than the limit.
    FileTooLarge = "MED-FILE-004";
    /// A value in a file cannot be read.
    FileValue = "MED-FILE-005";
    /// A file lacks required content, without which the rest cannot be interpreted.
    FileMissing = "MED-FILE-006";
    /// A file does not identify its patient, or identifies a different person from the record that
    /// it refers to.
    FilePerson = "MED-FILE-007";
    /// The kind of document, transaction or measurement is not supported.
    FileKind = "MED-FILE-008";
    /// The input is marked as test or training data and is not recorded.
    FileNotProduction = "MED-FILE-009";
    /// The bytes are not a readable DICOM file.
    DicomUnreadable = "MED-DICOM-001";
    /// The pixel or audio data of a DICOM file may identify the patient.
    DicomMayShowPatient = "MED-DICOM-002";
    /// The instance was rejected by a rejection note or deleted.
    DicomRejected = "MED-DICOM-003";
    /// The file of an indexed instance is missing or corrupt.
    DicomFileLost = "MED-DICOM-004";
}

impl std::fmt::Display for ErrorCode {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.as_str())
    }
}

impl ErrorCode {
    /// Parses a code from its text form.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == text)
    }
}

impl Serialize for ErrorCode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for ErrorCode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Cow::<str>::deserialize(deserializer)?;
        Self::from_text(&text).ok_or_else(|| D::Error::custom("unknown error code"))
    }
}
