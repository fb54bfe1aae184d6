//! Sends a file that may be too large for memory.

use std::path::Path;
use std::sync::PoisonError;
use std::time::Duration;

use serde::de::DeserializeOwned;

use crate::{Client, ClientError, Lost, Reply};

/// A terabyte over a slow line.
const UPLOAD_PATIENCE: Duration = Duration::from_secs(24 * 3_600);

impl Client {
    /// Sends a POST whose body is a file, to one address after the other. A repeat must be harmless.
    ///
    /// # Errors
    /// As [`ClientError`] says; [`ClientError::Unreachable`] also when the file cannot be read.
    pub async fn upload<R: DeserializeOwned>(
        &self,
        path: &str,
        file: &Path,
    ) -> Result<R, ClientError> {
        let mut cause = String::new();
        for (at, address) in
            self.turns(self.addresses.len()).filter_map(|at| Some((at, self.addresses.get(at)?)))
        {
            let body = tokio::fs::File::open(file)
                .await
                .map_err(|error| self.unreachable(error.to_string()))?;
            let mut request =
                self.http.post(format!("{address}{path}")).body(body).timeout(UPLOAD_PATIENCE);
            if let Some(token) = &self.token {
                request = request.bearer_auth(token.read().unwrap_or_else(PoisonError::into_inner));
            }
            let exchange = async {
                let response = request.send().await?;
                Ok(Reply {
                    address: address.clone(),
                    status: response.status(),
                    bytes: response.bytes().await?,
                })
            };
            match exchange.await {
                // Another agent may have the room that this one lacks.
                Ok(reply) => return reply.read().inspect_err(|_| self.avoid(at)),
                Err(error) => Lost::of(&error).explain(&mut cause),
            }
        }
        Err(self.unreachable(cause))
    }
}
