//! The supervised child that runs background work of the operations.

use ipfs_kit_core::restart::Importance;
use ipfs_kit_supervision::ChildSpec;

/// An optional child that is ready at once, and runs `work` until that ends or the child is stopped. Each restart gets
/// a new clone of `input`.
pub(crate) fn optional_task<T, F>(
    name: &str,
    input: T,
    work: impl Fn(T) -> F + 'static,
) -> ChildSpec
where
    T: Clone + 'static,
    F: Future<Output = ()> + 'static,
{
    let task = ChildSpec::task(name, move |ctx| {
        let running = Box::pin(work(input.clone()));
        async move {
            ctx.ready();
            tokio::select! {
                biased;
                () = ctx.stopped() => {}
                () = running => {}
            }
            Ok(())
        }
    });
    task.importance(Importance::Optional)
}
