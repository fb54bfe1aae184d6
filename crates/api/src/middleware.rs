//! The layers and extractors around the handlers.

pub(crate) mod auth;
pub(crate) mod body;
pub(crate) mod forward;
pub(crate) mod observe;
pub(crate) mod reply;
pub(crate) mod shallow;
pub(crate) mod shares;
