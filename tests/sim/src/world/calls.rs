//! Calls between hosts over the simulated network.

use std::future::Future;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_raft::TransportError;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, Stream, StreamExt as _};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio_util::task::AbortOnDropHandle;

use super::net::{Blocked, Host, Micros, Net, Process};

/// Maximum number of stream items buffered for the receiver.
const STREAM_ITEMS: usize = 4_096;
/// Maximum number of upload pieces in flight. The connection accepts no more until one has arrived.
const WINDOW: usize = 4;

/// The direction in which packets travel.
#[derive(Clone, Copy)]
pub(crate) struct Route {
    pub(crate) from: Host,
    pub(crate) to: Host,
}

impl Route {
    fn reversed(self) -> Self {
        Self {
            from: self.to,
            to: self.from,
        }
    }
}

type ReplySender<T> = oneshot::Sender<Result<T, TransportError>>;

/// Calls the process at the end of the route and runs `serve` there. Fails with `Unreachable` if there is no process,
/// and with `Broken` if it exits during the call.
pub(super) fn call<T: Send + 'static>(
    net: &Net,
    route: Route,
    timeout: Duration,
    serve: impl FnOnce(&Process) -> BoxFuture<'static, T> + Send + 'static,
) -> impl Future<Output = Result<T, TransportError>> {
    // With a box, the rest is compiled once for each result, and not for each caller.
    call_boxed(net, route, timeout, Box::new(serve))
}

type Serve<T> = Box<dyn FnOnce(&Process) -> BoxFuture<'static, T> + Send>;

async fn call_boxed<T: Send + 'static>(
    net: &Net,
    route: Route,
    timeout: Duration,
    serve: Serve<T>,
) -> Result<T, TransportError> {
    match tokio::time::timeout(timeout, call_untimed(net, route, serve)).await {
        Ok(result) => result,
        Err(_) => Err(TransportError::Timeout),
    }
}

/// Like [`call`], but without a timeout. If a packet is lost, it waits until the caller gives up.
async fn call_untimed<T: Send + 'static>(
    net: &Net,
    route: Route,
    serve: Serve<T>,
) -> Result<T, TransportError> {
    match net.blocked_call(route.from, route.to) {
        Some(Blocked::Refused) => {
            tokio::time::sleep(Duration::from_millis(1)).await;
            return Err(TransportError::Unreachable);
        }
        Some(Blocked::Dropped) => return std::future::pending().await,
        None => {}
    }
    let (answer, answered) = oneshot::channel();
    let back = net.clone();
    net.send(route.from, route.to, move |process| match process {
        Some(process) => {
            let serving = serve(process);
            let answer = Arc::new(Mutex::new(Some(answer)));
            process.keep(Arc::clone(&answer) as _);
            process.runtime.spawn(boxed(async move {
                let result = serving.await;
                if let Some(answer) = answer.lock().unwrap_or_else(PoisonError::into_inner).take() {
                    reply(&back, route.reversed(), answer, Ok(result));
                }
            }));
        }
        None => reply(&back, route.reversed(), answer, Err(TransportError::Unreachable)),
    });
    answered.await.unwrap_or(Err(TransportError::Broken))
}

fn reply<T: Send + 'static>(
    net: &Net,
    route: Route,
    answer: ReplySender<T>,
    result: Result<T, TransportError>,
) {
    net.send(route.from, route.to, move |_| {
        // The caller may have given up.
        let _gone = answer.send(result);
    });
}

/// The end of a stream where items arrive. It is shared with the packets, and cleared when the other end goes
/// away.
type Inlet<T> = Arc<Mutex<Option<mpsc::Sender<T>>>>;

/// Whether the stream ended normally, rather than because the sending process exited.
type Ended = Arc<AtomicBool>;

fn inlet<T>() -> (Inlet<T>, mpsc::Receiver<T>) {
    let (sender, receiver) = mpsc::channel(STREAM_ITEMS);
    (Arc::new(Mutex::new(Some(sender))), receiver)
}

/// Clears an inlet on drop, which ends its stream.
struct InletGuard<T>(Inlet<T>);

impl<T> Drop for InletGuard<T> {
    fn drop(&mut self) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Forwards a stream's items to another host in order, while both ends exist. With a `window`, an item is
/// pulled only when a permit is available.
async fn forward<T: Send + 'static>(
    net: Net,
    route: Route,
    mut items: impl Stream<Item = T> + Send + Unpin + 'static,
    window: Option<Arc<Semaphore>>,
    into: Inlet<T>,
    ended: Ended,
) {
    let guard = InletGuard(Arc::clone(&into));
    let mut last = Micros::default();
    loop {
        let permit = match &window {
            Some(window) => Arc::clone(window).acquire_owned().await.ok(),
            None => None,
        };
        let Some(item) = items.next().await else { break };
        if into.lock().unwrap_or_else(PoisonError::into_inner).is_none() {
            return;
        }
        let into = Arc::clone(&into);
        net.send_after(route.from, route.to, &mut last, move |_| {
            let mut end = into.lock().unwrap_or_else(PoisonError::into_inner);
            // A receiver that is too slow or gone gets no more items, so a stream never has gaps.
            if end.as_ref().is_some_and(|end| end.try_send(item).is_err()) {
                *end = None;
            }
            drop(permit);
        });
    }
    // The end marker follows the last item.
    net.send_after(route.from, route.to, &mut last, move |_| {
        ended.store(true, Ordering::Relaxed);
        drop(guard);
    });
}

