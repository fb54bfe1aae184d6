//! The HTTP client of a store. A transfer lasts as long as it makes progress.
//!
//! The library's read timeout starts with a request, and sending does not reset it. So large bodies go through a client of our
//! own, which watches how the connection takes them.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use futures::{TryStreamExt as _, stream};
use hyper::body::Body as _;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpService, ReqwestConnector,
};
use object_store::{ClientConfigKey as Key, ClientOptions};
use reqwest::header::CONTENT_LENGTH;
use reqwest::{Certificate, NoProxy, Proxy};
use tokio::sync::Notify;
use webpki_root_certs::TLS_SERVER_ROOT_CERTS;

/// The longest time without progress. It includes the time in which a slow link drains the socket's buffer.
const STALL_TIMEOUT: Duration = Duration::from_secs(180);
/// The unit of progress. A body of this size needs no watch.
const PIECE_BYTES: usize = 64 << 10;

/// Adds Mozilla's roots, since the image has none.
#[derive(Debug, Default)]
pub(super) struct Connector {
    /// Further roots, in PEM.
    bundle: Vec<u8>,
}

impl Connector {
    /// Also trusts the certificates in the file that `AWS_CA_BUNDLE` names, which the library ignores.
    pub(super) fn for_s3() -> Self {
        // The variable may be left over from other tools, and the usual roots may suffice.
        Self {
            bundle: aws_bundle()
                .inspect_err(|problem| tracing::warn!("{problem}"))
                .unwrap_or_default(),
        }
    }
}

/// It is empty without the variable.
pub(super) fn aws_bundle() -> Result<Vec<u8>, String> {
    let Some(path) = std::env::var_os("AWS_CA_BUNDLE").filter(|path| !path.is_empty()) else {
        return Ok(Vec::new());
    };
    read_bundle(path.as_ref()).map_err(|error| {
        format!("AWS_CA_BUNDLE is ignored, since {} is of no use: {error}; name a file with certificates in PEM", path.display())
    })
}

fn read_bundle(path: &std::path::Path) -> std::io::Result<Vec<u8>> {
    let bundle = std::fs::read(path)?;
    if Certificate::from_pem_bundle(&bundle).unwrap_or_default().is_empty() {
        return Err(std::io::Error::other("it has no certificate"));
    }
    Ok(bundle)
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Transport::new(options, &self.bundle, STALL_TIMEOUT).map(HttpClient::new)
    }
}

#[derive(Debug)]
struct Transport {
    usual: HttpClient,
    uploader: reqwest::Client,
    stall_timeout: Duration,
}

impl Transport {
    fn new(
        options: &ClientOptions,
        bundle: &[u8],
        stall_timeout: Duration,
    ) -> object_store::Result<Self> {
        #[expect(deprecated, reason = "the same provider as that of `ringrift-trust`")]
        let _installed_before = rustls::crypto::ring::default_provider().install_default();
        let mut options = options.clone().with_timeout_disabled().with_read_timeout(stall_timeout);
        for root in TLS_SERVER_ROOT_CERTS {
            options = options.with_root_certificate(object_store::Certificate::from_der(root)?);
        }
        for root in object_store::Certificate::from_pem_bundle(bundle)? {
            options = options.with_root_certificate(root);
        }
        let usual = ReqwestConnector::default().connect(&options)?;
        let uploader = uploader(&options, bundle).map_err(|error| {
            object_store::Error::Generic { store: "HTTP client", source: error.into() }
        })?;
        Ok(Self { usual, uploader, stall_timeout })
    }

    async fn upload(
        &self,
        request: HttpRequest,
        progress: Arc<Notify>,
    ) -> reqwest::Result<HttpResponse> {
        let (mut head, body) = request.into_parts();
        head.headers.insert(CONTENT_LENGTH, body.content_length().into());
        let request =
            self.uploader.request(head.method, head.uri.to_string()).headers(head.headers);
        let reply = request.body(in_pieces(body, progress)).send().await?;
        let status = reply.status();
        let headers = reply.headers().clone();
        let mut response = HttpResponse::new(reply.bytes().await?.into());
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        Ok(response)
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if request.body().content_length() <= PIECE_BYTES {
            return self.usual.execute(request).await;
        }
        let progress = Arc::new(Notify::new());
        let mut upload = pin!(self.upload(request, Arc::clone(&progress)));
        // The library retries both kinds of errors, for requests that may be repeated.
        loop {
            tokio::select! {
                reply = &mut upload => return reply.map_err(|it| HttpError::new(HttpErrorKind::Interrupted, it.without_url())),
                () = progress.notified() => {}
                () = tokio::time::sleep(self.stall_timeout) => break,
            }
        }
        let stalled = io::Error::other(format!("no progress for {:?}", self.stall_timeout));
        Err(HttpError::new(HttpErrorKind::Timeout, stalled))
    }
}

