//! Fixtures for the tests of the built product: an API server, a Kubernetes cluster, and the manual's commands.

pub mod apiserver;
pub mod cluster;
pub mod documents;
