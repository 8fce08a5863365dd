//! A directory as an object store whose calls time out. A call to a network file system can block forever.

use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::stream::{self, BoxStream, StreamExt as _};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt as _, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
    UploadPart,
};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::BackupError;
use crate::error::failed;
use crate::listing::MANIFEST_BYTES_MAX;

/// The limit for a call that moves at most one chunk.
pub(crate) const SHORT_CALL: Duration = Duration::from_mins(1);
/// The limit for a call that covers a whole table, or the names of all files.
pub(crate) const LONG_CALL: Duration = Duration::from_mins(10);
/// A blocked call keeps its thread after its timeout, and the node's storage needs the same pool of threads.
const CALLS_MAX: usize = 64;

/// The calls of one destination. Clones share the limit.
#[derive(Clone, Debug)]
pub(crate) struct DirectoryStore {
    files: LocalFileSystem,
    calls: Arc<Semaphore>,
}

impl Default for DirectoryStore {
    fn default() -> Self {
        Self {
            files: LocalFileSystem::new().with_fsync(true),
            calls: Arc::new(Semaphore::new(CALLS_MAX)),
        }
    }
}

async fn within<T>(limit: Duration, call: impl Future<Output = Result<T>>) -> Result<T> {
    let timed_out = |_| Err(failed(ErrorKind::TimedOut.into()));
    timeout(limit, call).await.unwrap_or_else(timed_out)
}

impl DirectoryStore {
    /// Runs a call as a task, which counts as a call until it has really ended.
    async fn call<T: Send + 'static>(
        &self,
        limit: Duration,
        call: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        within(limit, async {
            let permit = Arc::clone(&self.calls).acquire_owned().await;
            let task = tokio::spawn(async move {
                let _permit = permit;
                call.await
            });
            task.await?
        })
        .await
    }

    /// Runs file operations that an object store does not offer.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        limit: Duration,
        run: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T, BackupError> {
        let call = async { tokio::task::spawn_blocking(run).await?.map_err(failed) };
        Ok(self.call(limit, call).await?)
    }
}

impl fmt::Display for DirectoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.files.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for DirectoryStore {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        let files = self.files.clone();
        let path = path.clone();
        let put = async move { files.put_opts(&path, payload, options).await };
        self.call(SHORT_CALL, put).await
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let files = self.files.clone();
        let path = path.clone();
        let start = async move { files.put_multipart_opts(&path, options).await };
        Ok(Box::new(Upload {
            upload: self.call(SHORT_CALL, start).await?,
            store: self.clone(),
        }))
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let files = self.files.clone();
        let path = path.clone();
        let get = async move {
            let is_head = options.head;
            let mut got = files.get_opts(&path, options).await?;
            // The content is read within the limit too. No caller reads more than a manifest at once.
            if !is_head && got.range.end - got.range.start <= MANIFEST_BYTES_MAX {
                let empty = GetResultPayload::Stream(stream::empty().boxed());
                let file = GetResult {
                    payload: std::mem::replace(&mut got.payload, empty),
                    meta: got.meta.clone(),
                    range: got.range.clone(),
                    attributes: got.attributes.clone(),
                    extensions: got.extensions.clone(),
                };
                got.payload = GetResultPayload::Stream(stream::iter([file.bytes().await]).boxed());
            }
            Ok(got)
        };
        self.call(SHORT_CALL, get).await
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        let delete = move |path: Result<Path>| {
            let store = store.clone();
            let files = store.files.clone();
            let delete = async move {
                let path = path?;
                files.delete(&path).await.map(|()| path)
            };
            async move { store.call(SHORT_CALL, delete).await }
        };
        paths.then(delete).boxed()
    }

    /// A destination lists a directory with [`Self::run`] instead, because this omits unfinished files.
    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.files.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        within(LONG_CALL, self.files.list_with_delimiter(prefix)).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        let files = self.files.clone();
        let from = from.clone();
        let to = to.clone();
        let copy = async move { files.copy_opts(&from, &to, options).await };
        self.call(LONG_CALL, copy).await
    }
}

#[derive(Debug)]
struct Upload {
    upload: Box<dyn MultipartUpload>,
    store: DirectoryStore,
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        let part = self.upload.put_part(data);
        let store = self.store.clone();
        // Several parts share the link.
        Box::pin(async move { store.call(LONG_CALL, part).await })
    }

    async fn complete(&mut self) -> Result<PutResult> {
        within(LONG_CALL, self.upload.complete()).await
    }

    async fn abort(&mut self) -> Result<()> {
        within(SHORT_CALL, self.upload.abort()).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn hung_calls_time_out_and_only_a_limited_number_is_started() {
        let store = DirectoryStore::default();
        let started = Arc::new(AtomicUsize::new(0));
        let volume = Arc::new(Semaphore::new(0));
        let call = || {
            let started = Arc::clone(&started);
            let volume = Arc::clone(&volume);
            store.call(SHORT_CALL, async move {
                started.fetch_add(1, Ordering::Relaxed);
                drop(volume.acquire().await);
                Ok(())
            })
        };
        for _ in 0..2 * CALLS_MAX {
            let error = BackupError::from(call().await.unwrap_err());
            assert_eq!(error.cause(), "does not respond");
        }
        assert_eq!(started.load(Ordering::Relaxed), CALLS_MAX);
        volume.add_permits(1);
        call().await.unwrap();
    }
}