fn in_pieces(mut body: HttpRequestBody, progress: Arc<Notify>) -> reqwest::Body {
    let frames = stream::poll_fn(move |context| Pin::new(&mut body).poll_frame(context));
    let pieces = frames.map_ok(|frame| {
        let bytes = frame.into_data().unwrap_or_default();
        let pieces = Vec::from_iter(bytes.chunks(PIECE_BYTES).map(|it| bytes.slice_ref(it)));
        stream::iter(pieces.into_iter().map(Ok::<_, HttpError>))
    });
    reqwest::Body::wrap_stream(pieces.try_flatten().inspect_ok(move |_| progress.notify_one()))
}

/// A client with those of the user's options that decide where it connects and whom it trusts.
fn uploader(options: &ClientOptions, bundle: &[u8]) -> reqwest::Result<reqwest::Client> {
    let value = |key| options.get_config_value(&key);
    let is_on = |key| {
        value(key).is_some_and(|it| {
            matches!(&*it.to_ascii_lowercase(), "1" | "true" | "on" | "yes" | "y")
        })
    };
    let connect_timeout =
        value(Key::ConnectTimeout).and_then(|it| humantime::parse_duration(&it).ok());
    let mut client = reqwest::Client::builder()
        .user_agent(value(Key::UserAgent).unwrap_or_else(|| "ringrift".to_owned()))
        .connect_timeout(connect_timeout.unwrap_or(STALL_TIMEOUT))
        .https_only(!is_on(Key::AllowHttp))
        .tls_danger_accept_invalid_certs(is_on(Key::AllowInvalidCertificates));
    client =
        if is_on(Key::Http2Only) { client.http2_prior_knowledge() } else { client.http1_only() };
    let mut roots =
        Vec::from_iter(TLS_SERVER_ROOT_CERTS.iter().map(|it| Certificate::from_der(it)));
    if let Some(url) = value(Key::ProxyUrl) {
        let excluded = value(Key::ProxyExcludes).and_then(|it| NoProxy::from_string(&it));
        client = client.proxy(Proxy::all(url)?.no_proxy(excluded));
        roots.extend(value(Key::ProxyCaCertificate).map(|it| Certificate::from_pem(it.as_bytes())));
    }
    let mut roots = roots.into_iter().collect::<Result<Vec<_>, _>>()?;
    roots.extend(Certificate::from_pem_bundle(bundle)?);
    if is_on(Key::NoSystemCertificates) {
        client.tls_certs_only(roots).build()
    } else {
        client.tls_certs_merge(roots).build()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpSocket;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(3);
    const MIB: usize = 64;

    /// The server takes a mebibyte at a time, and needs twice the timeout for all.
    async fn put(mib_taken: usize) -> Result<u16, HttpErrorKind> {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(1 << 18).and(socket.bind(([127, 0, 0, 1], 0).into())).unwrap();
        let address = socket.local_addr().unwrap();
        let listener = socket.listen(1).unwrap();
        tokio::spawn(async move {
            let (mut connection, _) = listener.accept().await.unwrap();
            for _ in 0..mib_taken {
                tokio::time::sleep(TIMEOUT / 32).await;
                connection.read_exact(&mut vec![0; 1 << 20]).await.unwrap();
            }
            if mib_taken == MIB {
                connection
                    .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
                    .await
                    .unwrap();
            }
            std::future::pending::<()>().await;
        });
        // The exclusion also replaces any proxy of the environment.
        let options = ClientOptions::new()
            .with_allow_http(true)
            .with_proxy_url(format!("http://{address}"))
            .with_proxy_excludes("127.0.0.1");
        let request =
            hyper::Request::put(format!("http://{address}/")).body(vec![0; MIB << 20].into());
        let reply = Transport::new(&options, &[], TIMEOUT).unwrap().call(request.unwrap()).await;
        reply.map(|it| it.status().as_u16()).map_err(|it| it.kind())
    }

    #[tokio::test]
    async fn an_upload_times_out_only_without_progress() {
        assert_eq!(tokio::join!(put(MIB), put(1)), (Ok(200), Err(HttpErrorKind::Timeout)));
    }
}
