//! Uploads to a bucket. Once an upload in parts has begun, it outlasts an outage, or else its parts are deleted.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::Fuse;
use futures::{StreamExt as _, TryStreamExt as _};
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{MultipartId, ObjectStoreExt as _, PutPayload, PutPayloadMut};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Sleep, sleep};

use super::{Bucket, Content, PARTS_AT_ONCE_MAX, explained, is_outage};

/// A part, or the completion, is repeated for this time after its first failure. Giving up wastes all earlier parts.
const PART_PATIENCE: Duration = Duration::from_secs(5 * 60);
/// An abort has to outlast the outage that has ended its upload, and holds up no other work.
const ABORT_PATIENCE: Duration = Duration::from_secs(6 * 3600);
/// Time between two tries. It doubles, and the outage is reported when it reaches the maximum, after seven seconds.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(8);

/// The requests that keep failing, with their last errors.
pub(super) type Outages = watch::Sender<BTreeMap<String, String>>;

impl Bucket {
    /// The error of an upload that has been failing for some seconds, and is still being tried.
    #[must_use]
    pub fn outage(&self) -> Option<String> {
        let outages = self.outages.borrow();
        outages.first_key_value().map(|(request, error)| format!("cannot {request}: {error}"))
    }

    /// Returns once there is an [outage](Self::outage).
    pub async fn wait_for_outage(&self) {
        let mut outages = self.outages.subscribe();
        let _sender_is_in_self = outages.wait_for(|all| !all.is_empty()).await.is_ok();
    }

    /// The first request is not repeated for long: no work is lost yet, and the caller may have another way.
    pub(super) async fn upload(
        &self,
        store: Arc<dyn MultipartStore>,
        path: Path,
        part_bytes: usize,
        content: Content,
    ) -> io::Result<()> {
        let mut parts = Parts { content: content.fuse(), rest: Bytes::new(), part_bytes };
        let mut part = parts.cut().await?;
        if part.content_length() < part_bytes {
            return self.objects.put(&path, part).await.map(drop).map_err(explained);
        }
        let id = store.create_multipart(&path).await.map_err(explained)?;
        let upload = Arc::new(Upload { store, path, id, outages: self.outages.clone() });
        let unfinished = Unfinished(Some(Arc::clone(&upload)));
        let mut sending = JoinSet::<io::Result<(usize, PartId)>>::new();
        let mut sent = BTreeMap::new();
        while part.content_length() > 0 || !sending.is_empty() {
            if part.content_length() > 0 && sending.len() < PARTS_AT_ONCE_MAX {
                let index = sent.len() + sending.len();
                sending.spawn(Arc::clone(&upload).send(index, part));
                part = parts.cut().await?;
            } else if let Some(joined) = sending.join_next().await {
                let (index, receipt) = joined.map_err(io::Error::other)??;
                sent.insert(index, receipt);
            }
        }
        upload.complete(Vec::from_iter(sent.into_values())).await?;
        unfinished.finish();
        Ok(())
    }
}

/// Cuts content into parts of exactly one size, which R2 requires.
struct Parts {
    content: Fuse<Content>,
    rest: Bytes,
    part_bytes: usize,
}

impl Parts {
    /// The last part may be shorter, and all after it are empty.
    async fn cut(&mut self) -> io::Result<PutPayload> {
        let mut part = PutPayloadMut::new();
        while part.content_length() < self.part_bytes {
            if self.rest.is_empty() {
                let Some(piece) = self.content.try_next().await? else { break };
                self.rest = piece;
            } else {
                let length = self.rest.len().min(self.part_bytes - part.content_length());
                part.push(self.rest.split_to(length));
            }
        }
        Ok(part.freeze())
    }
}

struct Upload {
    store: Arc<dyn MultipartStore>,
    path: Path,
    id: MultipartId,
    outages: Outages,
}

impl Upload {
    async fn send(self: Arc<Self>, index: usize, part: PutPayload) -> io::Result<(usize, PartId)> {
        let request = format!("upload part {} of {}", index + 1, self.path);
        let mut retries = Retries::new(PART_PATIENCE, &self.outages, request);
        loop {
            match self.store.put_part(&self.path, &self.id, index, part.clone()).await {
                Ok(receipt) => return Ok((index, receipt)),
                Err(error) => retries.pause(error).await?,
            }
        }
    }

    async fn complete(&self, receipts: Vec<PartId>) -> io::Result<()> {
        let request = format!("complete the upload of {}", self.path);
        let mut retries = Retries::new(PART_PATIENCE, &self.outages, request);
        loop {
            match self.store.complete_multipart(&self.path, &self.id, receipts.clone()).await {
                Ok(_version) => return Ok(()),
                Err(error) => retries.pause(error).await?,
            }
        }
    }

    async fn abort(self: Arc<Self>) -> io::Result<()> {
        let unreported = Outages::default();
        let mut retries = Retries::new(ABORT_PATIENCE, &unreported, String::new());
        while let Err(error) = self.store.abort_multipart(&self.path, &self.id).await {
            retries.pause(error).await?;
        }
        Ok(())
    }
}

/// Aborts an upload that has failed, or whose caller has left as a deposed leader does. The store would bill its parts.
struct Unfinished(Option<Arc<Upload>>);

impl Unfinished {
    fn finish(mut self) {
        drop(self.0.take());
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let Some(upload) = self.0.take()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(upload.abort());
        }
    }
}

/// Paces the tries of one request, and lists it among the outages meanwhile.
struct Retries<'a> {
    patience: Duration,
    /// Set at the first failure, since a part may take long on a slow link.
    deadline: Option<Pin<Box<Sleep>>>,
    pause: Duration,
    outages: &'a Outages,
    request: String,
}

