//! The settings of spot notices.

use super::{ConfigError, setting};
use crate::settings::args::Args;

/// A cloud that announces the end of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpotProvider {
    Aws,
    Gcp,
    Azure,
}

#[derive(Debug, Clone)]
pub struct SpotSettings {
    pub provider: SpotProvider,
    /// The URL of the metadata service, without a slash at its end.
    pub endpoint: String,
}

pub(super) fn settings(args: &Args) -> Result<Option<SpotSettings>, ConfigError> {
    let provider = match args.spot_notices.as_deref().unwrap_or_default() {
        "" => return Ok(None),
        "aws" => SpotProvider::Aws,
        "gcp" => SpotProvider::Gcp,
        "azure" => SpotProvider::Azure,
        other => {
            return Err(setting("--spot-notices", format!("is {other:?}, not aws, gcp or azure")));
        }
    };
    let endpoint = args.spot_endpoint.trim_end_matches('/');
    if !reqwest::Url::parse(endpoint).is_ok_and(|url| url.scheme() == "http") {
        return Err(setting("--spot-endpoint", format!("is {endpoint:?}, not a URL with http://")));
    }
    Ok(Some(SpotSettings { provider, endpoint: endpoint.to_owned() }))
}
