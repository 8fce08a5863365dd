//! The page tokens of lists of records. A token is a position, so a list checks its shape: a malformed one
//! would otherwise skip entries, and the caller would take the rest for the whole list.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::record::RecordName;
use eunoe_types::{VirtualShard, limits};

/// Returns the token of the page after a record.
pub fn encode_token(last: Option<&RecordName>) -> String {
    last.map(|name| URL_SAFE_NO_PAD.encode(&name.id))
        .unwrap_or_default()
}

/// Returns the record of `prefix`'s owner and collection after which a page starts. The ids in that
/// collection have `id_bytes` bytes.
pub fn decode_token(prefix: &RecordName, id_bytes: usize, token: &str) -> ApiResult<Option<RecordName>> {
    match token_bytes(token)? {
        id if id.is_empty() => Ok(None),
        id if id.len() == id_bytes => Ok(Some(RecordName::new(prefix.collection, prefix.owner, id))),
        _ => Err(invalid_token()),
    }
}

/// Returns the token of a position in the `list`th of several lists.
pub fn encode_cursor(list: usize, position: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode([&[u8::try_from(list).unwrap_or(u8::MAX)], position].concat())
}

/// The number of lists that the data groups form in a token. Each is the shards of one group with which the realm was
/// created, so that a token stays valid when groups split.
pub fn data_lists(groups: &Groups) -> usize {
    groups.shards().initial_count() as usize
}

/// Returns the one of those lists that has a shard.
pub fn list_of(groups: &Groups, shard: VirtualShard) -> usize {
    shard.group(groups.shards().initial_count()).0 as usize - 1
}

/// Returns the first shard of one of those lists.
pub fn start_of(groups: &Groups, list: usize) -> VirtualShard {
    let count = groups.shards().initial_count();
    let first = (0..=u8::MAX)
        .map(VirtualShard)
        .find(|shard| shard.group(count).0 as usize > list);
    first.unwrap_or_default()
}

/// Parses the token of a position in one of several lists. The empty token is the start of the first list, and any other must satisfy
/// `is_valid`.
pub fn decode_cursor(
    token: &str,
    is_valid: impl FnOnce(usize, &[u8]) -> bool,
) -> ApiResult<(usize, Vec<u8>)> {
    let bytes = token_bytes(token)?;
    let Some((&list, position)) = bytes.split_first() else {
        return Ok((0, Vec::new()));
    };
    let list = usize::from(list);
    is_valid(list, position)
        .then(|| (list, position.to_vec()))
        .ok_or_else(invalid_token)
}

/// The error for a token that no page returned.
pub fn invalid_token() -> ApiError {
    ApiError::invalid("page_token", "must be a token that a page returned")
}

fn token_bytes(token: &str) -> ApiResult<Vec<u8>> {
    let bytes = URL_SAFE_NO_PAD.decode(token).ok();
    let bytes = bytes.filter(|bytes| bytes.len() <= limits::RECORD_ID_BYTES_MAX);
    bytes.ok_or_else(invalid_token)
}
