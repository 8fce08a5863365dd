//! The initial key trees of a realm, as commands for the control group.

use eunoe_core::control::{Command, Genesis as GenesisCommand, NodeRow, Page, PageName, Process};
use eunoe_core::placement::Policy;
use eunoe_crypto::{DealtRoot, Entropy, Genesis, KeyArena, Levels, MetaPage};
use eunoe_types::{Realm, TimeMs};

use crate::KeyringError;
use crate::pages::page_name;
use crate::shares::{root_commitments, share_among, sharing_params};

/// Target bytes of pages per command. A replicated entry should be small enough not to delay heartbeats.
const CHUNK_BYTES: usize = 256 * 1024;

/// A genesis to propose. No command contains the root, and every holder must store its share before the
/// commands are proposed.
pub struct PreparedGenesis {
    /// The root, with the shares to store in vaults.
    pub dealt: DealtRoot,
    /// Commands, to be proposed in this order.
    pub commands: Vec<Vec<u8>>,
}

/// The parameters for bootstrapping a realm.
pub struct GenesisParams {
    /// The identity of the cluster's data.
    pub realm: Realm,
    /// Depth of the key trees.
    pub levels: Levels,
    /// Distinguishes this attempt from others.
    pub attempt: u64,
    /// The number of data groups, which never changes.
    pub data_groups: u32,
    /// The current time.
    pub time: TimeMs,
    /// The initial nodes. Each holds a share of the root.
    pub nodes: Vec<NodeRow>,
    /// The placement policy, which restricts where nodes may be located.
    pub policy: Policy,
    /// The process that generates the root.
    pub bootstrap_process: Process,
    /// The `meta` page, which the root wraps directly.
    pub meta: MetaPage,
    /// The public key of the transparency log's signing key in `meta`.
    pub log_key: [u8; 32],
}

/// Generates a root that is shared among all nodes, and all interior pages under it.
pub fn prepare_genesis(
    arena: &KeyArena,
    params: GenesisParams,
    entropy: &mut dyn Entropy,
) -> Result<PreparedGenesis, KeyringError> {
    let GenesisParams {
        realm,
        levels,
        attempt,
        nodes,
        meta,
        ..
    } = params;
    let sharing = share_among(nodes.iter().map(|node| node.id), nodes.len());
    let dealt = sharing_params(&sharing)?.deal(arena, entropy)?;
    let mut names: Vec<PageName> = Vec::with_capacity(Genesis::pages(levels));
    let mut commands = Vec::new();
    let mut chunk: Vec<(PageName, Vec<u8>)> = Vec::new();
    let mut chunk_bytes = 0;
    for page in Genesis::new(realm, levels, dealt.root(), meta, entropy) {
        let (id, sealed) = page?;
        let name = page_name(id);
        names.push(name);
        chunk_bytes += sealed.len();
        chunk.push((name, sealed));
        if chunk_bytes >= CHUNK_BYTES {
            commands.push(stage(attempt, &chunk));
            chunk.clear();
            chunk_bytes = 0;
        }
    }
    if !chunk.is_empty() {
        commands.push(stage(attempt, &chunk));
    }
    let genesis = GenesisCommand {
        realm,
        attempt,
        pages: names,
        levels: levels.get(),
        commitments: root_commitments(&dealt, sharing.holders.clone()),
        sharing,
        bootstrap_process: params.bootstrap_process,
        data_groups: params.data_groups,
        time: params.time,
        nodes,
        policy: params.policy,
        log_key: params.log_key,
    };
    commands.push(Command::Genesis(genesis).encode());
    Ok(PreparedGenesis { dealt, commands })
}

fn stage(attempt: u64, pages: &[(PageName, Vec<u8>)]) -> Vec<u8> {
    let pages = pages
        .iter()
        .map(|(name, sealed)| Page { name: *name, sealed })
        .collect();
    Command::StagePages { attempt, pages }.encode()
}
