//! [`Bucket`]: the part of S3 that a small archive uses. Like S3, it refuses a request that is
//! signed for another region or with another key, and it can refuse and stall at will.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use quorate_regions::config::ConfigBuilder;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// The headers that the client demands of each object.
const OBJECT_HEADERS: [(&str, &str); 2] = [
    ("etag", "\"1\""),
    ("last-modified", "Mon, 04 Jan 2027 00:00:00 GMT"),
];

pub(super) struct Bucket {
    endpoint: String,
    /// The folder of the credentials and of the archive's key.
    files: TempDir,
    contents: Shared,
    _server: JoinSet<()>,
}

type Shared = Arc<Mutex<Contents>>;

#[derive(Default)]
struct Contents {
    /// The id of the only key is the name of this region too.
    region: &'static str,
    objects: BTreeMap<String, Bytes>,
    /// The number of requests since the bucket has become unreliable.
    requests: Option<usize>,
    troubles: Vec<Trouble>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Trouble {
    Refusal,
    Stall,
}

impl Bucket {
    pub(super) async fn start(region: &'static str) -> std::io::Result<Self> {
        let files = TempDir::new()?;
        let credentials = format!("AWS_ACCESS_KEY_ID={region}\nAWS_SECRET_ACCESS_KEY=secret");
        std::fs::write(files.path().join("credentials"), credentials)?;
        std::fs::write(files.path().join("key"), region.repeat(8))?;
        let contents = Arc::new(Mutex::new(Contents {
            region,
            ..Contents::default()
        }));
        let routes = Router::new().route("/{*path}", any(answer));
        let routes = routes.with_state(Arc::clone(&contents));
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let endpoint = format!("http://{}", listener.local_addr()?);
        let mut server = JoinSet::new();
        server.spawn(async move { axum::serve(listener, routes).await.unwrap() });
        Ok(Self {
            endpoint,
            files,
            contents,
            _server: server,
        })
    }

    /// Makes this the archive of a confined place.
    pub(super) fn add_to(&self, config: ConfigBuilder, place: &str) -> ConfigBuilder {
        let key = |name| format!("archives.{place}.{name}");
        config
            .set(&key("url"), format!("s3://{place}/archive"))
            .set(&key("endpoint"), self.endpoint.as_str())
            .set(&key("region"), self.contents.lock().unwrap().region)
            .set(
                &key("credentials_file"),
                self.files.path().join("credentials"),
            )
            .set(&key("key_file"), self.files.path().join("key"))
    }

    /// Refuses or stalls each tenth request from now on.
    pub(super) fn make_unreliable(&self) {
        self.contents.lock().unwrap().requests = Some(0);
    }

    pub(super) fn troubles(&self) -> Vec<Trouble> {
        self.contents.lock().unwrap().troubles.clone()
    }
}

async fn answer(
    State(contents): State<Shared>,
    method: Method,
    Path(path): Path<String>,
    Query(query): Query<BTreeMap<String, String>>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let trouble = contents.lock().unwrap().next_trouble();
    match trouble {
        Some(Trouble::Refusal) => return StatusCode::SERVICE_UNAVAILABLE.into_response(),
        Some(Trouble::Stall) => return std::future::pending().await,
        None => {}
    }
    let header = |name| Some(headers.get(name)?.to_str().unwrap());
    let mut contents = contents.lock().unwrap();
    let (signature, region) = (header("authorization").unwrap_or_default(), contents.region);
    if !signature.contains(&format!("Credential={region}/")) {
        return StatusCode::FORBIDDEN.into_response();
    }
    if !signature.contains(&format!("/{region}/s3/")) {
        return StatusCode::MOVED_PERMANENTLY.into_response();
    }
    let (_bucket, name) = path.split_once('/').unwrap_or_default();
    if method == Method::PUT {
        contents.objects.insert(name.to_owned(), body);
        OBJECT_HEADERS.into_response()
    } else if query.contains_key("delete") {
        contents.delete(&body).into_response()
    } else if query.contains_key("list-type") {
        contents.list(&query).into_response()
    } else {
        contents.get(name, header("range"))
    }
}

impl Contents {
    fn next_trouble(&mut self) -> Option<Trouble> {
        let requests = self.requests.as_mut()?;
        *requests += 1;
        let trouble = match *requests % 20 {
            1 => Trouble::Refusal,
            11 => Trouble::Stall,
            _ => return None,
        };
        self.troubles.push(trouble);
        Some(trouble)
    }

    fn get(&self, name: &str, range: Option<&str>) -> Response {
        let Some(object) = self.objects.get(name) else {
            return StatusCode::NOT_FOUND.into_response();
        };
        let Some(range) = range.and_then(|it| it.strip_prefix("bytes=")?.split_once('-')) else {
            return (OBJECT_HEADERS, object.clone()).into_response();
        };
        let size = object.len();
        let (first, last) = match (range.0.parse(), range.1.parse::<usize>()) {
            (Ok(first), last) => (first, last.unwrap_or(size).min(size - 1)),
            (Err(_), length) => (size.saturating_sub(length.unwrap()), size - 1),
        };
        let range = [("content-range", format!("bytes {first}-{last}/{size}"))];
        let part = object.slice(first..=last);
        (StatusCode::PARTIAL_CONTENT, OBJECT_HEADERS, range, part).into_response()
    }

    fn list(&self, query: &BTreeMap<String, String>) -> String {
        let prefix = query.get("prefix").map_or("", String::as_str);
        let (mut folders, mut objects) = (BTreeSet::new(), Vec::new());
        for (name, object) in self.objects.iter().filter(|it| it.0.starts_with(prefix)) {
            match name[prefix.len()..].split_once('/') {
                Some((folder, _)) if query.contains_key("delimiter") => {
                    let folder = format!("<Prefix>{prefix}{folder}/</Prefix>");
                    folders.insert(format!("<CommonPrefixes>{folder}</CommonPrefixes>"));
                }
                _ => objects.push(format!(
                    "<Contents><Key>{name}</Key><Size>{}</Size>\
                     <LastModified>2027-01-04T00:00:00Z</LastModified></Contents>",
                    object.len()
                )),
            }
        }
        let rows: String = objects.into_iter().chain(folders).collect();
        format!("<ListBucketResult>{rows}</ListBucketResult>")
    }

    fn delete(&mut self, request: &[u8]) -> String {
        let mut deleted = Vec::new();
        for rest in str::from_utf8(request).unwrap().split("<Key>").skip(1) {
            let (name, _) = rest.split_once("</Key>").unwrap();
            self.objects.remove(name);
            deleted.push(format!("<Deleted><Key>{name}</Key></Deleted>"));
        }
        format!("<DeleteResult>{}</DeleteResult>", deleted.concat())
    }
}
