//! Amazon refuses an upload without a checksum if the bucket has Object Lock with a default retention.

use eunoe_backup::{Destination, DestinationLocation, S3Location};

use crate::bucket::{REALM, access_key, build_snapshot, header, location, source};
use crate::mock::Mock;

#[tokio::test]
async fn every_upload_and_part_has_a_checksum_unless_switched_off() {
    let dir = tempfile::tempdir().unwrap();
    let snapshot = build_snapshot(dir.path());
    let bucket = Mock::bucket().await;
    for upload_checksums in [true, false] {
        let location = DestinationLocation::S3(S3Location {
            upload_checksums,
            ..location(&bucket.url, "eunoe", access_key())
        });
        let destination = Destination::open(&location, REALM).unwrap();
        destination
            .write(header(1_000), &[source(&snapshot)], &|_| {})
            .await
            .unwrap();
        let requests = bucket.take();
        for (kind, name) in [
            ("?uploads", "x-amz-checksum-algorithm"),
            ("partNumber=", "x-amz-checksum-sha256"),
            ("/MANIFEST", "x-amz-checksum-sha256"),
            ("PUT /", "x-amz-checksum-sha256"),
        ] {
            let of_kind: Vec<_> = requests
                .iter()
                .filter(|request| request.line().contains(kind))
                .collect();
            assert!(!of_kind.is_empty(), "{kind}");
            for request in of_kind {
                assert_eq!(request.header(name).is_some(), upload_checksums, "{request:?}");
            }
        }
    }
}
