//! Limits of the image archive and its services (LIM-1).

/// Maximum size of one instance, in bytes.
pub const INSTANCE_BYTES_MAX: usize = 2_000_000_000;
/// Size of an encryption chunk, in bytes. Every partial read of an object reads at least one chunk.
pub const CIPHER_CHUNK_BYTES: usize = 64 * 1024;
/// Maximum size, in bytes, of an object that is encrypted on the receiving task instead of a
/// separate thread.
pub const INLINE_ENCRYPT_BYTES_MAX: usize = 128 * 1024;
/// Maximum number of studies that one query examines.
pub const STUDIES_SCANNED_MAX: usize = 100_000;
/// Maximum number of matches for one query.
pub const MATCHES_MAX: usize = 20_000;
/// Maximum number of instances in one study.
pub const STUDY_INSTANCES_MAX: usize = 200_000;
/// Maximum number of rows read at once from one index range. Concurrent senders can exceed
/// [`STUDY_INSTANCES_MAX`] before the count of a study is updated.
pub const INDEX_ROWS_MAX: usize = 2 * STUDY_INSTANCES_MAX;
/// Maximum number of rows with attributes that are read or moved in one transaction.
pub const ROWS_PER_TRANSACTION_MAX: usize = 100;
/// Maximum number of rejections written in one transaction.
pub const REJECTIONS_PER_TRANSACTION_MAX: usize = 2_000;
/// Number of studies or selections that a long request reads before it takes a new snapshot.
pub const READS_PER_SNAPSHOT_MAX: usize = 100;
/// Maximum number of retries for an update that conflicts with concurrent updates.
pub const CONFLICT_RETRIES_MAX: usize = 8;
/// Maximum number of records merged into one patient, directly or indirectly.
pub const MERGED_RECORDS_MAX: usize = 1_000;
/// Maximum number of patients whose history of replaced record numbers is cached. For further
/// patients, it is read from the journal each time.
pub const RENUMBERED_PATIENTS_MAX: usize = 10_000;
/// Number of bytes at the start of a file within which the transfer syntax is expected.
pub const FILE_META_BYTES: usize = 1_024;
/// Number of bytes of a file that are held in memory during verification.
pub const VERIFIED_AT_ONCE_BYTES: usize = 128 * CIPHER_CHUNK_BYTES;
/// Maximum number of files that a backup or a restore copies concurrently.
pub const FILES_COPIED_AT_ONCE_MAX: usize = 4;
/// Time without new instances after which a study's ImagingStudy is updated, in milliseconds.
pub const QUIET_MS: u64 = 1_000;
/// Time after which the ImagingStudy is updated even if instances are still arriving, in
/// milliseconds.
pub const GROWING_MS_MAX: u64 = 30_000;
/// Interval between scans for studies whose ImagingStudy another node left outdated, in
/// milliseconds.
pub const OUTDATED_SCAN_INTERVAL_MS: u64 = 60_000;

const _: () = assert!(QUIET_MS < GROWING_MS_MAX);

/// Maximum number of concurrent associations.
pub const ASSOCIATIONS_MAX: usize = 256;
/// Maximum number of associations that are being rejected concurrently for lack of capacity.
pub const REFUSALS_MAX: usize = 64;
/// Delay before accepting the next connection after a failed accept, in milliseconds.
pub const ACCEPT_BACKOFF_MS: u64 = 100;
/// Maximum size of a received PDU, in bytes. A larger PDU ends the association.
pub const PDU_BYTES_MAX: usize = 1024 * 1024;
/// Maximum PDU size that is advertised to peers, in bytes.
pub const PDU_BYTES_ADVERTISED_MAX: u32 = 256 * 1024;
/// Maximum size of a sent PDU, in bytes, even if the peer accepts more.
pub const PDU_BYTES_SENT_MAX: usize = 128 * 1024;
/// Maximum size of a command, in bytes.
pub const COMMAND_BYTES_MAX: usize = 64 * 1024;
/// Maximum size, in bytes, of a data set that is not an instance, such as a query or a list of
/// instances.
pub const IDENTIFIER_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Maximum number of elements and items in a data set that is not an instance.
pub const IDENTIFIER_ELEMENTS_MAX: usize = 200_000;
/// Maximum total size of the instances being received on all associations, in kilobytes.
pub const ARRIVING_KILOBYTES_MAX: usize = 2 * 1024 * 1024;
/// Idle timeout of an association, in seconds.
pub const IDLE_SECONDS_MAX: u64 = 600;
/// Time allowed for a new connection to request an association, and for a peer to respond, in
/// seconds.
pub const NEGOTIATION_SECONDS_MAX: u64 = 30;
/// Write timeout, in seconds.
pub const WRITE_SECONDS_MAX: u64 = 60;
/// Maximum number of instances in one retrieval.
pub const RETRIEVED_MAX: usize = 50_000;
/// Maximum number of instances in one storage commitment request.
pub const COMMITTED_MAX: usize = 50_000;
/// Maximum number of orders that one worklist query examines.
pub const WORKLIST_ORDERS_MAX: usize = 5_000;
/// Maximum number of a patient's orders that are searched for the order of a procedure step.
pub const STEP_ORDERS_MAX: usize = 5_000;
/// Maximum number of retries when storing a procedure step conflicts with a concurrent change to
/// its order.
pub const STEP_RETRIES_MAX: usize = 8;
/// Delays between attempts to send a storage commitment result to a peer, in seconds.
pub const COMMITMENT_BACKOFF_SECONDS: [u64; 6] = [0, 5, 30, 120, 600, 1_800];

const _: () = assert!((PDU_BYTES_ADVERTISED_MAX as usize) < PDU_BYTES_MAX);
const _: () = assert!(3 * COMMITTED_MAX < IDENTIFIER_ELEMENTS_MAX);
const _: () = assert!(INSTANCE_BYTES_MAX / 1024 < ARRIVING_KILOBYTES_MAX);
