//! `eunoe attach …`

use std::io::Cursor;
use std::path::Path;

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access, dash_as_stdin};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{output, reference};
use eunoe_client::types::{AttachmentHeader, MessageInput};
use eunoe_client::{Client, input};
use eunoe_types::limits::ATTACHMENT_BYTES_MAX;
use serde_json::json;
use tokio::fs::File;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncSeek};

use super::append::resolve;
use super::args::{AttachCommand, AttachGet, AttachPut};
use super::{kind_of, name_of};

/// Runs the command.
pub(crate) async fn run(global: &Global, command: AttachCommand) -> Result<(), Failure> {
    match command {
        AttachCommand::Put(arguments) => put(global, arguments).await,
        AttachCommand::Get(arguments) => get(global, arguments).await,
    }
}

/// Uploads a file and appends a message that references it.
async fn put(global: &Global, arguments: AttachPut) -> Result<(), Failure> {
    reference::warn(
        global.output,
        arguments.author.iter().map(|author| ("--author", author)),
    );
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
            ..Default::default()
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
        format!("{id}  {size} bytes, attached to message {}", ack.seq)
    })
}

/// Uploads a file, and returns the attachment's id and size in bytes.
pub(super) async fn upload(
    client: &Client,
    header: AttachmentHeader,
    path: &Path,
) -> Result<(String, u64), Failure> {
    let (mut content, size) = open(path).await?;
    let bar = output::progress_bar(size);
    let uploaded = client
        .put_attachment(header, &mut content, |bytes| bar.set_position(bytes))
        .await;
    bar.finish_and_clear();
    Ok((uploaded?, size))
}

/// Content that can be sent again when an upload is retried.
trait Rewindable: AsyncRead + AsyncSeek + Unpin + Send {}

impl<T: AsyncRead + AsyncSeek + Unpin + Send> Rewindable for T {}

/// Opens the content to upload and returns it with its size. A pipe cannot rewind and has no size, so it is
/// read into memory.
async fn open(path: &Path) -> Result<(Box<dyn Rewindable>, u64), Failure> {
    let file = File::open(dash_as_stdin(path)).await;
    let file = file.map_err(|error| Failure::file("open", path, &error))?;
    let unreadable = |error: std::io::Error| Failure::file("read", path, &error);
    let metadata = file.metadata().await.map_err(unreadable)?;
    if metadata.is_file() && metadata.len() > 0 {
        return Ok((Box::new(file), metadata.len()));
    }
    let mut content = Vec::new();
    let mut limited = file.take(ATTACHMENT_BYTES_MAX as u64 + 1);
    let size = limited.read_to_end(&mut content).await.map_err(unreadable)?;
    if size > ATTACHMENT_BYTES_MAX {
        let problem = format!("it is longer than {ATTACHMENT_BYTES_MAX} bytes");
        return Err(Failure::file("upload", path, &problem));
    }
    Ok((Box::new(Cursor::new(content)), size as u64))
}

pub(super) fn attachment_name(file: &Path) -> Result<String, Failure> {
    let name = dash_as_stdin(file).file_name().and_then(|name| name.to_str());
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
    let Some(path) = arguments.out.filter(|path| !files::is_stdout(path)) else {
        return output::bytes(&content);
    };
    // Attachments are private content, so only the owner may read the file.
    files::write_bytes(&path, &content, Access::Private)?;
    let json = json!({"file": path.display().to_string(), "bytes": content.len()});
    output::result(global.output, &json, || {
        format!("{}  {} bytes", path.display(), content.len())
    })
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::os::fd::AsRawFd as _;

    use tokio::io::AsyncSeekExt as _;

    use super::*;

    #[tokio::test]
    async fn a_pipe_is_read_and_can_be_sent_again() {
        let (reader, mut writer) = std::io::pipe().unwrap();
        writer.write_all(b"invoice").unwrap();
        drop(writer);
        let path = format!("/dev/fd/{}", reader.as_raw_fd());
        let (mut content, size) = open(Path::new(&path)).await.unwrap();
        assert_eq!(size, 7);
        for _ in 0..2 {
            let mut text = String::new();
            content.rewind().await.unwrap();
            content.read_to_string(&mut text).await.unwrap();
            assert_eq!(text, "invoice");
        }
    }

    #[tokio::test]
    async fn a_directory_and_an_endless_stream_are_refused_with_the_cause() {
        let dir = tempfile::tempdir().unwrap();
        for (path, cause) in [
            (dir.path(), "Is a directory"),
            (Path::new("/dev/zero"), "is longer than 67108864 bytes"),
        ] {
            let error = open(path).await.err().unwrap().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }
}
