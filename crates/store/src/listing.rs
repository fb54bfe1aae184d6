//! Lists the blobs of a cluster, all or a slice of them.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use futures::TryStreamExt as _;
use ringrift_spec::data::{BlobId, DigestRange};

use super::{BLOBS, Bucket, page};

/// Objects in a row by which a listing shows that it is sorted. One that is not, as of S3's directory buckets, is read to its end.
const SORTED_OBJECTS_MIN: usize = 100;

/// All objects in a range of digests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlobSlice {
    /// The range.
    pub range: DigestRange,
    /// Their lengths.
    pub objects: BTreeMap<BlobId, u64>,
}

impl Bucket {
    /// The blobs of a cluster in a range. If there are more than about `most`, the slice ends early.
    pub async fn blobs(
        &self,
        cluster: &str,
        range: DigestRange,
        most: usize,
    ) -> io::Result<BlobSlice> {
        if let Some(directory) = &self.directory {
            let directory = directory.join(cluster).join(BLOBS);
            return tokio::task::spawn_blocking(move || of_directory(&directory, range, most))
                .await?;
        }
        let prefix = self.path(cluster, BLOBS);
        let mut listing = match range.after {
            Some(after) => {
                self.objects.list_with_offset(Some(&prefix), &self.blob_path(cluster, after))
            }
            None => self.objects.list(Some(&prefix)),
        };
        let mut slice = BlobSlice { range, objects: BTreeMap::new() };
        let mut last = None;
        let mut in_order = Some(0);
        while let Some(object) = page(listing.try_next()).await? {
            let Some(id) = object.location.filename().and_then(BlobId::of_digits) else { continue };
            in_order = in_order.filter(|_| last < Some(id)).map(|count| count + 1);
            last = Some(id);
            let is_sorted = in_order.is_some_and(|count| count >= SORTED_OBJECTS_MIN);
            if range.contains(&id) {
                slice.objects.insert(id, object.size);
                if is_sorted && slice.objects.len() >= most {
                    slice.range.through = Some(id);
                }
            }
            if is_sorted && slice.range.through.is_some_and(|through| id >= through) {
                break;
            }
        }
        Ok(slice)
    }
}

/// A directory has no order, so it reads all names. The lengths cost far more, above all on a network share.
fn of_directory(directory: &Path, mut range: DigestRange, most: usize) -> io::Result<BlobSlice> {
    let mut objects = BTreeMap::new();
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Ok(BlobSlice { range, objects });
        }
        entries => entries?,
    };
    let mut ids = Vec::new();
    for entry in entries {
        ids.extend(
            entry?.file_name().to_str().and_then(BlobId::of_digits).filter(|id| range.contains(id)),
        );
    }
    if ids.len() > most {
        ids.sort_unstable();
        ids.truncate(most);
        range.through = ids.last().copied();
    }
    for id in ids {
        match fs::metadata(directory.join(id.digits())) {
            Ok(metadata) if metadata.is_file() => drop(objects.insert(id, metadata.len())),
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(BlobSlice { range, objects })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures::StreamExt as _;
    use object_store::memory::InMemory;

    use super::*;

    fn digest(number: u16) -> BlobId {
        let mut bytes = [0; 32];
        bytes[..2].copy_from_slice(&number.to_be_bytes());
        BlobId(bytes)
    }

    #[tokio::test]
    async fn a_slice_has_all_objects_of_its_range_in_any_kind_of_store() {
        let directory = tempfile::tempdir().unwrap();
        let files = Bucket::open(directory.path().to_str().unwrap()).unwrap();
        let sorted =
            Bucket { objects: Arc::new(InMemory::new()), directory: None, ..files.clone() };
        // The library lists files in the order of the file system.
        let unsorted = Bucket { directory: None, ..files.clone() };
        files.create("c").await.unwrap();
        for bucket in [&files, &sorted] {
            for number in (0..400).map(|step| step * 151 % 400) {
                let content = futures::stream::iter([Ok("x".into())]).boxed();
                bucket.put_blob("c", digest(number), 1, content).await.unwrap();
            }
        }
        for (bucket, is_cut) in [(files, true), (sorted, true), (unsorted, false)] {
            for (after, through, most, numbers) in [
                (None, None, 500, 0..400),
                (Some(9), None, 150, if is_cut { 10..160 } else { 10..400 }),
                (Some(300), None, 150, 301..400),
                (None, Some(5), 150, 0..6),
                (Some(99), Some(220), 150, 100..221),
            ] {
                let asked = DigestRange { after: after.map(digest), through: through.map(digest) };
                let slice = bucket.blobs("c", asked, most).await.unwrap();
                let covered = (0..400).filter(|number| slice.range.contains(&digest(*number)));
                assert!(covered.eq(numbers.clone()), "{bucket:?} {asked:?}: {:?}", slice.range);
                assert_eq!(slice.objects, numbers.map(|number| (digest(number), 1)).collect());
            }
        }
    }
}
