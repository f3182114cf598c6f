//! Tests of bucket operations, including their behaviour when the object store fails.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use node_bucket::{Bucket, BucketError, S3Uri, Secret, StoreConfig, StoreTimeouts};
use schema_env::real::TcpNetwork;

use super::stand_in::{Fault, StandIn};

fn config(store: &StandIn) -> StoreConfig {
    StoreConfig {
        endpoint: format!("http://{}", store.address),
        region: "us-east-1".to_owned(),
        access_key: "ward".to_owned(),
        secret_key: Secret::new("canary"),
        tls: None,
        patience: StoreTimeouts { repeats_max: 2, ..StoreTimeouts::default() },
    }
}

fn open(place: &str, config: &StoreConfig) -> Result<Bucket, BucketError> {
    Bucket::open(&place.parse::<S3Uri>().unwrap(), config, Arc::new(TcpNetwork))
}

#[tokio::test]
async fn objects_are_stored_listed_and_deleted() {
    let store = StandIn::start().await;
    let bucket = open("s3://drop/lab", &config(&store)).unwrap();
    for name in ["a.hl7", "b ü+&.csv", "c.hl7", "d.hl7", "sent/a.hl7"] {
        assert!(!bucket.put(name, Bytes::from(name)).await.unwrap().keeps_former);
    }
    assert_eq!(bucket.get("b ü+&.csv").await.unwrap(), "b ü+&.csv");
    assert_eq!(bucket.get_range("a.hl7", 2..4).await.unwrap(), "hl");
    assert_eq!(bucket.get_range("a.hl7", 2..99).await.unwrap(), "hl7");
    assert_eq!(bucket.get_range("a.hl7", 2..2).await.unwrap(), "");
    assert_eq!(bucket.get("e.hl7").await, Err(BucketError::Missing));
    store.kept().objects.insert("/drop/labour/x".to_owned(), Bytes::new());
    let names = |entries: Vec<node_bucket::Entry>| {
        entries.into_iter().map(|entry| entry.name).collect::<Vec<_>>()
    };
    let above = ["a.hl7", "b ü+&.csv", "c.hl7", "d.hl7"];
    assert_eq!(names(bucket.list().await.unwrap()), above);
    assert_eq!(names(bucket.list_all().await.unwrap()).len(), 5, "over several pages");
    assert_eq!(bucket.listing().await.unwrap().folders, ["sent"]);
    bucket.rename(&bucket.head_object("a.hl7").await.unwrap(), "sent/b.hl7").await.unwrap();
    assert!(!bucket.has("a.hl7").await.unwrap() && bucket.has("sent/b.hl7").await.unwrap());
    bucket.delete("c.hl7").await.unwrap();
    bucket.delete("c.hl7").await.unwrap();
    assert_eq!(names(bucket.list().await.unwrap()), ["b ü+&.csv", "d.hl7"]);
    let look = bucket.head_object("d.hl7").await.unwrap();
    assert_eq!((look.bytes, look.written_at_ms), (5, 1_795_392_000_000));
    for name in ["", "/a", "a/../../b"] {
        assert_eq!(bucket.get(name).await, Err(BucketError::Name), "{name:?}");
    }
}

#[tokio::test]
async fn the_first_of_two_conditional_writes_wins() {
    let store = StandIn::start().await;
    let bucket = open("s3://drop", &config(&store)).unwrap();
    store.kept().keeps_former = true;
    assert!(bucket.put_new("0.json", Bytes::from("first")).await.unwrap().keeps_former);
    let second = bucket.put_new("0.json", Bytes::from("second")).await;
    assert_eq!(second, Err(BucketError::Exists));
    assert_eq!(bucket.get("0.json").await.unwrap(), "first");
}

#[tokio::test]
async fn a_multipart_upload_is_atomic() {
    let store = StandIn::start().await;
    let bucket = open("s3://drop", &config(&store)).unwrap();
    let bytes = Bytes::from(b"seven77".repeat(node_bucket::limits::PART_BYTES / 7 + 1));
    bucket.put("large", bytes.clone()).await.unwrap();
    assert!(store.kept().objects["/drop/large"] == bytes);
    // Drop the response to the request that completes the upload, which follows the initiating
    // request and two parts.
    let fine = [Fault::None; 3];
    store.fail(&[&fine[..], &[Fault::Broken]].concat());
    bucket.put("again", bytes.clone()).await.unwrap();
    assert!(store.kept().objects["/drop/again"] == bytes);
    store.fail(&[Fault::None, Fault::Status(403)]);
    let refused = bucket.put("other", bytes.clone()).await.unwrap_err();
    assert!(matches!(refused, BucketError::Refused(_)), "{refused}");
    assert!(!bucket.has("other").await.unwrap());
    assert!(store.kept().uploads.is_empty(), "no parts are left behind");
}

#[tokio::test]
async fn transient_failures_are_retried_a_limited_number_of_times() {
    let store = StandIn::start().await;
    let bucket = open("s3://drop", &config(&store)).unwrap();
    for fault in [Fault::Status(503), Fault::Status(500), Fault::Broken] {
        store.fail(&[fault]);
        bucket.put("a", Bytes::from("1")).await.unwrap();
        assert_eq!(store.kept().asked.drain(..).count(), 2, "{fault:?}");
        assert_eq!(store.kept().objects.len(), 1, "{fault:?}: nothing is doubled");
        store.fail(&[fault]);
        assert_eq!(bucket.get("a").await.unwrap(), "1", "{fault:?}");
        store.kept().asked.clear();
    }
    store.fail(&[Fault::Status(503); 9]);
    let away = bucket.put("b", Bytes::from("1")).await.unwrap_err();
    assert!(away.to_string().contains("503 Service Unavailable, SlowDown"), "{away}");
    assert!(!away.to_string().contains("canary"), "{away}");
    assert_eq!(store.kept().asked.len(), 3, "once, and two repeats");
    store.kept().faults.clear();
    assert!(!bucket.has("b").await.unwrap());
}

