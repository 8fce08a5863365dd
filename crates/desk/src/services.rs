//! Connects the desk and its search index.

use std::sync::Arc;

use eunoe_chat::connect;
use eunoe_chat::services::ChatServices;
use eunoe_cluster::config::Limits;
use eunoe_cluster::context::NodeContext;

use crate::search_index::{Indexer, build};
use crate::watch::InboxWatches;
use crate::{DeskService, index};

/// The services of a support desk.
pub struct DeskServices {
    /// Inbox, assignment, labels, read markers and search.
    pub desk: Arc<DeskService>,
    /// The streams of inboxes.
    pub watches: Arc<InboxWatches>,
    /// The search index.
    pub indexer: Arc<Indexer>,
}

impl DeskServices {
    /// Creates the services, without starting their tasks.
    pub fn new(handles: &ChatServices, limits: &Limits) -> Self {
        let ChatServices {
            context,
            gate,
            cipher,
            conversations,
            ledger,
            tails,
            chat,
            ..
        } = handles;
        let indexer = connect!(Indexer[context, gate, cipher] {
            bytes_max: limits.search_index_bytes,
            wanted: Arc::default(),
        });
        let desk = connect!(DeskService[context, gate, cipher, conversations, ledger, tails, chat, indexer] {
            polls: Default::default(),
            suspended: Default::default(),
        });
        let watches = Arc::new(InboxWatches::new(Arc::clone(&desk)));
        Self {
            desk,
            watches,
            indexer,
        }
    }

    /// Starts the background tasks. They do not keep the services alive.
    pub fn start_tasks(&self, shared: &NodeContext) {
        shared.spawn(index::run(&self.desk));
        shared.spawn(build::run(&self.indexer));
    }
}
