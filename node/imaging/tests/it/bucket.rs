//! Tests of the archive with an object store instead of a folder.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use node_bucket::Bucket;
use node_imaging::objects::{BucketObjects, ObjectError, ObjectFuture, ObjectName, Objects};
use node_imaging::{Archive, Selection, SentInstance};
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;

use super::world::{World, doctor, image};

fn sent(file: Vec<u8>) -> SentInstance {
    SentInstance { source: SourceId::new("ct"), issuer: String::new(), file }
}

#[tokio::test]
async fn images_are_stored_in_a_bucket_as_in_a_folder() {
    let (world, place) = (World::new().await, "s3://images/north".parse().unwrap());
    let bucket = Bucket::in_memory(&place);
    let objects = Arc::new(BucketObjects::new(bucket.clone()));
    let archive = Archive::new(world.gateway.clone(), objects);
    let file = image("1.2.3.1.1", &[]);
    archive.store(&doctor(), sent(file.clone())).await.unwrap();
    assert!(archive.store(&doctor(), sent(file.clone())).await.unwrap().is_repeat);
    let [kept] = &bucket.list_all().await.unwrap()[..] else { panic!("one object") };
    let (folder, name) = kept.name.split_once('/').unwrap();
    assert!(name.starts_with(folder) && name.len() == 64, "the names of a folder");
    let content = bucket.get(&kept.name).await.unwrap();
    assert!(!content.windows(6).any(|window| window == b"Canary"), "the object is encrypted");
    let study = Selection { study: "1.2.3".to_owned(), ..Selection::default() };
    let found = archive.instances(&doctor(), &[study]).await.unwrap();
    assert_eq!(archive.read(&found[0]).await.unwrap().expose(), &file);
    assert_eq!(archive.read_range(&found[0], 100..200).await.unwrap().expose(), &file[100..200]);
    bucket.delete(&kept.name).await.unwrap();
    assert_eq!(archive.read(&found[0]).await.unwrap_err().code, ErrorCode::DataDamaged);
}

/// A storage backend that rejects every write.
struct Unavailable;

impl Objects for Unavailable {
    fn put(&self, _: ObjectName, _: Bytes) -> ObjectFuture<'_, ()> {
        Box::pin(async { Err(ObjectError::Failed("503".to_owned())) })
    }

    fn get(&self, _: ObjectName, _: Range<u64>) -> ObjectFuture<'_, Bytes> {
        Box::pin(async { Err(ObjectError::Missing) })
    }

    fn delete(&self, _: ObjectName) -> ObjectFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}

#[tokio::test]
async fn an_image_that_is_not_durable_is_not_acknowledged() {
    let world = World::new().await;
    let archive = Archive::new(world.gateway.clone(), Arc::new(Unavailable));
    let refused = archive.store(&doctor(), sent(image("1.2.3.1.1", &[]))).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::NotAvailable);
    let study = Selection { study: "1.2.3".to_owned(), ..Selection::default() };
    assert!(archive.instances(&doctor(), &[study]).await.unwrap().is_empty());
}
