//! Each layer of axum clones all layers below it for every request, which takes quadratic time.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::extract::Request;
use axum::response::Response;
use axum::routing::Route;
use axum::routing::future::RouteFuture;
use tower::layer::layer_fn;
use tower::{Layer, Service};

/// Lets the clones of a layer share the layers below it.
pub(crate) fn shallow<L>(layer: L) -> (L, impl Layer<Route, Service = SharedRoute> + Clone) {
    (layer, layer_fn(|route: Route| SharedRoute(Arc::new(route))))
}

#[derive(Clone)]
pub(crate) struct SharedRoute(Arc<Route>);

impl Service<Request> for SharedRoute {
    type Response = Response;
    type Error = Infallible;
    type Future = RouteFuture<Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request) -> Self::Future {
        Route::clone(&self.0).call(request)
    }
}