/// A response stream that may break.
type Responses<A> = BoxStream<'static, Result<A, TransportError>>;

/// Opens a stream to the process at the end of the route, whose responses arrive as they are produced. The process
/// may refuse it with an error.
pub(super) async fn open<Q, A, E, S>(
    net: &Net,
    route: Route,
    timeout: Duration,
    requests: BoxStream<'static, Q>,
    serve: S,
) -> Result<Result<Responses<A>, E>, TransportError>
where
    Q: Send + 'static,
    A: Send + 'static,
    E: Send + 'static,
    S: FnOnce(&Process, BoxStream<'static, Q>) -> BoxFuture<'static, Result<BoxStream<'static, A>, E>>
        + Send
        + 'static,
{
    let (request_inlet, request_receiver) = inlet();
    let (response_inlet, response_receiver) = inlet();
    let request_receiver = receiving(request_receiver);
    let back = net.clone();
    let opened = Arc::clone(&response_inlet);
    let completed = Ended::default();
    let ended = Arc::clone(&completed);
    let accepted = call(net, route, timeout, move |process| {
        let runtime = process.runtime.clone();
        let serving = serve(process, request_receiver);
        boxed(async move {
            let answers = serving.await?;
            runtime.spawn(forward(back, route.reversed(), answers, None, opened, ended));
            Ok(())
        })
    })
    .await?;
    if let Err(refusal) = accepted {
        return Ok(Err(refusal));
    }
    let pump = pump(net, route, requests, None, request_inlet);
    let open = (InletGuard(response_inlet), pump);
    let answers = receiving(response_receiver).map(move |answer| {
        let _held = &open;
        Ok(answer)
    });
    let broken = futures::stream::once(async move { !completed.load(Ordering::Relaxed) });
    let broken =
        broken.filter_map(|broken| std::future::ready(broken.then_some(Err(TransportError::Broken))));
    Ok(Ok(answers.chain(broken).boxed()))
}

/// Forwards items while the handle is held. The receiver does not learn whether the stream ended normally.
fn pump<T: Send + 'static>(
    net: &Net,
    route: Route,
    items: BoxStream<'static, T>,
    window: Option<Arc<Semaphore>>,
    into: Inlet<T>,
) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(forward(
        net.clone(),
        route,
        items,
        window,
        into,
        Ended::default(),
    )))
}

fn receiving<T: Send + 'static>(mut receiver: mpsc::Receiver<T>) -> BoxStream<'static, T> {
    futures::stream::poll_fn(move |context| receiver.poll_recv(context)).boxed()
}

/// Sends a stream to the process at the end of the route and awaits its result. The caller must apply a timeout.
pub(super) async fn upload<Q, T, S>(
    net: &Net,
    route: Route,
    items: BoxStream<'static, Q>,
    serve: S,
) -> Result<T, TransportError>
where
    Q: Send + 'static,
    T: Send + 'static,
    S: FnOnce(&Process, BoxStream<'static, Q>) -> BoxFuture<'static, T> + Send + 'static,
{
    let (sends, sent) = inlet();
    let sent = receiving(sent);
    let _pump = pump(net, route, items, Some(Arc::new(Semaphore::new(WINDOW))), sends);
    call_untimed(net, route, Box::new(move |process| serve(process, sent))).await
}

/// A boxed future that is immediately ready.
pub(super) fn ready<T: Send + 'static>(value: T) -> BoxFuture<'static, T> {
    Box::pin(std::future::ready(value))
}

/// Boxes a future. This is shorter where a closure must name its return type.
pub(super) fn boxed<T>(future: impl Future<Output = T> + Send + 'static) -> BoxFuture<'static, T> {
    Box::pin(future)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use super::super::coverage::Coverage;
    use super::super::settings;
    use super::*;

    #[test]
    fn an_upload_is_pulled_no_faster_than_it_is_delivered() {
        let runtime = settings::runtime();
        let net = Net::new(1, Coverage::default());
        let route = Route {
            from: Host(1),
            to: Host(2),
        };
        for host in [route.from, route.to] {
            let process = Process {
                replies: Arc::default(),
                runtime: runtime.handle().clone(),
                core: None,
                services: Arc::default(),
            };
            net.set_process(host, Some(process));
        }
        let taken = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&taken);
        let sender = net.clone();
        let sending = runtime.spawn(async move {
            let pieces = futures::stream::iter(0..20u32).inspect(move |_| {
                counted.fetch_add(1, Ordering::Relaxed);
            });
            let serve = |_: &Process, pieces: BoxStream<'static, u32>| boxed(pieces.count());
            upload(&sender, route, pieces.boxed(), serve).await
        });
        let pass = || runtime.block_on(async { tokio::time::sleep(Duration::from_millis(1)).await });
        pass();
        assert_eq!(taken.load(Ordering::Relaxed), WINDOW);
        for step in 1..=200 {
            net.advance(step * 1_000);
            pass();
        }
        assert!(sending.is_finished());
        assert_eq!(runtime.block_on(sending).unwrap(), Ok(20));
    }
}