impl<'a> Retries<'a> {
    fn new(patience: Duration, outages: &'a Outages, request: String) -> Self {
        Self { patience, deadline: None, pause: PAUSE_MIN, outages, request }
    }

    /// Waits for the next try, or returns the error if there is to be none.
    async fn pause(&mut self, error: object_store::Error) -> io::Result<()> {
        if !is_outage(&error) {
            return Err(explained(error));
        }
        let error = explained(error);
        let pause = self.pause;
        self.pause = PAUSE_MAX.min(pause * 2);
        if pause == PAUSE_MAX {
            self.outages.send_modify(|all| {
                all.insert(self.request.clone(), error.to_string());
            });
        }
        let patience = self.patience;
        let deadline = self.deadline.get_or_insert_with(|| Box::pin(sleep(patience)));
        tokio::select! {
            biased;
            () = deadline.as_mut() => Err(error),
            () = sleep(pause) => Ok(()),
        }
    }
}

impl Drop for Retries<'_> {
    fn drop(&mut self) {
        self.outages.send_if_modified(|all| all.remove(&self.request).is_some());
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use object_store::PutResult;
    use object_store::client::{HttpError, HttpErrorKind};
    use object_store::memory::InMemory;
    use tokio::sync::Semaphore;
    use tokio::task::JoinHandle;

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    #[derive(Default)]
    struct Flaky {
        objects: Arc<InMemory>,
        failing: Mutex<&'static str>,
        served: Mutex<Vec<String>>,
    }

    impl Flaky {
        fn fail(&self, requests: &'static str) {
            *self.failing.lock().unwrap() = requests;
        }

        fn serve(&self, request: &str) -> object_store::Result<()> {
            if self.failing.lock().is_ok_and(|failing| failing.contains(request)) {
                let error = HttpError::new(HttpErrorKind::Connect, io::Error::other("away"));
                return Err(object_store::Error::Generic { store: "test", source: error.into() });
            }
            if let Ok(mut served) = self.served.lock() {
                served.push(request.to_owned());
            }
            Ok(())
        }

        fn served(&self) -> String {
            let mut served = self.served.lock().unwrap().clone();
            served.sort();
            served.join(" ")
        }
    }

    #[async_trait::async_trait]
    impl MultipartStore for Flaky {
        async fn create_multipart(&self, path: &Path) -> object_store::Result<MultipartId> {
            self.objects.create_multipart(path).await
        }

        async fn put_part(
            &self,
            path: &Path,
            id: &MultipartId,
            index: usize,
            part: PutPayload,
        ) -> object_store::Result<PartId> {
            self.serve(&index.to_string())?;
            self.objects.put_part(path, id, index, part).await
        }

        async fn complete_multipart(
            &self,
            path: &Path,
            id: &MultipartId,
            receipts: Vec<PartId>,
        ) -> object_store::Result<PutResult> {
            self.serve("complete")?;
            self.objects.complete_multipart(path, id, receipts).await
        }

        async fn abort_multipart(&self, path: &Path, id: &MultipartId) -> object_store::Result<()> {
            self.serve("abort")?;
            self.objects.abort_multipart(path, id).await
        }
    }

    /// Begins an upload of three parts.
    fn begin(store: &Arc<Flaky>) -> (Bucket, JoinHandle<io::Result<()>>) {
        let bucket = Bucket {
            location: String::new(),
            objects: Arc::<InMemory>::clone(&store.objects),
            multipart: None,
            prefix: Path::default(),
            directory: None,
            uplink: Arc::new(Semaphore::new(0)),
            outages: Outages::default(),
        };
        let pieces = ["abc", "", "defghi", "j"].map(|piece| Ok(Bytes::from(piece)));
        let content: Content = futures::stream::iter(pieces).boxed();
        let store = Arc::clone(store) as Arc<dyn MultipartStore>;
        let own = bucket.clone();
        (bucket, tokio::spawn(async move { own.upload(store, Path::from("x"), 4, content).await }))
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_of_minutes_is_reported_and_costs_no_part() {
        let store = Arc::new(Flaky::default());
        store.fail("1 complete");
        let (bucket, upload) = begin(&store);
        sleep(Duration::from_secs(3)).await;
        assert_eq!(bucket.outage(), None);
        sleep(4 * MINUTE).await;
        assert!(bucket.outage().unwrap().contains("part 2"));
        store.fail("complete");
        sleep(4 * MINUTE).await;
        assert!(bucket.outage().unwrap().contains("complete"));
        store.fail("");
        upload.await.unwrap().unwrap();
        sleep(MINUTE).await;
        assert_eq!(bucket.outage(), None);
        assert_eq!(store.served(), "0 1 2 complete");
        let object = store.objects.get(&Path::from("x")).await.unwrap();
        assert_eq!(object.bytes().await.unwrap(), "abcdefghij");
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_that_fails_or_is_dropped_is_aborted_after_the_outage() {
        for is_dropped in [false, true] {
            let store = Arc::new(Flaky::default());
            store.fail("2 abort");
            let (bucket, upload) = begin(&store);
            sleep(MINUTE).await;
            if is_dropped {
                upload.abort();
            }
            assert!(!matches!(upload.await, Ok(Ok(()))));
            sleep(10 * MINUTE).await;
            assert_eq!(bucket.outage(), None);
            store.fail("");
            sleep(MINUTE).await;
            assert_eq!(store.served(), "0 1 abort");
        }
    }
}
