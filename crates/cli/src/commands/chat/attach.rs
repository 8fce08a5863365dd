//! `eunoe attach …`

use std::path::Path;

use eunoe_client::types::{AttachmentHeader, MessageInput};
use eunoe_client::{Client, input};
use serde_json::json;
use tokio::fs::File;

use super::append::resolve;
use super::args::{AttachCommand, AttachGet, AttachPut};
use super::{kind_of, name_of};
use crate::common::context::tenant_client;
use crate::common::failure::Failure;
use crate::common::files::{self, Access};
use crate::common::options::Global;
use crate::common::output;

/// Runs the command.
pub(crate) async fn run(global: &Global, command: AttachCommand) -> Result<(), Failure> {
    match command {
        AttachCommand::Put(arguments) => put(global, arguments).await,
        AttachCommand::Get(arguments) => get(global, arguments).await,
    }
}

/// Uploads a file and appends a message that references it.
async fn put(global: &Global, arguments: AttachPut) -> Result<(), Failure> {
    let name = match &arguments.name {
        Some(name) => name.clone(),
        None => attachment_name(&arguments.file)?,
    };
    let client = tenant_client(global).await?;
    let kind = kind_of(arguments.from);
    let (conversation_id, author) = resolve(&client, global, arguments.which, kind, arguments.author).await?;
    let header = AttachmentHeader {
        conversation_id: conversation_id.clone(),
        request_id: arguments.request_id.clone(),
        author: Some(author.clone()),
        purpose: global.purpose.clone(),
        ..Default::default()
    };
    let (id, size) = upload(&client, header, &arguments.file).await?;
    let text = arguments.text.map(input::text);
    let ack = client
        .append(MessageInput {
            conversation_id,
            request_id: arguments.request_id,
            author: Some(author),
            parts: text
                .into_iter()
                .chain([input::attachment(&id, name, arguments.content_type)])
                .collect(),
            purpose: global.purpose.clone(),
        })
        .await?;
    let json = json!({
        "seq": ack.seq,
        "message_id": ack.message_id,
        "attachment_id": id,
        "bytes": size,
        "replayed": ack.replayed,
    });
    output::result(global.output, &json, || {
        format!("{}  {}  attachment {id}, {size} bytes", ack.seq, ack.message_id)
    })
}

/// Uploads a file, and returns the attachment's id and size in bytes.
pub(super) async fn upload(
    client: &Client,
    header: AttachmentHeader,
    path: &Path,
) -> Result<(String, u64), Failure> {
    let file = File::open(path).await;
    let mut file = file.map_err(|error| Failure::file("open", path, &error))?;
    let size = file.metadata().await.map_or(0, |metadata| metadata.len());
    let bar = output::progress_bar(size);
    let uploaded = client
        .put_attachment(header, &mut file, |bytes| bar.set_position(bytes))
        .await;
    bar.finish_and_clear();
    Ok((uploaded?, size))
}

pub(super) fn attachment_name(file: &Path) -> Result<String, Failure> {
    let name = file.file_name().and_then(|name| name.to_str());
    name.map(str::to_owned)
        .ok_or_else(|| Failure::usage("the file name is missing or not valid UTF-8: specify one with --name"))
}

/// Downloads an attachment, and writes it out once it is complete.
async fn get(global: &Global, arguments: AttachGet) -> Result<(), Failure> {
    let client = tenant_client(global).await?;
    let name = name_of(arguments.which);
    let mut download = client.get_attachment(name, &arguments.attachment, &global.purpose, 0);
    let bar = output::progress_bar(0);
    let mut content = Vec::new();
    while let Some(piece) = download.next().await? {
        bar.set_length(download.size().unwrap_or_default());
        content.extend_from_slice(&piece);
        bar.set_position(content.len() as u64);
    }
    bar.finish_and_clear();
    let Some(path) = arguments.out else {
        return output::bytes(&content);
    };
    // Attachments are private content, so only the owner may read the file.
    files::write_bytes(&path, &content, Access::Private)?;
    let json = json!({"file": path.display().to_string(), "bytes": content.len()});
    output::result(global.output, &json, || {
        format!("{}  {} bytes", path.display(), content.len())
    })
}
