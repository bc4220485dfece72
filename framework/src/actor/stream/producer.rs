//! [`Producer`]: the open streams of one incarnation, which end with it (S4).

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use super::{Channel, ReplyStream, StreamError, StreamSender, StreamSource};
use crate::actor::system::System;
use crate::header::HeaderRef;
use crate::header::current::Current;
use crate::header::exit::ExitReason;
use crate::header::monitor::{MonitorId, Watcher};
use crate::metrics::StreamMetrics;
use crate::runtime::lock::Mutex;

/// The greatest number of open streams of one actor.
pub const STREAMS_MAX: usize = 65_536;

pub(crate) struct Producer {
    pub(crate) actor: Current,
    pub(crate) system: System,
    pub(super) metrics: StreamMetrics,
    streams: Mutex<Streams>,
}

#[derive(Default)]
struct Streams {
    open: BTreeMap<u64, Weak<dyn OpenStream>>,
    last_key: u64,
    /// The error for new streams, set when the incarnation ends. A handler that was given up as
    /// stuck may still open a stream afterwards.
    end: Option<StreamError>,
}

/// A channel of any type.
pub(super) trait OpenStream: Send + Sync {
    /// Ends the stream with this error. Items that still wait for the write of their turn
    /// are dropped, with all items after them.
    fn cut(&self, error: StreamError);
}

impl Producer {
    pub(crate) fn new(header: &HeaderRef, system: &System) -> Arc<Self> {
        let producer = Arc::new(Self {
            actor: Current::of(header),
            system: system.clone(),
            metrics: StreamMetrics::new(header.type_name()),
            streams: Mutex::default(),
        });
        let watched = Arc::clone(&producer);
        header.monitor(Watcher::new(MonitorId::next(), move |reason| {
            watched.cut_all(&StreamError::Interrupted(reason));
        }));
        producer
    }

    pub(crate) fn open<T: Send + 'static>(
        self: &Arc<Self>,
        capacity: usize,
    ) -> (StreamSender<T>, ReplyStream<T>) {
        let mut streams = self.streams.lock();
        streams.last_key += 1;
        let key = streams.last_key;
        let channel = Arc::new(Channel::new(Arc::clone(self), key, capacity));
        streams.open.insert(key, Arc::downgrade(&channel) as _);
        let excess = (streams.open.len() > STREAMS_MAX).then_some(StreamError::TooMany);
        let refusal = streams.end.clone().or(excess);
        drop(streams);
        if let Some(error) = refusal {
            channel.cut(error);
        }
        (
            StreamSender(Arc::clone(&channel)),
            ReplyStream::new(StreamSource::Local(channel)),
        )
    }

    pub(crate) fn has_streams(&self) -> bool {
        !self.streams.lock().open.is_empty()
    }

    pub(crate) fn cut_all(&self, error: &StreamError) {
        let open = {
            let mut streams = self.streams.lock();
            streams.end = Some(error.clone());
            std::mem::take(&mut streams.open)
        };
        for stream in open.values().filter_map(Weak::upgrade) {
            stream.cut(error.clone());
        }
    }

    pub(super) fn forget(&self, key: u64) {
        self.streams.lock().open.remove(&key);
    }

    #[inline]
    pub(super) fn check_lease(&self) -> Result<(), StreamError> {
        if self.actor.is_valid() {
            Ok(())
        } else {
            Err(StreamError::Interrupted(ExitReason::LeaseExpired))
        }
    }
}