#[tokio::test]
async fn a_request_that_times_out_takes_effect_once() {
    let store = StandIn::start().await;
    let patience = StoreTimeouts { answer: Duration::from_millis(300), ..StoreTimeouts::default() };
    let bucket = open("s3://drop", &StoreConfig { patience, ..config(&store) }).unwrap();
    store.fail(&[Fault::Late]);
    bucket.put("a", Bytes::from("1")).await.unwrap();
    store.fail(&[Fault::Late]);
    assert_eq!(bucket.get("a").await.unwrap(), "1");
    assert_eq!(store.kept().objects.len(), 1);
}

#[tokio::test]
async fn errors_do_not_contain_secrets() {
    let store = StandIn::start().await;
    let known = config(&store);
    let stranger = StoreConfig { access_key: "nobody".to_owned(), ..known.clone() };
    let refused = open("s3://drop", &stranger).unwrap().put("a", Bytes::new()).await.unwrap_err();
    assert!(refused.to_string().contains("InvalidAccessKeyId"), "{refused}");
    assert_eq!(open("s3://drop", &stranger).unwrap().list().await, Err(refused));
    assert_eq!(store.kept().asked.len(), 2, "a refusal is not repeated");
    let elsewhere = open("s3://nowhere", &known).unwrap();
    assert_eq!(elsewhere.get("a").await, Err(BucketError::NoBucket));
    assert_eq!(elsewhere.list_all().await, Err(BucketError::NoBucket));
    assert_eq!(elsewhere.check().await, Err(BucketError::NoBucket));
    assert_eq!(open("s3://drop/lab", &known).unwrap().check().await, Ok(()));
    assert!(!format!("{known:?} {elsewhere:?}").contains("canary"));
}

#[tokio::test]
async fn only_the_configured_endpoint_is_contacted() {
    let store = StandIn::start().await;
    let known = config(&store);
    // Without keys, other S3 clients would request credentials from the cloud provider's metadata
    // service.
    for (access_key, secret) in [("", "canary"), ("ward", ""), ("", "")] {
        let (access_key, secret_key) = (access_key.to_owned(), Secret::new(secret));
        let config = StoreConfig { access_key, secret_key, ..known.clone() };
        assert!(matches!(open("s3://drop", &config), Err(BucketError::Config(_))));
    }
    for endpoint in ["", "127.0.0.1:9000", "https://127.0.0.1", "http://a@b", "http://h/path"] {
        let config = StoreConfig { endpoint: endpoint.to_owned(), ..known.clone() };
        let opened = open("s3://drop", &config);
        assert!(matches!(opened, Err(BucketError::Config(_))), "{endpoint}");
    }
    drop(store);
    let bucket = open("s3://drop", &known).unwrap();
    let away = bucket.get("a").await.unwrap_err();
    assert!(matches!(away, BucketError::Away(_)), "{away}");
}

#[tokio::test]
async fn loss_1_an_odd_key_is_reported_and_hides_no_other_object() {
    let store = StandIn::start().await;
    let bucket = open("s3://drop/lab", &config(&store)).unwrap();
    for key in ["/drop/lab//stray", "/drop/lab/a\tb", "/drop/lab/good.hl7"] {
        store.kept().objects.insert(key.to_owned(), Bytes::from("x"));
    }
    let listing = bucket.listing().await.unwrap();
    assert_eq!(listing.entries.iter().map(|entry| &entry.name).collect::<Vec<_>>(), ["good.hl7"]);
    assert!(listing.unaddressable.contains(&"a?b".to_owned()), "{listing:?}");
    assert_eq!(bucket.list_all().await, Err(BucketError::Name), "never an incomplete list");
}

#[tokio::test]
async fn loss_1_a_rename_never_deletes_a_replacement() {
    let store = StandIn::start().await;
    let bucket = open("s3://drop", &config(&store)).unwrap();
    // The requests of a rename are: check, copy, check, delete.
    for (request, is_copied) in [(0, false), (1, false), (2, true), (3, true)] {
        store.kept().objects.clear();
        bucket.put("a", Bytes::from("first")).await.unwrap();
        let entry = bucket.head_object("a").await.unwrap();
        store.fail(&[vec![Fault::None; request], vec![Fault::Replaced("/drop/a")]].concat());
        assert_eq!(bucket.rename(&entry, "b").await.is_ok(), is_copied, "{request}");
        assert_eq!(bucket.get("a").await.unwrap(), "replaced", "{request}");
        assert_eq!(bucket.get("b").await.ok(), is_copied.then(|| Bytes::from("first")));
    }
    let entry = bucket.head_object("a").await.unwrap();
    store.fail(&[Fault::None, Fault::None, Fault::None, Fault::Status(501)]);
    bucket.rename(&entry, "b").await.unwrap();
    assert!(!bucket.has("a").await.unwrap(), "a store without conditional deletes");
}
