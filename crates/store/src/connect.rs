//! Turns the value of `--store` into a client, with the credentials of the environment.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreScheme, RetryConfig};
use reqwest::Url;
use tokio::sync::Semaphore;

use super::transport::Connector;
use super::upload::Outages;
use super::{Bucket, IN_TRANSIT_MIB_MAX};

/// The library retries only a few times, since callers report a failure and then try again.
const RETRIES_MAX: usize = 3;
/// It counts from the start of a request, so it must allow for a slow part. A signature of S3 is valid this long.
const RETRY_TIMEOUT: Duration = Duration::from_secs(15 * 60);

const FORMS: &str = "give s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or a directory; \
                     AWS_ENDPOINT_URL names another S3 server";

impl Bucket {
    /// Checks a URL or path and sets up its client, without sending a request or creating a file.
    pub fn open(location: &str) -> Result<Self, Box<dyn Error + Send + Sync>> {
        // A mistyped URL such as `s3:/bucket` must not become a local directory.
        if !location.split('/').next().is_some_and(|first| first.contains(':')) {
            return Self::in_directory(location.as_ref());
        }
        let url = Url::parse(location).map_err(|error| format!("{error}; {FORMS}"))?;
        // Azure has the container in the place of a user.
        let has_user = !url.username().is_empty() && !url.scheme().starts_with('a');
        if has_user || url.password().or(url.query()).or(url.fragment()).is_some() {
            return Err(
                "credentials and options belong in environment variables, not in the URL".into()
            );
        }
        let (scheme, prefix) =
            ObjectStoreScheme::parse(&url).map_err(|error| format!("{error}; {FORMS}"))?;
        let retry = RetryConfig {
            max_retries: RETRIES_MAX,
            retry_timeout: RETRY_TIMEOUT,
            ..RetryConfig::default()
        };
        macro_rules! client {
            ($builder:ty, $connector:expr) => {{
                let builder = <$builder>::from_env().with_url(location).with_retry(retry);
                let client = Arc::new(builder.with_http_connector($connector).build()?);
                (Arc::clone(&client) as Arc<dyn ObjectStore>, client as Arc<dyn MultipartStore>)
            }};
        }
        let (objects, multipart) = match scheme {
            _ if url.port().is_some() => return Err(FORMS.into()),
            ObjectStoreScheme::AmazonS3 => client!(AmazonS3Builder, Connector::for_s3()),
            ObjectStoreScheme::GoogleCloudStorage => {
                client!(GoogleCloudStorageBuilder, Connector::default())
            }
            ObjectStoreScheme::MicrosoftAzure => {
                client!(MicrosoftAzureBuilder, Connector::default())
            }
            ObjectStoreScheme::Local => {
                return Self::in_directory(&url.to_file_path().map_err(|()| FORMS)?);
            }
            _ => return Err(FORMS.into()),
        };
        Ok(Self {
            location: location.trim_end_matches('/').to_owned(),
            objects,
            multipart: Some(multipart),
            prefix,
            directory: None,
            outages: Outages::default(),
            uplink: Arc::new(Semaphore::new(IN_TRANSIT_MIB_MAX)),
        })
    }

    fn in_directory(path: &std::path::Path) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let path = std::path::absolute(path)?;
        let existing = path.ancestors().find(|it| it.exists()).unwrap_or(&path);
        if !existing.is_dir() {
            return Err(format!("{} is not a directory", existing.display()).into());
        }
        let mut directory = existing.canonicalize()?;
        directory.extend(path.strip_prefix(existing)?);
        Ok(Self {
            location: directory.display().to_string(),
            objects: Arc::new(LocalFileSystem::new().with_fsync(true)),
            multipart: None,
            prefix: Path::from_absolute_path(&directory)?,
            directory: Some(directory),
            outages: Outages::default(),
            uplink: Arc::new(Semaphore::new(IN_TRANSIT_MIB_MAX)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_location_is_refused_without_quoting_credentials() {
        for location in [
            "s3:/bucket",
            "s3://",
            "s4://bucket",
            "memory:///",
            "http://localhost/bucket",
            "s3://localhost:9000/bucket",
            "s3://key:sesame@bucket",
            "az://box?sig=sesame",
            "/dev/null/store",
        ] {
            let error = Bucket::open(location).unwrap_err().to_string();
            assert!(!error.contains("sesame"), "{error}");
        }
    }

    #[test]
    fn a_directory_has_one_spelling() {
        for location in ["/usr/../new dir/", "file:///new%20dir"] {
            assert_eq!(Bucket::open(location).unwrap().location(), "/new dir");
        }
    }
}
