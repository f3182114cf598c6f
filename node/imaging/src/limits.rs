//! Every limit of the image archive and its services, by name (LIM-1).

/// Bytes of one object.
pub const INSTANCE_BYTES_MAX: usize = 2_000_000_000;
/// Bytes that are encrypted as one piece: what a look into an object reads at least.
pub const SEALED_PIECE_BYTES: usize = 64 * 1024;
/// Bytes up to which an object is encrypted where it came in, not on a thread of its own.
pub const SEALED_IN_PLACE_BYTES_MAX: usize = 128 * 1024;
/// Studies that one question looks at.
pub const STUDIES_LOOKED_AT_MAX: usize = 100_000;
/// Matches of one question.
pub const MATCHES_MAX: usize = 20_000;
/// Instances of one study.
pub const STUDY_INSTANCES_MAX: usize = 200_000;
/// Rows of one range of the index that are read at once. Concurrent senders can exceed
/// [`STUDY_INSTANCES_MAX`] before the count of a study is updated.
pub const INDEX_ROWS_MAX: usize = 2 * STUDY_INSTANCES_MAX;
/// Rows with attributes that are read or moved in one transaction.
pub const ROWS_PER_TRANSACTION_MAX: usize = 100;
/// Rejections that are written in one transaction.
pub const REJECTIONS_PER_TRANSACTION_MAX: usize = 2_000;
/// Studies or selections that a long request reads before it takes a new snapshot.
pub const READS_PER_SNAPSHOT_MAX: usize = 100;
/// Attempts of an update that conflicts with concurrent ones.
pub const CONFLICT_RETRIES_MAX: usize = 8;
/// Records that were merged into one patient, directly or not.
pub const MERGED_RECORDS_MAX: usize = 1_000;
/// Patients with several record numbers whose history is cached; others are read again.
pub const RENUMBERED_PATIENTS_MAX: usize = 10_000;
/// Bytes at the start of a file in which its transfer syntax is expected.
pub const FILE_META_BYTES: usize = 1_024;
/// Bytes of a file that are in memory while it is verified.
pub const VERIFIED_AT_ONCE_BYTES: usize = 128 * SEALED_PIECE_BYTES;
/// Files that a backup or a restore copies concurrently.
pub const FILES_COPIED_AT_ONCE_MAX: usize = 4;
/// Quiet milliseconds after which a study that grew is told as ImagingStudy.
pub const QUIET_MS: u64 = 1_000;
/// Milliseconds after which it is told though it still grows.
pub const GROWING_MS_MAX: u64 = 30_000;
/// Milliseconds between two looks for studies that another node left untold.
pub const FORGOTTEN_INTERVAL_MS: u64 = 60_000;

const _: () = assert!(QUIET_MS < GROWING_MS_MAX);

/// Associations at once.
pub const ASSOCIATIONS_MAX: usize = 256;
/// Associations that are refused at once, for want of room.
pub const REFUSALS_MAX: usize = 64;
/// Milliseconds before the next connection is accepted after one failed.
pub const ACCEPT_PAUSE_MS: u64 = 100;
/// Bytes of a unit on a connection that this side takes (PDU); larger ones end the association.
pub const PDU_BYTES_MAX: usize = 1024 * 1024;
/// Bytes of a unit that peers are told to send at most.
pub const PDU_BYTES_WANTED_MAX: u32 = 256 * 1024;
/// Bytes of a unit that this side sends at most, whatever the peer takes.
pub const PDU_BYTES_SENT_MAX: usize = 128 * 1024;
/// Bytes of a command.
pub const COMMAND_BYTES_MAX: usize = 64 * 1024;
/// Bytes of a data set that is no object: a question, or a list of objects.
pub const IDENTIFIER_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Elements and items of such a data set.
pub const IDENTIFIER_ELEMENTS_MAX: usize = 200_000;
/// Kilobytes of objects that are on their way into the node, of all associations.
pub const ARRIVING_KILOBYTES_MAX: usize = 2 * 1024 * 1024;
/// Seconds that an association may be silent.
pub const SILENCE_SECONDS_MAX: u64 = 600;
/// Seconds that a connection has to ask for an association, and a peer to answer.
pub const NEGOTIATION_SECONDS_MAX: u64 = 30;
/// Seconds that a peer has to take what is sent to it.
pub const WRITE_SECONDS_MAX: u64 = 60;
/// Objects of one retrieval.
pub const RETRIEVED_MAX: usize = 50_000;
/// Objects whose storage one question asks about.
pub const COMMITTED_MAX: usize = 50_000;
/// Orders that one question about a worklist looks at.
pub const WORKLIST_ORDERS_MAX: usize = 5_000;
/// Orders of one patient among which that of a step is looked for.
pub const STEP_ORDERS_MAX: usize = 5_000;
/// How often a step is stored anew because somebody else changed its order.
pub const STEP_RACES_MAX: usize = 8;
/// Pauses between attempts to tell a peer what is stored, seconds.
pub const COMMITMENT_PAUSES_SECONDS: [u64; 6] = [0, 5, 30, 120, 600, 1_800];

const _: () = assert!((PDU_BYTES_WANTED_MAX as usize) < PDU_BYTES_MAX);
const _: () = assert!(3 * COMMITTED_MAX < IDENTIFIER_ELEMENTS_MAX);
const _: () = assert!(INSTANCE_BYTES_MAX / 1024 < ARRIVING_KILOBYTES_MAX);
